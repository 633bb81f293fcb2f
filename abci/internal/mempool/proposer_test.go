package mempool

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/pbft"
)

func TestProposalsKeepOrderAndLimits(t *testing.T) {
	for name, limit := range map[string]func(*chain.View){
		"bytes": func(v *chain.View) { v.MaxTxBytes = 8 },
		"gas":   func(v *chain.View) { v.Params.Block.MaxGas = 4 },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, Config{}, func(r *rig) {
				txs := r.add("aa", "no-longer-fits", "bb", "cc", "ddd", "e")
				r.change(limit)
				r.propose(script{})
				r.fails(txs[1], ErrTooLarge, "was dropped")
				r.executed(txs[5])
				r.proposed("aa bb", "cc", "ddd e")
			})
		})
	}
}

func TestArrivalWakesTheProposer(t *testing.T) {
	run(t, Config{}, func(r *rig) {
		r.propose(script{})
		synctest.Wait()
		txs := r.add("a", "b", "c")
		r.proposed("a") // no time has passed, and one proposal is in flight
		r.executed(txs...)
		r.proposed("a", "b c")
	})
}

// A recheck refuses a transaction that is in a proposal. Its sender must not hear that it was dropped while the
// proposal may still execute it.
func TestInvalidInFlight(t *testing.T) {
	for _, verdict := range []chain.Verdict{chain.Accepted, chain.Rejected} {
		run(t, Config{}, func(r *rig) {
			a := r.add("a")[0]
			r.propose(script{order: func([]string) (chain.Verdict, error) { return verdict, nil }})
			r.proposed("a")
			r.set(func() { r.invalid["a"], r.invalid["b"] = true, true })
			r.commit()
			r.add("b")
			require.Contains(t, locked(r, &r.calls), "RECHECK a")
			if verdict == chain.Accepted {
				r.executed(a)
			} else {
				r.fails(a, ErrDropped, "code 7")
			}
			r.proposed("a")
		})
	}
}

// An application that keeps its own mempool proposes b, which it was not offered. A recheck refuses b before
// PrepareProposal's answer has arrived.
func TestInvalidDuringPrepareProposal(t *testing.T) {
	run(t, Config{}, func(r *rig) {
		a := r.add("a")[0]
		r.propose(script{prepare: func([]string) []string { time.Sleep(time.Second); return []string{"a", "b"} }})
		synctest.Wait()
		b := r.add("b")[0]
		r.set(func() { r.invalid["b"], r.invalid["c"] = true, true })
		r.commit()
		r.add("c")
		r.executed(a, b)
	})
}

func rewrite(txs []string) []string {
	return strings.Fields(strings.ReplaceAll(strings.Join(txs, " "), ":", "="))
}

func TestRewriting(t *testing.T) {
	for _, other := range []string{"c=d", "a=b"} { // the second equals the rewritten transaction
		run(t, Config{}, func(r *rig) {
			txs := r.add("a:b", other)
			r.propose(script{prepare: rewrite})
			r.fails(txs[0], ErrUnknown, "PrepareProposal replaced it by another transaction in height 2, so its result cannot be traced")
			r.executed(txs[1])
			r.proposed("a=b " + other)
		})
	}
}

func TestOmittedTransactionIsOfferedAgain(t *testing.T) {
	run(t, Config{}, func(r *rig) {
		txs := r.add("a", "b")
		r.propose(script{prepare: func(txs []string) []string { return txs[len(txs)-1:] }})
		r.executed(txs...)
		r.proposed("b", "a")
	})
}

func TestOmittedTransactionsBlockNoOthers(t *testing.T) {
	run(t, Config{}, func(r *rig) {
		r.change(func(v *chain.View) { v.MaxTxBytes = 8 })
		txs := r.add("x1", "x2", "a")
		r.propose(script{prepare: func(txs []string) []string {
			return slices.DeleteFunc(txs, func(tx string) bool { return tx[0] == 'x' })
		}})
		r.executed(txs[2])
		time.Sleep(time.Minute)
		r.proposed("a")
		require.Equal(t, 2, r.Len())
	})
}

func TestInjectionCutsOffTheLastTransaction(t *testing.T) {
	run(t, Config{}, func(r *rig) {
		r.change(func(v *chain.View) { v.MaxTxBytes = 9 })
		txs := r.add("a", "b", "c")
		r.propose(script{prepare: func(txs []string) []string { return append([]string{"i"}, txs[:min(len(txs), 2)]...) }})
		r.executed(txs...)
		r.proposed("i a b", "i c")
	})
}

func rejectBad(txs []string) (chain.Verdict, error) {
	if slices.Contains(txs, "bad") {
		return chain.Rejected, nil
	}
	return chain.Accepted, nil
}

