package client_test

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/transport"
)

// far returns a cluster with the given latency.
func far(t *testing.T, answer time.Duration, unsigned bool) *cluster {
	c := newCluster(t, session.Config{}, 1, 1, 1, 1)
	c.genesis.Unsigned = unsigned
	c.identify(ring.Verifier())
	for _, n := range c.nodes {
		n.delay = answer
	}
	return c
}

// timed is an endpoint that takes time to send each frame, so that virtual time passes even if the client only sends.
type timed struct{ client.Endpoint }

func (e timed) Send(to transport.Peer, f transport.Frame) bool {
	time.Sleep(time.Millisecond)
	return e.Endpoint.Send(to, f)
}

// When the link to the primary fails, its requests are broadcast at once, and are not repeated in a loop until the view
// changes.
func TestDeadPrimaryIsNoStorm(t *testing.T) {
	for _, unsigned := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := far(t, 0, unsigned)
			cl := c.client(t, alone, func(cfg *client.Config) {
				connect := cfg.Connect
				cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
					e, err := connect(h, up)
					return timed{e}, err
				}
			})
			opened(t, c, cl)
			c.do(func() { c.hold = true })
			const operations = 50 // they fit into the first window
			var wg sync.WaitGroup
			for range operations {
				wg.Go(func() { do(t, cl, "op") })
			}
			time.Sleep(client.DefaultRetryMin / 5)
			c.nodes[0].kill()
			wg.Go(func() { do(t, cl, "one more") })
			time.Sleep(client.DefaultRetryMin / 2)
			again := cl.Status().Stats.Retransmitted
			c.release(1)
			wg.Wait()
			require.InDelta(t, operations, again, 1, "unsigned %v; one may have been a probe", unsigned)
			require.EqualValues(t, operations+2, c.executed())
		})
	}
}

// The client keeps the primary as its target even if its link, or all links, are slow to come up.
func TestFirstLinksTakeTime(t *testing.T) {
	for name, others := range map[string]time.Duration{"all late": 200 * time.Millisecond, "the primary's late": 0} {
		synctest.Test(t, func(t *testing.T) {
			c := far(t, 200*time.Millisecond, false)
			c.do(func() { c.hop = 100 * time.Millisecond })
			self := ring.Signer(1000).Public()
			for i, n := range c.nodes {
				late := others
				if i == 0 {
					late = 200 * time.Millisecond
				}
				if late > 0 {
					c.net.Cut(self, n.key())
					time.AfterFunc(late, func() { c.net.Heal(self, n.key()) })
				}
			}
			cl := c.client(t)
			for range 20 {
				do(t, cl, "op")
				require.Equal(t, c.nodes[0].id, cl.Status().Target, name)
			}
			require.Equal(t, 200*time.Millisecond, elapsed(func() { do(t, cl, "op") }), name)
		})
	}
}

const ms = time.Millisecond

// At any latency, the client adapts its timeout within a few requests. It then sends each request once, to the primary.
func TestFarReplicas(t *testing.T) {
	for _, answer := range []time.Duration{5 * ms, 200 * ms, 240 * ms, 300 * ms, 400 * ms, 800 * ms, 1500 * ms} {
		for _, unsigned := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				c := far(t, answer, unsigned)
				cl := c.client(t)
				for range 200 {
					do(t, cl, "op")
				}
				require.LessOrEqual(t, cl.Status().Stats.Retransmitted, uint64(5), "%v", answer)
				require.Equal(t, c.nodes[0].id, cl.Status().Target, "%v", answer)
			})
		}
	}
}

