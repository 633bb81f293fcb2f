package replicasim

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// awaitHeads requires, if each block is a checkpoint, that every correct replica yields the head of its last block. A replica
// lacks the heads from before a fix or a state transfer, so a new operation comes first (spec C1).
func (c *cluster) awaitHeads() bool {
	if c.config.Interval != 1 {
		return true
	}
	c.work(opPlain, 1)
	c.reach(reachHeads)
	return c.await(settleTime, func() bool { return c.served() && c.converged() && c.count((*node).lacksHead) == 0 })
}

// lacksHead reports whether a correct replica has no head for its last block yet. The run fails if that head is false.
func (n *node) lacksHead() bool {
	c, p := n.cluster, n.running()
	if n.byzantine || p == nil {
		return !n.byzantine
	}
	seq, digest, err := p.replica.State(c.ctx)
	if err != nil {
		return true
	}
	now, cancel := context.WithCancel(c.ctx)
	cancel() // Heads yields what it has, and then does not wait
	for head, err := range p.replica.Heads(now, seq-1) {
		if err != nil || head.Seq != seq {
			break
		}
		_, err = must(cert.NewMembers(c.genesis)).VerifyHead(head, p.replica.Epochs())
		if err != nil || head.State != digest {
			c.fail("head", "%v has digest %v after block %d, and its head has %v; verifying it gives %v", n, digest, seq, head.State, err)
		}
		return false
	}
	return true
}

// At interval 1, the log has a session table only for every 128th block and for snapshots. Durable applications must resume
// from any block between those, whatever a power failure has cut off (spec X7).
func TestPowerFailuresBetweenSessionTables(t *testing.T) {
	longtest.Slow(t)
	for _, cfg := range []config{
		{App: appDurable, Flush: 1},
		{App: appDurable, Flush: 25},
		{App: appDurableSnapshotter, Flush: 7, Keep: 16 << 10, Padding: 300},
	} {
		actions := []action{{Do: "load", N: 100}}
		for writes := range 10 {
			actions = append(actions, action{Do: "power-failure", On: everyone[writes%4:], N: 7 * writes}, action{Do: "load", N: 17})
		}
		s := directed(cfg, actions...)
		s.config.Interval = 1

		r := run(t, s)

		require.True(t, passed(t, s, r))
		require.Positive(t, r.reached[reachHeads])
	}
}
