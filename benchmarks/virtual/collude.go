package virtual

import (
	"time"

	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// collusion drives the faulty clients that attack the backups' patience with a primary (spec T11). They open sessions as
// correct clients do, and then send at fixed rates without waiting for results:
//
//   - Cover goes to the backups of a faulty primary, which orders it at once and so earns credit with them.
//   - Fill goes only to a faulty primary, so that its view looks fully loaded.
//   - Frame goes only to the backups of a correct primary, so that it seems to omit requests.
//   - Overload goes to the predecessor of a faulty primary, whose own term then stays long (spec T13).
//   - Complaints go to all replicas under a correct primary, so that its term is short (spec T13).
//
// A faulty primary has these clients' keys, so their requests need neither its incoming link nor its ration.
type collusion struct {
	w     *world
	ticks int
	sent  int
}

const (
	colluderKeys        = 16
	colluderOutstanding = 1000 // operations in each session
	collusionTicks      = 20   // per second
)

func (w *world) colluderCount() int {
	if w.faulty.Colludes() {
		return colluderKeys
	}
	return 0
}

func (w *world) startColluders() {
	if !w.faulty.Colludes() {
		return
	}
	for i := range colluderKeys {
		c := newClient(w, len(w.clients)+i)
		w.colluders = append(w.colluders, c)
		w.byKey[c.key] = c
	}
	x := &collusion{w: w}
	x.tick()
}

// tick sends the requests that are due, for as long as the members are faulty.
func (x *collusion) tick() {
	w, m := x.w, &x.w.faulty
	w.after(time.Second/collusionTicks, x.tick)
	if w.replicas[m.Replicas[0]].member == nil {
		return
	}
	x.ticks = x.ticks%collusionTicks + 1
	if m.Includes(system{w}.Primary()) {
		x.send(m.Cover, x.toBackups, x.toPrimary)
		x.send(m.Fill, x.toPrimary)
	} else {
		x.send(m.Frame, x.toBackups)
		x.complain()
	}
	if next := w.door.Members().Primary(message.View(system{w}.View() + 1)); m.Includes(int(next)) {
		x.send(m.Overload, x.toCorrectPrimary)
	}
}

// complain has one of the clients complain to all replicas, five times a second (spec T13).
func (x *collusion) complain() {
	if !x.w.faulty.ClientsComplain || x.ticks%(collusionTicks/5) != 0 {
		return
	}
	for to := range x.w.replicas {
		x.w.colluders[0].Prefer(caller.Preference{To: to})
	}
}

// send sends this tick's share of a rate on each of the routes. The clients take turns.
func (x *collusion) send(rate int, routes ...func(*client, *message.Requests)) {
	due := rate*x.ticks/collusionTicks - rate*(x.ticks-1)/collusionTicks
	for range due {
		c := x.w.colluders[x.sent%colluderKeys]
		q := message.Request{Client: c.key, Session: c.own.Status().Session, Number: uint64(1 + x.sent/colluderKeys)}
		q.Op = x.w.faulty.ColludingOp(x.sent)
		q.Awaited = q.Number - min(q.Number-1, colluderOutstanding)
		_ = x.w.door.SignRequest(c.signer, &q) // signing with an in-memory key cannot fail
		x.sent++
		m := &message.Requests{List: []message.Request{q}}
		for _, route := range routes {
			route(c, m)
		}
	}
}

func (x *collusion) toBackups(c *client, m *message.Requests) {
	primary := system{x.w}.Primary()
	for i := range c.links {
		if i != primary {
			x.toCorrect(c, i, m)
		}
	}
}

func (x *collusion) toCorrectPrimary(c *client, m *message.Requests) {
	x.toCorrect(c, system{x.w}.Primary(), m)
}

// toCorrect sends to a replica if that is correct, and its connection has room.
func (x *collusion) toCorrect(c *client, i int, m *message.Requests) {
	if !x.w.faulty.Includes(i) && c.links[i].in.first.bytes <= socketBytes {
		c.Send(i, m)
		x.w.flooded += int64(c.bytes)
	}
}

func (x *collusion) toPrimary(c *client, m *message.Requests) {
	primary := x.w.replicas[system{x.w}.Primary()]
	v, err := x.w.door.VerifyClient(c.key, m)
	if err == nil && primary.node != nil {
		primary.deliver(v)
	}
}