// A client next to the primary probes distant members. The primary gets those requests too, so they take no longer.
// Once no member has been faster, probes become rare.
func TestProbesOfFarMembers(t *testing.T) {
	for _, oneWay := range longtest.Pick([]time.Duration{50 * ms}, []time.Duration{5 * ms, 50 * ms, 100 * ms, 200 * ms}) {
		synctest.Test(t, func(t *testing.T) {
			c := far(t, 4*oneWay, false)
			c.do(func() { c.hop = 2 * oneWay })
			cl := c.client(t)
			var atBackups atomic.Int64
			c.do(func() {
				for _, n := range c.nodes[1:] {
					n.deaf = func(*message.Request) bool {
						atBackups.Add(1)
						return false
					}
				}
			})
			opened(t, c, cl)
			probes := func(operations int) int {
				for range operations {
					require.Equal(t, 4*oneWay, elapsed(func() { do(t, cl, "op") }))
				}
				return int(atBackups.Swap(0))
			}
			probes(10)
			before := cl.Status().Stats.Retransmitted
			require.GreaterOrEqual(t, probes(300), 3, "%v one way: each member is tried", oneWay)
			require.Equal(t, before, cl.Status().Stats.Retransmitted, "%v one way", oneWay)
			probes(300)
			require.Less(t, probes(1000), 10, "%v one way", oneWay)
			require.Equal(t, c.nodes[0].id, cl.Status().Target)
		})
	}
}

// One slightly late answer does not make the client leave the primary.
func TestLittleLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const usual = 200 * time.Millisecond
		c := far(t, usual, false)
		cl := c.client(t)
		for range 50 {
			do(t, cl, "op")
		}
		time.AfterFunc(130*time.Millisecond, func() { c.release(0) })
		c.do(func() { c.hold = true })
		require.Equal(t, usual+130*time.Millisecond, elapsed(func() { do(t, cl, "op") }))
		require.EqualValues(t, 1, cl.Status().Stats.Retransmitted, "it was sent to all")
		require.Equal(t, c.nodes[0].id, cl.Status().Target)
	})
}

// The latency of a retransmitted request does not change the timeout (Karn's algorithm).
func TestOneLateAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := far(t, 200*time.Millisecond, false)
		cl := c.client(t)
		for range 50 {
			do(t, cl, "op")
		}
		before := cl.Status().Retry
		c.do(func() { c.hold = true })
		time.AfterFunc(3*time.Second, func() { c.release(0) })
		do(t, cl, "op")
		require.LessOrEqual(t, cl.Status().Retry, 2*before)
		do(t, cl, "op")
		require.Equal(t, before, cl.Status().Retry)
	})
}

// A client is next to one replica, and its links to the others come up slowly, so their first replies are lost. It
// needs no retransmission.
func TestBesideOneReplica(t *testing.T) {
	for _, oneWay := range []time.Duration{5 * ms, 50 * ms, 100 * ms, 200 * ms} {
		for _, unsigned := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				c := far(t, 3*oneWay, unsigned)
				self := ring.Signer(1000).Public()
				for _, n := range c.nodes[1:] {
					c.net.Cut(self, n.key())
					time.AfterFunc(4*oneWay, func() { c.net.Heal(self, n.key()) })
				}
				cl := c.client(t)
				for range 20 {
					do(t, cl, "op")
				}
				require.Zero(t, cl.Status().Stats.Retransmitted, "%v one way, unsigned %v", oneWay, unsigned)
			})
		}
	}
}

// A burst after single operations has a higher latency, because links must warm up. The client does not broadcast it.
func TestSuddenLoad(t *testing.T) {
	for _, unsigned := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := far(t, 200*ms, unsigned)
			cl := c.client(t)
			for range 50 {
				do(t, cl, "op")
			}
			for range 2 {
				c.do(func() { c.hold = true })
				time.AfterFunc(700*ms, func() { c.release(0) })
				_, errs := cl.DoAll(t.Context(), slices.Repeat([][]byte{make([]byte, 100)}, 100))
				require.Empty(t, errs)
				require.Zero(t, cl.Status().Stats.Retransmitted, "unsigned %v", unsigned)
				for range 50 {
					do(t, cl, "op")
				}
			}
		})
	}
}
