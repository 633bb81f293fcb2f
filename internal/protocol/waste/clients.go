package waste

import (
	"maps"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/share"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// debtorsMax bounds the clients that have a debt. Further ones are not charged until some have paid.
const debtorsMax = 1 << 16

// clients has the debts of clients. They are kept by key, so a new connection does not end a pause.
type clients struct {
	pausing Cell[bool] // some client may have to pause; otherwise readers need not take the lock

	mu    Lock
	debts map[message.PublicKey]debt
	swept clock.Instant
}

// OnRefused charges a client for a frame that has failed validation.
func (l *Ledger) OnRefused(now clock.Instant, client message.PublicKey, kind message.Kind, bytes int) {
	if !l.cfg.Unsigned {
		l.chargeClient(now, client, refusedWork(kind, bytes))
	}
}

// OnComplaint charges a client for a complaint, which takes a turn of the protocol loop. A correct client sends at most one
// in a second (spec T13).
func (l *Ledger) OnComplaint(now clock.Instant, client message.PublicKey) {
	if !l.cfg.Unsigned {
		l.chargeClient(now, client, voteWork)
	}
}

func (l *Ledger) chargeClient(now clock.Instant, client message.PublicKey, work share.Work) {
	l.earned.Add(work / cacheTurnover) // its signatures displace those that members will repeat
	c := &l.clients
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sweep(now)
	d, known := c.debts[client]
	if !known && len(c.debts) >= debtorsMax {
		return
	}
	d.add(now, work)
	c.debts[client] = d
	if d.pause(now) > 0 {
		c.pausing.Store(true)
	}
}

// PausesClients reports whether ClientPause may be positive for any client. It takes no lock.
func (l *Ledger) PausesClients() bool { return l.clients.pausing.Load() }

// ClientPause returns for how long a client's link must not be read.
func (l *Ledger) ClientPause(now clock.Instant, client message.PublicKey) clock.Duration {
	c := &l.clients
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sweep(now)
	d := c.debts[client]
	return d.pause(now)
}

// refund takes back the charge for one copy of each decided request. Under overload, each request of a correct client
// may be refused before it is admitted.
func (c *clients) refund(now clock.Instant, list []message.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sweep(now)
	for i := 0; i < len(list) && len(c.debts) > 0; i++ {
		r := &list[i]
		d, known := c.debts[r.Client]
		if !known {
			continue
		}
		d.add(now, -copyWork(r.Size()))
		if d.owed(now) == 0 {
			delete(c.debts, r.Client)
		} else {
			c.debts[r.Client] = d
		}
	}
}

// sweep forgets the debts that are paid, once a second.
func (c *clients) sweep(now clock.Instant) {
	if now.Sub(c.swept) < clock.Second {
		return
	}
	c.swept = now
	pausing := false
	maps.DeleteFunc(c.debts, func(_ message.PublicKey, d debt) bool {
		pausing = pausing || d.pause(now) > 0
		return d.owed(now) == 0
	})
	c.pausing.Store(pausing)
}
