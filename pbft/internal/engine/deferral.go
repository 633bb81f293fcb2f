package engine

import (
	"fmt"
	"math"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Package state executes blocks as early as a volatile application, and defers storing them until the log proves them
// decided (spec X7).

// awaitProof waits until the log proves the executed blocks up to seq, and causes a sync for that if necessary. It
// returns an error if the log has failed first. Any goroutine may call it, also after the replica has stopped.
func (s *syncer) awaitProof(seq message.Seq) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.proven.Want(seq)
	if s.proven.Due() {
		s.cond.Broadcast()
	}
	for !s.proven.Covers(seq) {
		if s.gone {
			return fmt.Errorf("the replica has stopped before its log had the certificate of block %d: %w", seq, s.Err())
		}
		s.cond.Wait()
	}
	return nil
}

// wantAllProofs makes the last write of a stopping replica durable, so that the application can store all that it has
// executed. The next program may be unable to execute those blocks (spec X10). s.mu is held.
func (s *syncer) wantAllProofs() {
	if s.defers {
		s.proven.Want(math.MaxUint64)
	}
}

// leave says that the syncer's goroutine has ended, and the reason why the replica stops is known.
func (s *syncer) leave() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gone = true
	s.cond.Broadcast()
}
