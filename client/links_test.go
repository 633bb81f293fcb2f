package client_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/transport"
)

// elapsed runs f and returns how long it took.
func elapsed(f func()) time.Duration {
	start := time.Now()
	f()
	return time.Since(start)
}

func do(t testing.TB, cl *client.Client, op string) uint64 {
	result, err := cl.Do(within(t, time.Minute), []byte(op))
	require.NoError(t, err)
	return place(t, op, result)
}

// A request that is lost is sent to all after a pause, and the next one goes to another replica first.
func TestLostRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		cl := c.client(t)
		opened(t, c, cl)
		c.do(func() { c.nodes[0].deaf = func(*message.Request) bool { return true } })
		d := elapsed(func() { require.EqualValues(t, 2, do(t, cl, "op")) })
		require.InDelta(t, client.DefaultRetryMin, d, float64(client.DefaultRetryMin/4))
		require.EqualValues(t, 11, cl.Status().Target)
		require.Zero(t, elapsed(func() { do(t, cl, "op") }))
	})
}

// If replies are lost, the request is retransmitted and still executed only once.
func TestLostReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		cl := c.client(t)
		opened(t, c, cl)
		c.do(func() {
			for _, n := range c.nodes {
				lost := 0
				n.says = func(r message.Reply) []message.Reply {
					lost++
					if lost <= 2 {
						return nil
					}
					return []message.Reply{r}
				}
			}
		})
		require.EqualValues(t, 2, do(t, cl, "op"))
		require.EqualValues(t, 2, c.executed())
	})
}

// If the link to the first replica is down, the next replica is tried at once.
func TestPrimaryDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		cl := c.client(t)
		opened(t, c, cl)
		c.nodes[0].kill()
		time.AfterFunc(time.Second, func() { c.release(1) })
		require.Equal(t, time.Second, elapsed(func() { do(t, cl, "op") }))
		require.NotEqual(t, c.nodes[0].id, cl.Status().Target)
		require.Zero(t, elapsed(func() { do(t, cl, "op") }))
	})
}

// When a link is found to be down, the requests that were sent on it are broadcast without waiting for their timeout.
func TestRequestsOnFailedLinkAreBroadcast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		cl := c.client(t, alone)
		opened(t, c, cl)
		c.do(func() { c.hold = true })
		var wg sync.WaitGroup
		for range 3 {
			wg.Go(func() { do(t, cl, "op") })
		}
		synctest.Wait()
		c.nodes[0].kill()
		wg.Go(func() { do(t, cl, "one more") })
		synctest.Wait()
		for i := 2; i < 4; i++ {
			requests, _ := c.received(i)
			require.Len(t, requests, 3)
		}
		c.release(1)
		wg.Wait()
	})
}

// When a link comes back, the requests that were lost on it are sent again without waiting for their timeout (spec S2).
func TestReconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		cl := c.client(t)
		opened(t, c, cl)
		c.do(func() { c.nodes[0].deaf = func(*message.Request) bool { return true } })
		time.AfterFunc(time.Millisecond, func() {
			c.do(func() { c.nodes[0].deaf = nil })
			c.net.Cut(c.nodes[0].key(), ring.Signer(1000).Public())
			c.net.Heal(c.nodes[0].key(), ring.Signer(1000).Public())
		})
		require.Equal(t, time.Millisecond, elapsed(func() { do(t, cl, "op") }))
	})
}

// While no link is up nothing is sent, so a canceled operation is known not to be executed. The first link to come up
// is used.
func TestNoLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		cl := c.client(t)
		opened(t, c, cl)
		me := ring.Signer(1000).Public()
		for _, n := range c.nodes {
			c.net.Cut(n.key(), me)
		}
		for _, timeout := range []time.Duration{0, time.Millisecond, time.Second} {
			_, err := cl.Do(within(t, timeout), []byte("never"))
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.NotErrorAs(t, err, new(*client.UnknownOutcomeError))
		}
		time.AfterFunc(10*time.Millisecond, func() {
			for _, n := range c.nodes {
				c.net.Heal(n.key(), me)
			}
		})
		d := elapsed(func() { require.EqualValues(t, 2, do(t, cl, "op"), "what was withdrawn was not executed") })
		require.Equal(t, 10*time.Millisecond, d)
	})
}

// flapping is an endpoint whose links all go down on command. Then two come up together, and the first goes down again
// before anything is sent on it, as a faulty replica can arrange.
type flapping struct {
	client.Endpoint
	nodes  []*node
	up     func(transport.Peer)
	fallen bool // all links are down
	faulty bool // the first link never stays up
}

func (f *flapping) Send(to transport.Peer, frame transport.Frame) bool {
	switch last := len(f.nodes) - 1; {
	case f.fallen && to == f.nodes[last].key():
		f.fallen = false
		f.up(f.nodes[0].key())
		f.up(f.nodes[1].key())
		return false
	case f.fallen, f.faulty && to == f.nodes[0].key():
		return false
	}
	return f.Endpoint.Send(to, frame)
}

// flap makes a client with a session lose its links. The cluster has a limit of one session, and its replies are lost.
func flap(t *testing.T) (*cluster, *client.Client) {
	c := newCluster(t, session.Config{Sessions: 1}, 1, 1, 1, 1)
	f := &flapping{nodes: c.nodes}
	cl := c.client(t, func(cfg *client.Config) {
		connect := cfg.Connect
		cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (_ client.Endpoint, err error) {
			f.up = up
			f.Endpoint, err = connect(h, up)
			return f, err
		}
	})
	opened(t, c, cl)
	c.do(func() { c.mute(true) })
	f.fallen, f.faulty = true, true
	return c, cl
}

// One link refuses a request and another accepts it. The outcome must be reported as unknown, both when the context
// ends and when the client is closed (spec X5).
func TestOneOfTwoLinksTakesIt(t *testing.T) {
	for _, closed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, cl := flap(t)
			const soon = 100 * time.Millisecond // before it is sent again
			ctx := t.Context()
			if closed {
				time.AfterFunc(soon, func() { _ = cl.Close() })
			} else {
				ctx = within(t, soon)
			}
			_, err := cl.Do(ctx, []byte("op"))
			require.EqualValues(t, 2, c.executed())
			require.ErrorAs(t, err, new(*client.UnknownOutcomeError))
		})
	}
}

// In the same scenario the session is then evicted. The operation must not be executed again in the next session (spec
// X1).
func TestOneOfTwoLinksTakesItAndTheSessionEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cl := flap(t)
		outcome := make(chan error, 1)
		go func() { _, err := cl.Do(t.Context(), []byte("op")); outcome <- err }()
		time.Sleep(100 * time.Millisecond) // before it is sent again
		c.do(func() { c.mute(false) })
		do(t, c.client(t, func(cfg *client.Config) { *cfg = c.config(1001) }), "other")
		_, err := cl.Do(t.Context(), []byte("next"))
		require.ErrorIs(t, err, client.ErrSessionExpired)
		require.ErrorIs(t, <-outcome, client.ErrSessionExpired)
		require.EqualValues(t, 3, c.executed(), "first, op and other")
	})
}
