package pbft_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

type executeFunc func(*pbft.Block) [][]byte

func (f executeFunc) Execute(b *pbft.Block) [][]byte { return f(b) }
func (executeFunc) Digest() pbft.Digest              { return pbft.Digest{} }

// An application that wraps another one never has an operation postponed that it may have executed (spec X14).
func TestBudgetAppliesOnlyToTheReplicasBlock(t *testing.T) {
	costly := func(b *pbft.Block) [][]byte {
		return b.Each(func(_ pbft.Op, budget *pbft.Budget) []byte {
			budget.Charge(exec.SharedBytes, 0)
			return []byte("executed")
		})
	}
	afterModule := func(choose func([]pbft.Op) []pbft.Op) executeFunc {
		return func(b *pbft.Block) [][]byte {
			costly(&pbft.Block{Ops: choose(b.Ops)})
			return costly(b)
		}
	}
	for name, c := range map[string]struct {
		execute  executeFunc
		executed int
	}{
		"the block itself": {costly, 1},
		"a copy":           {func(b *pbft.Block) [][]byte { return costly(new(*b)) }, 3},
		"other operations": {func(b *pbft.Block) [][]byte {
			b.Ops = b.Ops[:2]
			return append(costly(b), []byte("executed"))
		}, 3},
		"a copy of the operations": {func(b *pbft.Block) [][]byte {
			b.Ops = slices.Clone(b.Ops)
			return costly(b)
		}, 3},
		"a block for a module":              {func(b *pbft.Block) [][]byte { return costly(&pbft.Block{Level: b.Level, Ops: b.Ops}) }, 3},
		"after a module had the first":      {afterModule(func(ops []pbft.Op) []pbft.Op { return ops[:1] }), 1},
		"after a module had the last":       {afterModule(func(ops []pbft.Op) []pbft.Op { return ops[2:] }), 3},
		"after a module had an unknown one": {afterModule(func([]pbft.Op) []pbft.Op { return make([]pbft.Op, 1) }), 3},
		"a module in another goroutine": {func(b *pbft.Block) [][]byte {
			results := make(chan [][]byte)
			go func() { results <- costly(&pbft.Block{Level: b.Level, Ops: make([]pbft.Op, len(b.Ops))}) }()
			return <-results
		}, 3},
		"a module for each operation": {func(b *pbft.Block) [][]byte {
			return b.Each(func(_ pbft.Op, budget *pbft.Budget) []byte {
				if !budget.Charge(exec.SharedBytes, 0) {
					return nil
				}
				return costly(&pbft.Block{Level: b.Level, Ops: make([]pbft.Op, 1)})[0]
			})
		}, 1},
		"a reversed bundle": {func(b *pbft.Block) [][]byte {
			slices.Reverse(b.Ops)
			return costly(b)
		}, 3},
		"a second call": {func(b *pbft.Block) [][]byte {
			b.Each(func(pbft.Op, *pbft.Budget) []byte { return nil })
			return costly(b)
		}, 3},
	} {
		batch := bundleOf(message.BudgetLevel)

		results := exec.Bind(c.execute).Execute(batch)

		require.Equal(t, c.executed, batch.Operations(), name)
		require.Len(t, results, c.executed, name)
		require.NotContains(t, results, []byte(nil), name)
	}
}

// chargeAll returns an Execute whose operations each need all shared bytes. It counts their effects by their data.
func chargeAll(effects map[byte]int) executeFunc {
	return func(b *pbft.Block) [][]byte {
		return b.Each(func(op pbft.Op, budget *pbft.Budget) []byte {
			if budget.Charge(exec.SharedBytes, 0) {
				effects[op.Data[0]]++
			}
			return nil
		})
	}
}

