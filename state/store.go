package state

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/twothirds-bft/twothirds/internal/replica/exec"
	"github.com/twothirds-bft/twothirds/internal/statedb"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state/result"
)

// Store is the pbft.Application of a Config. The replica calls its methods. Embed it to add others, such as that of
// pbft.ClientAdmitter.
type Store struct {
	cfg Config

	mu sync.Mutex // Close may be called while the application's function is stuck
	db *statedb.DB
}

var _ interface {
	pbft.Durable
	pbft.EventSource
	pbft.Freezer
	pbft.Querier
	pbft.SnapshotVerifier
	pbft.Versioned
} = (*Store)(nil)

// must stops the replica if the database has failed.
func (s *Store) must(err error) {
	if err != nil {
		panic(exec.Aborted{Cause: err})
	}
}

// Execute implements pbft.Application.
func (s *Store) Execute(b *pbft.Block) [][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.must(s.db.Err())
	whole := false
	defer func() {
		if !whole { // Close must not store a part of the block
			_ = s.db.Fail(fmt.Errorf("block %d was not completed", b.Seq))
		}
	}()
	s.migrate(b)
	results := b.Each(func(op pbft.Op, budget *pbft.Budget) []byte { return s.apply(b, op, budget) })
	for i := range results {
		if b.Postponed(i) {
			results[i] = postponedResult
		}
	}
	s.must(s.db.EndBlock(b.Seq, b.Meta(results), b.Level >= message.BudgetLevel))
	whole = true
	return results
}

// errPostponed ends an operation that does not fit into the budget of its block (spec X14).
var errPostponed = errors.New("state: the operation is postponed")

// postponedResult reaches no client. It tells an application that wraps Execute that the operation has had no effect.
var postponedResult = failure(errPostponed)

func failure(err error) []byte { return append([]byte{result.Failed}, err.Error()...) }

// apply executes one operation and returns its result.
func (s *Store) apply(b *pbft.Block, op pbft.Op, budget *pbft.Budget) (encoded []byte) {
	err := s.transact(b, budget, func(tx *Tx) error {
		value, err := s.cfg.Apply(tx, op)
		if err == nil {
			tx.spend(0, 1+len(value))
			encoded = append([]byte{result.Succeeded}, value...)
		}
		return err
	})
	if err != nil {
		encoded = failure(err)
		budget.Charge(0, len(encoded)) // the writes are undone, whether it fits or not
	}
	return encoded
}

func (s *Store) migrate(b *pbft.Block) {
	unlimited := new(pbft.Budget) // nobody could submit a migration again
	err := s.transact(b, unlimited, func(tx *Tx) error {
		version := binary.BigEndian.AppendUint32(nil, b.Version)
		if bytes.Equal(tx.get(versionKey), version) {
			return nil
		}
		if tx.put(versionKey, version); s.cfg.Migrate == nil {
			return nil
		}
		return s.cfg.Migrate(tx)
	})
	if err != nil {
		b.Abort(fmt.Errorf("migrate the state to version %d: %w", b.Version, err))
	}
}

// transact keeps the writes of f unless it fails. A limit or a failure of the database counts even if f recovers.
func (s *Store) transact(b *pbft.Block, budget *pbft.Budget, f func(*Tx) error) (err error) {
	tx := &Tx{View: View{s}, block: b.Seq, budget: budget}
	defer func() {
		if tx.store = nil; tx.exceeded != nil {
			_, err = recover(), tx.exceeded
		}
		if s.must(s.db.Err()); err != nil {
			s.db.Undo()
		}
		s.db.Keep()
	}()
	return f(tx)
}

// Query implements pbft.Querier.
func (s *Store) Query(q pbft.Query) (answer []byte, err error) {
	if s.cfg.Query == nil {
		return nil, errors.New("this application answers no queries")
	}
	s.view(func(v *View) { answer, err = s.cfg.Query(v, q) })
	return answer, err
}

// view lends f a View. A failure of the database counts even if f recovers.
func (s *Store) view(f func(*View)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.must(s.db.Err())
	v := &View{s}
	defer func() {
		v.store = nil
		s.must(s.db.Err())
	}()
	f(v)
}

// Versions implements pbft.Versioned.
func (s *Store) Versions() (oldest, newest uint32) { return s.cfg.OldestVersion, s.cfg.NewestVersion }

// Digest implements pbft.Application.
func (s *Store) Digest() pbft.Digest {
	s.mu.Lock()
	defer s.mu.Unlock()
	digest, err := s.db.Digest()
	s.must(err)
	return digest
}

// Applied implements pbft.Durable. It first makes all blocks durable, which costs a replica one sync per checkpoint.
func (s *Store) Applied() (message.Seq, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.db.Seq(), s.db.Sync()
}

// Meta implements pbft.Durable.
func (s *Store) Meta(seq message.Seq) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.db.Meta(seq)
}

// Forget implements pbft.Durable.
func (s *Store) Forget(through message.Seq) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.db.Forget(through)
}

// Freeze implements pbft.Freezer.
func (s *Store) Freeze() (func(io.Writer) error, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.db.Freeze()
}

// Snapshot implements pbft.Snapshotter.
func (s *Store) Snapshot(w io.Writer) error {
	write, err := s.Freeze()
	if err != nil {
		return err
	}
	return write(w)
}

// VerifySnapshot implements pbft.SnapshotVerifier. If the snapshot shows that the database is damaged, the replica
// stops at its next block or query.
func (s *Store) VerifySnapshot(r io.Reader) (pbft.Digest, error) { return s.db.Verify(r) }

// Restore implements pbft.Snapshotter.
func (s *Store) Restore(r io.Reader) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.db.Restore(r)
	if err != nil && s.db.Err() != nil { // the snapshot is not at fault
		return exec.Aborted{Cause: err}
	}
	return err
}

// Close makes all blocks durable and closes the database. Call it after the replica has stopped.
func (s *Store) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.db.Close()
}
