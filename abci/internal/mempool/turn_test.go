package mempool

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/turns"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// turnRig is a proposer with a real schedule of four voters, who report every 10 ms. The others claim nothing.
type turnRig struct {
	*rig
	x *Proposer

	mu       sync.Mutex
	schedule turns.Schedule
	verdict  chain.Verdict
	own      chain.Own
	sizes    []int // the number of transactions in each proposal that was in time
	held     int   // turns that the proposer got by a claim
	expired  int
}

func newTurnRig(r *rig) *turnRig {
	var list []message.Member
	for i := range 4 {
		list = append(list, message.Member{ID: message.ReplicaID(i), Key: message.PublicKey{byte(i + 1)}, Power: 1})
	}
	members, err := message.NewMembers(1, list)
	require.NoError(r.t, err)
	tr := &turnRig{rig: r, verdict: chain.Accepted}
	tr.x = &Proposer{Pool: r.Pool, Self: list[0].Key, OpBytes: 24, Submit: tr.submit, Logger: slog.New(slog.NewTextHandler(r, nil))}
	tr.x.Prepare = func(txs [][]byte) (int64, [][]byte, error) { return 0, txs, nil }
	tr.schedule.Follow(members)
	tr.publish()
	return tr
}

func (r *turnRig) start() {
	r.wg.Go(func() { _ = r.x.Run(r.ctx) })
	r.wg.Go(func() {
		for ; r.ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			r.report()
		}
	})
}

func (r *turnRig) publish() {
	old := r.chain.Load().Outdated
	r.change(func(v *chain.View) {
		v.TakesTurns, v.Turns, v.Own, v.Outdated = true, r.schedule.Copy(), r.own, make(chan struct{})
	})
	if old != nil {
		close(old)
	}
}

func (r *turnRig) report() {
	r.mu.Lock()
	defer r.mu.Unlock()
	s, now := &r.schedule, time.Now()
	said, before := turns.Report{Proposals: s.Proposals, State: message.Digest{1}, Turn: s.Turn, Clock: now.UnixNano()}, s.Voters[0]
	for s.Holder() != nil && turns.Wait(said.Steps+1) <= now.Sub(s.Time) {
		said.Steps++
	}
	for i, v := range s.Voters {
		said.Claims = i == 0 && r.x.Claims()
		s.Report(v.Key, said, now)
	}
	s.Advance(now)
	if s.Voters[0].Misses > before.Misses {
		r.expired++
	} else if s.Voters[0].Holds && !before.Holds {
		r.held++
	}
	r.publish()
}

func (r *turnRig) submit(_ context.Context, op []byte) ([]byte, error) {
	time.Sleep(time.Millisecond)
	r.mu.Lock()
	defer r.mu.Unlock()
	part, _ := turns.ParsePart(op)
	if p, ok := chain.ParseProposal(r.schedule.Part(r.x.Self, part, time.Now())); ok {
		r.own, r.sizes = chain.Own{Label: part.Label, Outcome: chain.Outcome{Verdict: r.verdict}}, append(r.sizes, len(p.Txs))
		var txs []string
		for _, tx := range p.Txs {
			txs = append(txs, string(tx))
		}
		if r.verdict == chain.Accepted {
			r.commit(txs...)
		}
	}
	r.publish()
	return nil, nil
}

func (r *rig) addMany(n int) (txs []*Tx) {
	for i := range n {
		txs = append(txs, r.add(fmt.Sprintf("%02d", i))...)
	}
	return txs
}

func TestProposalsShrinkUntilTheyAreInTime(t *testing.T) {
	run(t, Config{}, func(base *rig) {
		r, txs := newTurnRig(base), base.addMany(40)
		r.x.Prepare = func(txs [][]byte) (int64, [][]byte, error) {
			time.Sleep(time.Duration(len(txs)) * 200 * time.Millisecond)
			return 0, txs, nil
		}
		r.start()
		r.executed(txs...)
		r.stop()
		require.Equal(t, 2, r.expired)
		require.Contains(t, r.logged(), "check the time that PrepareProposal takes")
	})
}

// The engine refuses the parts until a turn has expired.
func TestProposalsGrowAgain(t *testing.T) {
	run(t, Config{}, func(base *rig) {
		r, began := newTurnRig(base), time.Now()
		r.x.Submit = func(ctx context.Context, op []byte) ([]byte, error) {
			if time.Since(began) < 5*time.Second {
				return nil, pbft.ErrOverloaded
			}
			return r.submit(ctx, op)
		}
		r.add("aa")
		r.start()
		time.Sleep(5 * time.Second)
		r.executed(r.addMany(30)...)
		r.stop()
		require.Equal(t, []int{1, 2, 4, 8, 16}, r.sizes)
	})
}

func TestPartsAreSubmittedAgain(t *testing.T) {
	run(t, Config{}, func(base *rig) {
		r, txs := newTurnRig(base), base.addMany(40)
		var tried sync.Map
		r.x.Submit = func(ctx context.Context, op []byte) ([]byte, error) {
			if _, again := tried.LoadOrStore(string(op), true); !again {
				return nil, pbft.ErrOverloaded
			}
			return r.submit(ctx, op)
		}
		r.start()
		r.executed(txs...)
		r.stop()
		require.Equal(t, []int{40}, r.sizes)
		require.Zero(t, r.expired)
	})
}

func TestHolderPassesIfAllIsOmitted(t *testing.T) {
	run(t, Config{}, func(base *rig) {
		r := newTurnRig(base)
		r.x.Prepare = func([][]byte) (int64, [][]byte, error) { return 0, nil, nil }
		r.add("a")
		r.start()
		time.Sleep(50 * pause)
		r.stop()
		require.Zero(t, r.expired)
		require.InDelta(t, 50, r.held, 2)
	})
}

// A stranger who keeps CheckTx busy with invalid transactions must not make the replica hold a turn that it cannot use.
func TestUncheckedTransactionClaimsNoTurn(t *testing.T) {
	run(t, Config{}, func(base *rig) {
		r := newTurnRig(base)
		r.add("slow")
		require.False(t, r.x.Claims())
		synctest.Sleep(time.Second)
		require.True(t, r.x.Claims())
	})
}

// The replica may have diverged, and the others may have executed the transaction.
func TestUnconfirmedRejectionIsUnknown(t *testing.T) {
	run(t, Config{Confirm: func(context.Context, func(*chain.View) bool) error { return ErrStopped }}, func(base *rig) {
		r := newTurnRig(base)
		r.verdict = chain.Rejected
		r.start()
		r.fails(r.add("a")[0], ErrUnknown, "stopping")
	})
}

// A replica whose clock is ahead must neither get new turns nor let the one that it has expire.
func TestClaimOutlastsOnlyAShortLag(t *testing.T) {
	run(t, Config{}, func(base *rig) {
		base.held = ErrLagging
		r := newTurnRig(base)
		r.schedule.Voters[0].Said.Claims = true
		r.publish()
		r.add("a")
		synctest.Wait()

		r.start()
		time.Sleep(5 * time.Second)
		r.stop()

		require.Equal(t, 1, r.held)
		require.Zero(t, r.expired)
	})
}