// A module executes exactly the operations that are not submitted again (spec X14).
func TestModuleExecutesTheAcknowledgedOperations(t *testing.T) {
	store := chargeAll(map[byte]int{})
	for name, c := range map[string]struct {
		level uint32
		wrap  func(b *pbft.Block, module executeFunc)
	}{
		"a literal with a level that the cluster has not reached": {message.BudgetLevel - 1, func(b *pbft.Block, module executeFunc) {
			module(&pbft.Block{Level: message.BudgetLevel, Ops: b.Ops})
		}},
		"a copy from before Each": {message.BudgetLevel, func(b *pbft.Block, module executeFunc) {
			copied := *b
			store(b)
			module(&copied)
		}},
		"a copy with the rewritten operations that were not postponed": {message.BudgetLevel, func(b *pbft.Block, module executeFunc) {
			store(b)
			copied := *b
			copied.Ops = nil
			for i, op := range b.Ops {
				if !b.Postponed(i) {
					copied.Ops = append(copied.Ops, pbft.Op{Client: op.Client, Data: op.Data})
				}
			}
			module(&copied)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(100) {
				batch, effects := drawBundles(rand.New(rand.NewPCG(seed, 0))), map[byte]int{}
				batch.Level = c.level
				app := func(b *pbft.Block) [][]byte {
					c.wrap(b, chargeAll(effects))
					return make([][]byte, len(b.Ops))
				}

				exec.Bind(executeFunc(app)).Execute(batch)

				acknowledged := map[byte]int{}
				for op, postponed := range batch.Offered {
					if !postponed {
						acknowledged[op[0]] = 1
					}
				}
				require.Equal(t, acknowledged, effects, "seed %d", seed)
			}
		})
	}
}

// drawBundles returns a batch with bundles of three clients. The data of each operation is its position.
func drawBundles(r *rand.Rand) exec.Batch {
	batch, position := exec.Batch{Level: message.BudgetLevel}, byte(0)
	for number := range 1 + r.Uint64N(4) {
		var ops [][]byte
		for range 1 + r.IntN(3) {
			ops = append(ops, []byte{position})
			position++
		}
		client := byte(1 + r.IntN(3))
		batch.Requests = append(batch.Requests, message.Request{
			Type: message.RequestBundle, Client: message.PublicKey{client}, Session: message.SessionID{Seq: message.Seq(client)}, Number: number,
			Op: message.AppendBundle(nil, ops),
		})
		batch.Outcomes = append(batch.Outcomes, session.Outcome{Verdict: session.Execute})
	}
	return batch
}

// However an application swaps the operations or changes their clients, exactly those that it has skipped come again. If
// it leaves the skipped ones where they were, the outcome is that of release 0.5 (spec X14).
func TestRearrangedOperationsHaveOneEffect(t *testing.T) {
	postponements := 0
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 0))
		batch := drawBundles(r)
		executed := make([]bool, batch.Operations())
		var plain []bool // what the budget alone would postpone, by the application's positions
		var arranged []pbft.Op
		app := func(b *pbft.Block) [][]byte {
			for range r.IntN(3) {
				i, j := r.IntN(len(b.Ops)), r.IntN(len(b.Ops))
				b.Ops[i], b.Ops[j] = b.Ops[j], b.Ops[i]
			}
			if r.IntN(4) == 0 {
				b.Ops[r.IntN(len(b.Ops))].Client = message.PublicKey{9}
			}
			arranged, plain = slices.Clone(b.Ops), postponedByBudget(batch, b.Ops)
			b.Each(func(op pbft.Op, budget *pbft.Budget) []byte {
				executed[op.Data[0]] = budget.Charge(exec.SharedBytes/3, 0)
				return nil
			})
			for i, op := range b.Ops {
				require.Equal(t, !executed[op.Data[0]], b.Postponed(i), "seed %d", seed)
			}
			return make([][]byte, len(b.Ops))
		}

		exec.Bind(executeFunc(app)).Execute(batch)

		for op, postponed := range batch.Offered {
			require.NotEqual(t, executed[op[0]], postponed, "seed %d, operation %d", seed, op[0])
		}
		if wasRight(batch, arranged, plain) {
			for i, op := range arranged {
				require.NotEqual(t, plain[i], executed[op.Data[0]], "seed %d", seed)
			}
		}
		postponements += len(batch.Postponed())
	}
	require.Greater(t, postponements, 2000)
}

// postponedByBudget returns which operations the budget refuses if each needs a third of the shared bytes.
func postponedByBudget(batch exec.Batch, ops []pbft.Op) (postponed []bool) {
	budget := exec.NewBudget(batch)
	for _, op := range ops {
		fits := budget.Begin(op.Client, op.Session, len(op.Data)) && budget.Charge(exec.SharedBytes/3, 0)
		postponed = append(postponed, !fits)
	}
	return postponed
}

