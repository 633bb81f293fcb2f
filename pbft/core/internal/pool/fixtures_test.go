package pool

import (
	"testing"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/peers"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	largeBytes = 64 << 10
	msec       = clock.Millisecond
)

// fixture is a pool with a real kernel.
type fixture struct {
	*Pool

	replica *parttest.Replica
}

// newPool returns the pool of a member of a new cluster of n, in which member 0 is the primary. Its limits are the
// defaults of core.Config.
func newPool(t *testing.T, n, self int) *fixture {
	t.Helper()
	r := parttest.Start(t, parttest.Options{N: n, Self: self})
	cfg := Config{BlockBytes: 1 << 20, BlockRequests: 4096, PoolRequests: 1 << 16, PoolBytes: 128 << 20, ClientRequests: 1024}
	p := New(r.Env, peers.New(r.Env, nil), cfg, nil)
	r.Hook.Policy = notices{pool: p}
	return &fixture{Pool: p, replica: r}
}

// notices tells a pool of accepted blocks and entered views. It leaves out decisions, so that a test can choose when the
// pool learns of one.
type notices struct {
	parttest.Silent

	pool *Pool
}

func (n notices) Accepted(b *kernel.Block) {
	b.Notes.Accepted = n.pool.Now
	n.pool.OnAccepted(b)
}

func (n notices) Entered(former bool) {
	n.pool.Restart(true)
	n.pool.OnEntered(former)
}

// drain empties the output and returns it.
func (p *fixture) drain() kernel.Output { return p.replica.Kernel.Drain() }

// operationOf returns an operation in the session that the first request of block 1 opens.
func operationOf(client byte, number, bytes int) *message.Request {
	return new(parttest.Operation(client, uint64(number), bytes))
}

func openingOf(client byte, nonce uint64) *message.Request {
	return &message.Request{Type: message.RequestOpen, Client: message.PublicKey{client}, Number: nonce}
}

// addObligations gives a client so many operations in the pool.
func addObligations(p *fixture, client byte, count, bytes int) {
	for i := range count {
		x := p.add(operationOf(client, i+1, bytes), ownLink, true, p.Now)
		x.age = p.byAge.PushBack(x)
	}
}

// addOpening gives the pool a client's opening, which is admissible.
func addOpening(p *fixture, client byte, direct bool) *pending {
	r := openingOf(client, 1)
	p.admit(r, openings, direct, false)
	return p.items[keyOf(r)]
}

// decideRequests has the kernel decide and hold one more block with these requests, without telling the pool.
func decideRequests(p *fixture, requests ...*message.Request) *kernel.Block {
	var list []message.Request
	for _, r := range requests {
		list = append(list, *r)
	}
	return p.replica.Decide(list...)
}

// blockOf returns a block 1 with these requests. It comes from a separate kernel, so it is on no chain of the test.
func blockOf(t *testing.T, requests ...*message.Request) *kernel.Block {
	t.Helper()
	return decideRequests(newPool(t, 4, 1), requests...)
}

// remindNow lets the reminder fire, whenever it was due.
func remindNow(p *fixture, needsWitnesses bool) {
	p.ArmReminder()
	p.reminder.at = p.Now
	p.Remind(func() bool { return needsWitnesses })
}
