package tcp

import (
	"context"
	"sync"
)

// dialsMax bounds the concurrent dials from the clients of one process to one address (spec D2). If a process with
// thousands of clients began all their handshakes at once, it could not finish them within the timeout.
const dialsMax = 32

// dials is shared by all endpoints of the process, because they share its processors. It counts by address, so that a
// member that does not answer delays no dial to another.
var dials dialLimiter

type dialLimiter struct {
	mu        sync.Mutex
	byAddress map[string]*dialQueue
}

type dialQueue struct {
	running chan struct{} // holds one element for each running dial
	users   int           // running and waiting dials
}

// acquire waits until a dial to address may begin. Unless it fails, the caller must call release when the dial ends.
func (s *dialLimiter) acquire(ctx context.Context, address string) (release func(), err error) {
	q := s.join(address)
	select {
	case q.running <- struct{}{}:
		return func() { <-q.running; s.leave(address) }, nil
	case <-ctx.Done():
		s.leave(address)
		return nil, ctx.Err()
	}
}

func (s *dialLimiter) join(address string) *dialQueue {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byAddress == nil {
		s.byAddress = make(map[string]*dialQueue)
	}
	q := s.byAddress[address]
	if q == nil {
		q = &dialQueue{running: make(chan struct{}, dialsMax)}
		s.byAddress[address] = q
	}
	q.users++
	return q
}

func (s *dialLimiter) leave(address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.byAddress[address]
	q.users--
	if q.users == 0 {
		delete(s.byAddress, address)
	}
}