// wasRight reports whether release 0.5, which went by positions, had the skipped operations submitted again.
func wasRight(batch exec.Batch, arranged []pbft.Op, skipped []bool) bool {
	batch.Outcomes = slices.Repeat([]session.Outcome{{Verdict: session.Execute}}, len(batch.Requests))
	batch.Postpone(make([][]byte, len(skipped)), skipped)
	for i, op := range arranged {
		if skipped[i] != slices.Contains(batch.Postponed(), int(op.Data[0])) {
			return false
		}
		if op.Client == (message.PublicKey{9}) { // the skipped operations of a bundle may then belong to two clients
			return false
		}
	}
	return true
}

// bundleOf returns a batch with one bundle of three operations.
func bundleOf(level uint32) exec.Batch {
	return exec.Batch{
		Level:    level,
		Requests: []message.Request{{Type: message.RequestBundle, Session: message.SessionID{Seq: 1}, Op: message.AppendBundle(nil, [][]byte{{0}, {1}, {2}})}},
		Outcomes: []session.Outcome{{Verdict: session.Execute}},
	}
}

// Nothing is postponed below the level of the budget, in a replica's block or in one that a test has built (spec X14).
func TestBudgetNeedsItsLevel(t *testing.T) {
	for level, executed := range map[uint32]int{message.BudgetLevel - 1: 3, message.BudgetLevel: 1} {
		lent, built := map[byte]int{}, map[byte]int{}

		exec.Bind(chargeAll(lent)).Execute(bundleOf(level))
		chargeAll(built)(&pbft.Block{Level: level, Ops: []pbft.Op{{Data: []byte{0}}, {Data: []byte{1}}, {Data: []byte{2}}}})

		require.Len(t, lent, executed)
		require.Len(t, built, executed)
	}
}

// Each times a bundle as one request. A module that works on a copy of the block does not end that timing (spec T12).
func TestEachTimesWholeRequests(t *testing.T) {
	var numbers []uint64
	batch := bundleOf(message.BudgetLevel)
	batch.Requests[0].Number = 7
	batch.OnRequest = func(_ *message.PublicKey, number uint64) { numbers = append(numbers, number) }
	app := func(b *pbft.Block) [][]byte {
		return b.Each(func(op pbft.Op, _ *pbft.Budget) []byte {
			part := *b
			part.Ops = []pbft.Op{op}
			part.Each(func(pbft.Op, *pbft.Budget) []byte { return nil })
			return nil
		})
	}

	exec.Bind(executeFunc(app)).Execute(batch)

	require.Equal(t, []uint64{7, 0}, numbers)
}

// A faulty primary can order a block without operations.
func TestEachOfAnEmptyBlock(t *testing.T) {
	require.Empty(t, exec.Bind(chargeAll(nil)).Execute(exec.Batch{Level: message.BudgetLevel}))
}

func TestPanicInABuiltBlockKeepsItsValue(t *testing.T) {
	b := &pbft.Block{Ops: make([]pbft.Op, 1)}

	require.PanicsWithValue(t, "bug", func() { b.Each(func(pbft.Op, *pbft.Budget) []byte { panic("bug") }) })
}

// After Each, a postponed operation is known by its identity, or else by its position in a list of the same length.
func TestPostponedOperationsInAChangedList(t *testing.T) {
	for name, c := range map[string]struct {
		change func([]pbft.Op) []pbft.Op
		want   []bool // for positions 0 to 3
	}{
		"the same":           {slices.Clone[[]pbft.Op], []bool{false, true, true, false}},
		"other identities":   {func([]pbft.Op) []pbft.Op { return make([]pbft.Op, 3) }, []bool{false, true, true, false}},
		"shorter":            {func(ops []pbft.Op) []pbft.Op { return ops[1:] }, []bool{true, true, true, false}},
		"shorter and others": {func([]pbft.Op) []pbft.Op { return make([]pbft.Op, 2) }, []bool{false, false, true, false}},
	} {
		var got []bool
		app := func(b *pbft.Block) [][]byte {
			results := chargeAll(map[byte]int{})(b)
			b.Ops = c.change(b.Ops)
			for i := range c.want {
				got = append(got, b.Postponed(i))
			}
			return results
		}

		exec.Bind(executeFunc(app)).Execute(bundleOf(message.BudgetLevel))

		require.Equal(t, c.want, got, name)
	}
}
