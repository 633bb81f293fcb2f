package simulation

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/backfill"
	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A replica falls behind the compacted logs while the validators' powers change. It asks the forger first, and it
// crashes or its disk fails while it catches up. It must keep its application's data and all its heights.
func TestLaggingReplicaReturns(t *testing.T) {
	run(t, seeds(longtest.Pick[uint64](2, 4)), func(c *cluster) {
		c.changes, c.prunes, c.keep, c.snapshotEvery, c.persistEvery = false, false, 1, 6, pick[int64](c.plan, 1, 3)
		m, stop := c.machines[faulty-1], make(chan struct{})
		defer close(stop)
		c.workers.Go(func() { c.load(stop) })
		c.await(settleTime, func() bool { return m.app.committed().Height > c.initialHeight+6 })
		m.down(time.Hour)
		app, height := m.app, m.app.committed().Height
		c.send(c.machines[0], c.newTx(txPower, 0, power+2))
		c.await(settleTime, func() bool { return c.machines[0].app.committed().Height > height+20 })
		block := c.machines[0].serving.Load().replica.Status().Executed
		c.await(settleTime, func() bool {
			return !slices.ContainsFunc(c.machines, func(m *machine) bool {
				p := m.serving.Load()
				return p != nil && p.replica.Status().Room.First <= block
			})
		})

		fault := pick(c.plan, &trap{where: "before heights sync"}, &trap{where: pick(c.plan, points[2:8]...), victims: []*machine{m}})
		fault.n.Store(int64(8 + c.plan.IntN(8)))
		m.trap.Store(fault)
		m.notBefore = time.Now()
		c.settle()

		if m.app != app || fault.n.Load() > 0 || c.count(reachForged) == 0 || int64(m.journal.Heights.First()) != c.initialHeight {
			c.fail("%v has not returned with its data, past the forger and the fault", m)
		}
	})
}

func (p *process) dial() (backfill.Client, message.PublicKey, error) {
	p.dialed.Store(true)
	key := p.c.key(100 + p.id)
	cl, err := p.c.newClient(key, nil, p.c.genesis.Members)
	return cl, key.Public(), err
}

// overlooked reports whether a correct founder has had the heights that a process lacks ever since that began.
func (p *process) overlooked() bool {
	discard, _ := errors.AsType[*chain.DiscardError](p.err)
	return slices.ContainsFunc(p.c.machines[:faulty], func(m *machine) bool {
		peer := m.serving.Load()
		if peer == nil || p.peerHeights[peer] < firstNeeded(discard) || peer.replica.Members().IndexOfKey(p.key.Public()) < 0 {
			return false
		}
		return m.journal.Heights.First() <= p.journal.Heights.Last()+1
	})
}

// heights returns the height of each process that runs.
func (c *cluster) heights() map[*process]int64 {
	all := map[*process]int64{}
	for _, m := range c.machines {
		if p := m.serving.Load(); p != nil {
			all[p] = m.app.committed().Height
		}
	}
	return all
}

func (watchedSnapshots) UnorderedQueries() {}

func (w watchedSnapshots) Query(q pbft.Query) ([]byte, error) {
	answer, err := chain.Snapshotting{Machine: w.Machine}.Query(q)
	if w.p.id == faulty && err == nil {
		w.p.c.reach(reachForged)
		answer[w.p.c.rand(len(answer))]++
	}
	return answer, err
}
