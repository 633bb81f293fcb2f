package sim

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/share"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file gives the replicas the times by which they share their executors (spec T12, Q4).

const (
	// priceFactor lets the few blocks of a run cost as much as those of a second under full load.
	priceFactor = 8
	// holdFloors is the longest hold of an overdue request.
	holdFloors = 8
	// neverHeld is the work that is within any share. It is less than T12's, because the accounts fade at other instants.
	neverHeld = 40_000
)

// price returns the times of a block's requests. The first client's operations are the expensive ones.
func (h *host) price(b *core.Decided) []clock.Duration {
	requests := b.Block.Payload.Requests
	times := make([]clock.Duration, len(requests))
	for i := range requests {
		times[i] = h.w.sc.ExecMax * clock.Duration(max(requests[i].Count(), 1))
		if len(h.w.clients) > 0 && requests[i].Client == h.w.clients[0].key {
			times[i] *= priceFactor
		}
		h.charges.unreported = append(h.charges.unreported, charge{requests[i].Client, times[i]})
	}
	return times
}

// charges bounds from above what a replica's core has charged to each client.
type charges struct {
	unreported []charge
	reported   share.Accounts[message.PublicKey]
}

type charge struct {
	client message.PublicKey
	took   clock.Duration
}

// report is called in each turn, after the executed blocks were passed to the core.
func (c *charges) report(now clock.Instant) {
	c.reported.Age(now)
	for _, x := range c.unreported {
		c.reported.Add(x.client, x.took.Microseconds())
	}
	c.unreported = c.unreported[:0]
}

// mayBeOver reports whether a client may be over its share.
func (c *charges) mayBeOver(client message.PublicKey) bool { return c.reported.Of(client) > neverHeld }

// timeQueries now and then leaves ordered queries unanswered, as if their time were used up. Replicas stop at different ones.
func (x *executor) timeQueries(replica int) func(int, message.PublicKey, func(more func() bool)) {
	return func(request int, _ message.PublicKey, evaluate func(more func() bool)) {
		left := (int(x.Point().Seq) + replica + request) % 16
		evaluate(func() bool {
			left--
			return left >= 0
		})
	}
}
