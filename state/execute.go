package state

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state/result"
)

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
