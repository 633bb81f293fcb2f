package virtual

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/caller"
	"github.com/twothirds-bft/twothirds/internal/events"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// client is a simulated client. The real client logic (package caller) decides what to send and which replies to
// accept. The simulation supplies the time, the links and the operations.
type client struct {
	w      *world
	at     int
	key    message.PublicKey
	signer crypto.Signer
	own    *caller.Caller
	alarm  events.Alarm // for the next turn of own

	queue []*operation // operations waiting because Load.Outstanding is reached
	under map[*caller.Op]*operation
	ended []*caller.Call
	begun int

	links   []link            // by replica
	sent    *message.Requests // the last message sent; bytes caches its frame size
	bytes   int
	digests map[uint64]message.Digest // request digests by number, because simulated replies omit them
	settled uint64                    // requests below this number are forgotten
}

// operation is an operation that awaits its acknowledgement.
type operation struct {
	meant  clock.Instant
	before uint64 // the result of Tape.Sent
}

// link connects a client to a replica. It holds the arrival time of the latest frame in each direction.
type link struct {
	up          bool
	there, here clock.Instant
	in          *flow // on the replica's incoming line
}

func newClient(w *world, i int) *client {
	s := w.ring.Signer(1000 + i)
	c := &client{w: w, at: i, key: s.Public(), signer: s, links: make([]link, len(w.replicas)), under: make(map[*caller.Op]*operation), digests: make(map[uint64]message.Digest)}
	var home message.PublicKey
	if w.cfg.Home {
		home = w.door.Members().At(w.places.Nearest(i)).Key
	}
	c.own = caller.New(caller.Config{
		Key: c.key, Members: w.door.Members(), Unsigned: w.genesis.Unsigned, OpBytesMax: w.genesis.Limits().OpBytes, Prefer: true, Home: home,
		Level:  w.genesis.Level,
		Nonce:  func() uint64 { return 1 << 62 }, // no request has this number, so a late reply to the opening matches none
		Jitter: func(d clock.Duration) clock.Duration { return d + clock.Duration(w.jitter.Int64N(int64(d/4)+1)) },
		Ended:  func(x *caller.Call) { c.ended = append(c.ended, x) },
	}, w.now)
	for to := range c.links {
		c.links[to] = link{up: true, in: newFlow(&w.replicas[to].in)}
		c.own.LinkUp(to, w.now)
	}
	return c
}

// open opens a session ahead of the first operation.
func (c *client) open() {
	c.own.Open()
	c.wake()
}

// wake schedules the client to run after all other events of this instant.
func (c *client) wake() { c.plan(c.w.now) }

func (c *client) plan(at clock.Instant) {
	c.alarm.Set(at, c.w.later, func() {
		c.plan(c.own.Turn(c.w.now, c))
		c.settle()
	})
}

// submit starts an operation that was due at meant.
func (c *client) submit(meant clock.Instant) {
	c.queue = append(c.queue, &operation{meant: meant, before: c.w.tape.Sent()})
	for len(c.queue) > 0 && len(c.under) < c.w.load.Outstanding {
		c.begun++
		op := &caller.Op{Data: c.data(uint64(c.begun))}
		c.under[op] = c.queue[0]
		c.queue = c.queue[1:]
		if err := c.own.Submit(op); err != nil {
			panic(err) // the client and the cluster share one genesis
		}
	}
	c.wake()
}

// data returns the payload of the client's operation with this number.
func (c *client) data(number uint64) []byte {
	op := make([]byte, c.w.load.Payload)
	if len(op) >= 16 {
		binary.BigEndian.PutUint64(op, uint64(c.at))
		binary.BigEndian.PutUint64(op[8:], number)
	}
	return op
}

// errResult reports a result that the simulated application never produces.
var errResult = errors.New("the result has an unexpected size")

// settle records the outcomes of completed calls.
func (c *client) settle() {
	list := c.ended
	c.ended = nil
	for _, x := range list {
		for _, op := range x.Ops() {
			o := c.under[op]
			delete(c.under, op)
			result, err := op.Outcome()
			c.done(o, result, err)
		}
	}
}

func (c *client) done(o *operation, result []byte, err error) {
	if err == nil && len(result) != 8 {
		err = errResult
	}
	if err != nil {
		c.w.unsafe("an operation of client %d failed: %v", c.at, err)
		return
	}
	c.w.tape.Done(c.at, c.w.since(o.meant), c.w.since(c.w.now), o.before, binary.BigEndian.Uint64(result))
	if c.w.load.Rate == 0 && c.w.sending() {
		c.submit(c.w.now)
	}
}

// Sign implements caller.Shell. It remembers the request's digest, because simulated replies may omit it.
func (c *client) Sign(x *caller.Call) (message.Digest, error) {
	r := x.Request()
	if err := c.w.door.SignRequest(c.signer, r); err != nil {
		return message.Digest{}, err
	}
	d := r.Digest(c.w.door.Cluster())
	c.digests[r.Number] = d
	for ; c.settled+caller.WindowMax < r.Awaited; c.settled++ { // late replies still count for the choice of repliers
		delete(c.digests, c.settled)
	}
	return d, nil
}

// Send implements caller.Shell.
func (c *client) Send(to int, m *message.Requests) bool {
	l, r := &c.links[to], c.w.replicas[to]
	if !l.up {
		return false
	}
	if c.sent != m {
		frame, err := wire.Append(nil, m)
		if err != nil {
			panic(err) // a correct client's message always encodes
		}
		c.sent, c.bytes = m, len(frame)+frameBytes
	}
	bytes := c.bytes
	l.there = latest(l.there, c.w.now.Add(c.w.near(c, r, bytes)))
	c.w.later(l.there, func() { l.in.put(frame{bytes: bytes, arrived: func() { r.serve(c.key, m, bytes) }}) })
	return true
}

// Prefer sends a PREFER. Package caller calls it.
func (c *client) Prefer(p caller.Preference) {
	l, r := &c.links[p.To], c.w.replicas[p.To]
	if !l.up {
		return
	}
	bytes := c.w.measure(&p.Prefer)
	l.there = latest(l.there, c.w.now.Add(c.w.cfg.Near+c.w.apart(c, r, bytes)))
	c.w.later(l.there, func() { l.in.put(frame{bytes: bytes, arrived: func() { r.prefer(c.key, &p.Prefer, bytes) }}) })
}

// hear receives replies from a replica.
func (c *client) hear(by int, view message.View, list []message.Reply) {
	for i := range list {
		list[i].Request = c.digests[list[i].Number]
	}
	c.own.Hear(by, &message.Replies{View: view, List: list}, c.w.now)
	c.settle()
	c.wake()
}

// idle reports whether no operation is outstanding.
func (c *client) idle() bool { return len(c.under)+len(c.queue) == 0 }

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

// relink tells the clients, after a network delay, that a replica's process has stopped or started.
func (w *world) relink(r *replica, up bool) {
	life, trips := r.cpu.life, 1
	if up {
		trips = handshakes
	}
	for _, c := range w.clients {
		w.after(time.Duration(trips)*w.near(c, r, 0), func() {
			if r.cpu.life != life {
				return
			}
			if c.links[r.at].up = up; up {
				c.own.LinkUp(r.at, c.w.now)
			}
			c.wake()
		})
	}
}
