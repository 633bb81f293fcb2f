package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/flow"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/peers"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/pool"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	largeOperation = 64 << 10
	proposerTrip   = 100 * clock.Millisecond // round trip to every peer
	memberSession  = 40                      // the session of member 3; all lower ones are of clients
)

func (c *signedCore) wait(d clock.Duration) { c.env.AdvanceClock(c.env.Now.Add(d)) }

// submit delivers a request on its client's link.
func (c *signedCore) submit(r message.Request) {
	c.pool.Admit(pool.FromClient, &message.Requests{List: []message.Request{r}})
}

func (c *signedCore) reportOverdue(member int, r message.Request) {
	c.pool.Admit(member, &message.Requests{List: []message.Request{r}, Overdue: true})
}

// proposer is the primary of view 0. It has executed block 1, which opens the sessions of its clients.
type proposer struct {
	*signedCore

	clients [memberSession + 1]message.PublicKey // by session
	numbers [memberSession + 1]uint64            // of the last request in each session
}

func newProposer(t *testing.T, n int, level uint32) *proposer {
	t.Helper()
	c := &proposer{signedCore: newSignedCore(t, parttest.Options{N: n, Level: level}, nil)}
	c.wait(10 * clock.Second) // so that the earlier round trips fit into the past
	c.inheritRoundTrips()
	for i := range memberSession {
		c.clients[i] = message.PublicKey{byte(i + 1)}
	}
	c.clients[memberSession] = c.env.Members.At(3).Key
	var openings []message.Request
	for _, key := range c.clients {
		openings = append(openings, message.Request{Type: message.RequestOpen, Client: key, Number: 1})
	}
	c.host.Decide(openings...)
	c.host.ExecuteDecided()
	return c
}

// inheritRoundTrips gives the core the round trips of an earlier epoch. Unlike pings of its own, they leave the flight
// time and the cold limit at their defaults. They are so steady that the timeout stays at its floor too.
func (c *proposer) inheritRoundTrips() {
	const pings = 20
	env := *c.env
	env.Now = env.Now.Add(-pings * proposerTrip)
	earlier := peers.New(&env, nil)
	for range pings {
		nonce := earlier.Ping()
		env.Now = env.Now.Add(proposerTrip)
		for i := 1; i < env.N; i++ {
			earlier.OnStatus(i, &message.Status{Echo: nonce})
		}
	}
	*c.peers = *peers.New(c.env, earlier)
	require.Equal(c.host.T, proposerTrip, c.peers.ShortestRoundTrip())
	require.Equal(c.host.T, c.env.Floor, c.peers.Timeout())
}

// operation returns the next request of a session, with so many bytes.
func (c *proposer) operation(pos, bytes int) message.Request {
	c.numbers[pos]++
	return message.Request{
		Client: c.clients[pos], Session: message.SessionID{Seq: 1, Pos: uint32(pos)}, Number: c.numbers[pos], Op: make([]byte, bytes),
	}
}

// proposedBlocks returns the number of blocks above the one with the openings.
func (c *proposer) proposedBlocks() int { return int(c.env.Top()) - 1 }

// decideProposed decides and dispatches all blocks. Unlike Output, it proposes nothing more and measures no delivery.
func (c *proposer) decideProposed() {
	before := c.env.Dispatched()
	c.host.Receive(1, c.host.Cert(c.env.Point(c.env.Top())))
	c.host.Turn()
	require.Equal(c.host.T, c.env.Top(), c.env.Dispatched())
	for s := before + 1; s <= c.env.Dispatched(); s++ {
		c.env.Block(s).Notes.Dispatched = c.env.Now
	}
}

// execute reports all dispatched blocks as executed, after some time.
func (c *proposer) execute(after clock.Duration) {
	c.wait(after)
	for c.env.Applied() < c.env.Dispatched() {
		c.Executed(c.env.Now, Executed{Seq: c.env.Applied() + 1})
	}
}

// executeChange decides and executes a change that adds an observer, so that the epoch is ending.
func (c *proposer) executeChange() {
	r := c.host
	observer := message.Member{ID: message.ReplicaID(r.N), Key: r.Ring.Signer(r.N).Public()}
	change := message.Change{From: r.Members.Digest(), To: append(r.Members.List(), observer)}
	for i := range r.N {
		require.NoError(r.T, change.Sign(r.Door.Cluster(), message.ReplicaID(i), r.Ring.Signer(i)))
	}
	r.Decide(change.Request(c.clients[0], 0))
	r.ExecuteDecided()
	require.NotZero(r.T, c.End())
}

// measuredAt gives a primary the measurement of a long and heavy load in one form.
func (c *proposer) measuredAt(f flow.Form, perKB clock.Duration) {
	in := c.conditions()
	in.Floor = 0
	in.Cap = 3600 * clock.Second
	in.RoundTrip = 1
	turn := c.flow.Begin(in)
	turn.OnProposed(flow.Plan{Form: f}, in.Top+1, in.WindowBytes, 1)
	in.Now = in.Now.Add(in.RoundTrip + perKB*clock.Duration(in.WindowBytes)/1024)
	c.flow.OnDelivered(in, in.Top+1)
	c.flow.Restart(c.env.Now, 0)
}

// nextPlan returns what flow control allows now.
func (c *proposer) nextPlan() (flow.Plan, bool) {
	turn := c.flow.Begin(c.conditions())
	return turn.Next()
}

func (c *proposer) flowAllows() bool {
	_, ok := c.nextPlan()
	return ok
}