// No Commit follows a rejection, so a recheck after it would refuse every transaction for its sequence number.
func TestRejectionHalves(t *testing.T) {
	run(t, Config{}, func(r *rig) {
		txs := r.add("a", "b", "bad", "c", "d", "e", "f", "g")
		r.propose(script{order: rejectBad})
		r.fails(txs[2], ErrDropped, "ProcessProposal rejected it 3 times")
		r.executed(slices.Delete(txs, 2, 3)...)
		r.proposed("a b bad c d e f g", "a b bad c", "a b", "bad c d e", "bad c", "bad", "bad", "bad", "c", "d e", "f g")
		require.Equal(t, 1, strings.Count(r.logged(), "rejected by ProcessProposal"))
	})
}

func TestRejectionBlamesOnlyWhatWasProposedAlone(t *testing.T) {
	t.Run("the application adds another", func(t *testing.T) {
		run(t, Config{SkipRecheck: true}, func(r *rig) {
			r.add("a", "bad")
			r.propose(script{prepare: func([]string) []string { return []string{"a", "bad"} }, order: rejectBad})
			time.Sleep(time.Second)
			require.Equal(t, 2, r.Len())
			require.Less(t, len(locked(r, &r.proposals)), 15, "the proposer must pause")
		})
	})
	t.Run("an empty proposal", func(t *testing.T) {
		run(t, Config{SkipRecheck: true}, func(r *rig) {
			r.add("a")
			r.propose(script{
				empty: time.Second, prepare: func([]string) []string { return nil },
				order: func([]string) (chain.Verdict, error) { return chain.Rejected, nil },
			})
			time.Sleep(5 * time.Second)
			require.Equal(t, 1, r.Len())
		})
	})
}

func TestUnknownOutcomeIsNotProposedAgain(t *testing.T) {
	run(t, Config{}, func(r *rig) {
		txs := r.add("a", "b:c")
		r.propose(script{prepare: rewrite, order: func([]string) (chain.Verdict, error) {
			return 0, &pbft.UnknownOutcomeError{Cause: pbft.ErrClosed}
		}})
		for _, tx := range txs {
			r.fails(tx, ErrUnknown, pbft.ErrClosed.Error())
		}
		time.Sleep(time.Minute)
		r.proposed("a b=c")
	})
}

func TestProposalThatWasNotExecutedIsRepeated(t *testing.T) {
	run(t, Config{}, func(r *rig) {
		a, round := r.add("a")[0], 0
		r.propose(script{order: func([]string) (chain.Verdict, error) {
			round++
			switch round {
			case 1:
				return 0, pbft.ErrOverloaded
			case 2:
				return chain.TooLarge, nil
			}
			return chain.Accepted, nil
		}})
		r.executed(a)
		r.proposed("a", "a", "a")
		require.Contains(t, r.logged(), "overloaded")
	})
}

func TestEmptyHeights(t *testing.T) {
	t.Run("only the first", func(t *testing.T) {
		run(t, Config{}, func(r *rig) {
			r.change(func(v *chain.View) { v.Height = 0 })
			r.propose(script{})
			time.Sleep(time.Minute)
			r.proposed("@1")
		})
	})
	t.Run("the interval counts from the last height", func(t *testing.T) {
		run(t, Config{}, func(r *rig) {
			r.propose(script{empty: 10 * time.Second})
			time.Sleep(9 * time.Second)
			r.commit()
			time.Sleep(9 * time.Second)
			r.proposed()
			time.Sleep(12 * time.Second)
			r.proposed("@3", "@4")
		})
	})
	t.Run("another validator is faster", func(t *testing.T) {
		run(t, Config{}, func(r *rig) {
			r.propose(script{empty: 10 * time.Second, prepare: func([]string) []string { r.commit(); return nil }})
			time.Sleep(15 * time.Second)
			r.proposed()
		})
	})
}

func TestHold(t *testing.T) {
	run(t, Config{}, func(r *rig) {
		r.held = errors.New("catching up")
		r.propose(script{empty: time.Second})
		a := r.add("a")[0]
		r.fails(a, ErrUnknown, "this replica proposes nothing: catching up")
		r.proposed()

		r.set(func() { r.held = ErrNotValidator })
		r.fails(a, ErrNotValidator, "was dropped")
	})
}

func TestTimeoutSaysWhyWhileAProposalIsStuck(t *testing.T) {
	run(t, Config{}, func(r *rig) {
		a := r.add("a")[0]
		r.propose(script{order: func([]string) (chain.Verdict, error) { <-r.ctx.Done(); return 0, r.ctx.Err() }})
		r.proposed("a")
		r.set(func() { r.held = errors.New("no quorum") })
		r.fails(a, ErrUnknown, "no quorum")
	})
}

func TestFailedPrepareProposalEndsRun(t *testing.T) {
	run(t, Config{}, func(r *rig) {
		r.add("a")
		failure := errors.New("PrepareProposal: out of memory")
		errs := []error{chain.ErrNotReady, failure}
		x := &Proposer{Pool: r.Pool, Prepare: func([][]byte) (_ int64, _ [][]byte, err error) {
			err, errs = errs[0], errs[1:]
			return 0, nil, err
		}}
		require.ErrorIs(t, x.Run(r.ctx), failure)
	})
}
