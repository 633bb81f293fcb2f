package virtual

import (
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// link connects a client to one process of a replica.
type link struct {
	client  *client
	replica *replica
	life    int  // of that process
	up      bool // as far as the client knows

	there, here clock.Instant // the arrival time of the latest frame in each direction
	in          *flow         // on the replica's incoming line
	reader      reader
}

// connect gives a client a new link to a replica.
func (c *client) connect(r *replica) {
	l := &link{client: c, replica: r, life: r.cpu.life, up: true, in: newFlow(&r.in)}
	l.reader = reader{w: c.w, source: l.in}
	c.links[r.at] = l
	r.preferences.Forget(c.key)
	r.rations.FromClient(c.w.now, c.key, nil) // its HELLO begins the key's probation
	c.own.LinkUp(r.at, c.w.now)
}

// closed reports whether the replica's process has ended.
func (l *link) closed() bool { return l.life != l.replica.cpu.life }

// send sends the replica a message, which reaches its incoming line after a delay.
func (l *link) send(m message.Message, bytes int, delay time.Duration) {
	w := l.client.w
	x := frame{bytes: bytes, arrived: func() { l.replica.hearClient(l, m, bytes) }}
	l.there = latest(l.there, w.now.Add(delay))
	w.later(l.there, func() {
		if !l.closed() {
			l.in.put(frame{bytes: bytes, arrived: func() { l.reader.put(x) }})
		}
	})
}

// congested returns the replicas for which more bytes wait than the client's kernel would have taken.
func (c *client) congested() (list []int) {
	for i, l := range c.links {
		if l.in.first.bytes > socketBytes {
			list = append(list, i)
		}
	}
	return list
}

// near returns a random one-way delay for a message of this size between a client and a replica.
func (w *world) near(c *client, r *replica, bytes int) time.Duration {
	return w.spread(w.cfg.Near) + w.apart(c, r, bytes)
}

// apart returns the part of that delay that is due to their regions.
func (w *world) apart(c *client, r *replica, bytes int) time.Duration {
	if w.places == nil {
		return 0
	}
	return w.places.Late(w.places.Delay(w.places.Client(c.at), w.places.Replica(r.at)), bytes, w.rng.Float64)
}

// handshakes is the number of one-way delays needed to connect: one round trip for TCP and one for TLS.
const handshakes = 4

// openLinks connects the clients to a replica whose process has started.
func (w *world) openLinks(r *replica) {
	life := r.cpu.life
	for _, c := range w.clients {
		w.after(handshakes*w.near(c, r, 0), func() {
			if r.cpu.life == life {
				c.connect(r)
				c.wake()
			}
		})
	}
}

// closeLinks drops what clients were sending to a replica whose process has ended. They learn of it after a network
// delay.
func (w *world) closeLinks(r *replica) {
	for _, c := range w.clients {
		l := c.links[r.at]
		l.in.discard()
		w.after(w.near(c, r, 0), func() {
			if c.links[r.at] == l {
				l.up = false
				c.own.LinkDown(r.at, w.now)
				c.wake()
			}
		})
	}
}
