package state_test

import (
	"errors"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
)

// Every kind of work counts toward the block's budget, and a postponed operation leaves nothing behind (spec X14).
func TestBudgetCountsAllWork(t *testing.T) {
	longtest.Slow(t)
	const count = 300
	long := make([]byte, state.EventMax)
	set := func(tx *state.Tx, key string) { tx.Set(key, long) }
	emit := func(tx *state.Tx, _ string) { tx.Emit(long) }
	for name, c := range map[string]struct {
		prepare, work func(tx *state.Tx, key string)
		result        []byte
		err           error
	}{
		"results":   {result: long},
		"errors":    {err: errors.New(string(long))},
		"writes":    {work: set},
		"deletions": {prepare: set, work: (*state.Tx).Delete},
		"events":    {work: emit},
		"removed events": {prepare: emit, work: func(tx *state.Tx, _ string) {
			tx.KeepEvents(1, 1)
			tx.Emit(nil)
		}},
		"a function that recovers": {work: func(tx *state.Tx, key string) {
			defer func() { _ = recover() }()
			set(tx, key)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := openStore(t, state.Config{
				Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
					key := strconv.Itoa(op.Index)
					if tx.Block() == 1 {
						c.prepare(tx, key)
						return nil, nil
					}
					tx.Set("done"+key, []byte{1})
					if c.work != nil {
						c.work(tx, key)
					}
					return c.result, c.err
				},
				Query: func(v *state.View, q pbft.Query) ([]byte, error) { return v.Get("done" + string(q.Data)), nil },
			}, memoryDir(t))
			b := &pbft.Block{Seq: 1, Level: message.BudgetLevel - 1}
			for i := range count {
				b.Ops = append(b.Ops, pbft.Op{Index: i})
			}
			if c.prepare != nil {
				s.Execute(b)
				require.False(t, b.Postponed(count-1), "the older level has no budget")
			}

			b.Seq++
			b.Level++
			s.Execute(b)

			require.False(t, b.Postponed(250))
			require.True(t, b.Postponed(260))
			for i := range count {
				done, err := s.Query(pbft.Query{Data: []byte(strconv.Itoa(i))})
				require.NoError(t, err)
				require.Equal(t, c.err == nil && !b.Postponed(i), done != nil)
			}
		})
	}
}

// A refusal keeps what precedes Keep, unless its writes or its text postpone the operation.
func TestPostponedOperationKeepsNothing(t *testing.T) {
	longtest.Slow(t)
	long := make([]byte, state.ValueMax)
	for _, c := range []struct{ value, text []byte }{{value: long}, {text: long}} {
		s := openStore(t, state.Config{Query: interpreter.Query, Apply: func(tx *state.Tx, op pbft.Op) ([]byte, error) {
			tx.Set("nonce", op.Data)
			tx.Keep()
			tx.Set("nonce", c.value)
			return nil, errors.New(string(c.text))
		}}, memoryDir(t))
		b := &pbft.Block{Seq: 1, Level: message.BudgetLevel}
		for i := range byte(20) {
			b.Ops = append(b.Ops, pbft.Op{Data: []byte{i}})
		}

		s.Execute(b)

		nonce, err := s.Query(pbft.Query{Data: []byte("nonce")})
		require.NoError(t, err)
		require.Len(t, nonce, 1)
		require.False(t, b.Postponed(int(nonce[0])))
		require.True(t, b.Postponed(int(nonce[0])+1))
	}
}

// The value of an operation that fails is no result, so it postpones nothing (spec X14).
func TestDiscardedValueIsNotCharged(t *testing.T) {
	long := make([]byte, state.ValueMax)
	s := openStore(t, state.Config{Apply: func(*state.Tx, pbft.Op) ([]byte, error) { return long, errors.New("refused") }}, memoryDir(t))
	b := &pbft.Block{Seq: 1, Level: message.BudgetLevel, Ops: make([]pbft.Op, 20)}

	results := s.Execute(b)

	require.Equal(t, "-refused", string(results[len(results)-1]))
}
