package virtual

import (
	"encoding/binary"
	"errors"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/lab/events"
	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/pbft/message"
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

	queue []operation // operations waiting because Load.Outstanding is reached
	under map[*caller.Op]operation
	ended []*caller.Call
	begun int

	served clock.Instant // when it last got a result, or began to wait for one

	pausedTo clock.Instant // its process takes no turn until then

	links   []*link           // by replica
	sent    *message.Requests // the last message sent; bytes caches its frame size
	bytes   int
	digests map[uint64]message.Digest // request digests by number, because simulated replies omit them
	settled uint64                    // requests below this number are forgotten
}

// operation is an operation that awaits its acknowledgement.
type operation struct {
	meant  clock.Instant
	before uint64 // the result of Tape.Sent

	skipped clock.Duration // how long it has waited in parts of a run that were only estimated
}

func newClient(w *world, i int) *client {
	s := w.ring.Signer(1000 + i)
	c := &client{w: w, at: i, key: s.Public(), signer: s, links: make([]*link, len(w.replicas)), under: make(map[*caller.Op]operation), digests: make(map[uint64]message.Digest)}
	var home message.PublicKey
	if w.cfg.Home {
		home = w.door.Members().At(w.places.Nearest(i)).Key
	}
	c.own = caller.New(caller.Config{
		Key: c.key, Members: w.door.Members(), Unsigned: w.genesis.Unsigned, OpBytesMax: w.genesis.Limits().OpBytes, Prefer: true, Home: home,
		Nonce:     func() uint64 { return 1 << 62 }, // no request has this number, so a late reply to the opening matches none
		Jitter:    func(d clock.Duration) clock.Duration { return d + clock.Duration(w.jitter.Int64N(int64(d/4)+1)) },
		Congested: c.congested,
		Ended:     func(x *caller.Call) { c.ended = append(c.ended, x) },
	}, w.now)
	for _, r := range w.replicas {
		c.connect(r)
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
		if c.w.now.Before(c.pausedTo) {
			c.plan(c.pausedTo)
			return
		}
		c.plan(c.own.Turn(c.w.now, c))
		c.settle()
	})
}

// submit starts an operation that was due at meant.
func (c *client) submit(meant clock.Instant) {
	if c.idle() {
		c.served = meant
	}
	c.w.offered++
	c.queue = append(c.queue, operation{meant: meant, before: c.w.tape.Sent()})
	c.begin()
}

// begin passes waiting operations to the client logic, up to Load.Outstanding.
func (c *client) begin() {
	for len(c.queue) > 0 && len(c.under) < c.w.load.Outstanding {
		c.begun++
		op := &caller.Op{Data: c.data(uint64(c.begun))}
		c.under[op] = c.queue[0]
		c.queue = c.queue[1:]
		if err := c.own.Submit(op); err != nil {
			panic(err) // the client and the cluster share one genesis
		}
		c.wake()
	}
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

func (c *client) done(o operation, result []byte, err error) {
	if err == nil && len(result) != 8 {
		err = errResult
	}
	if err != nil {
		c.w.unsafe("an operation of client %d failed: %v", c.at, err)
		return
	}
	c.served = c.w.now
	c.w.delivered++
	c.w.tape.Done(c.at, c.w.since(o.meant), c.w.since(c.w.now), o.before, binary.BigEndian.Uint64(result))
	if c.w.load.Rate == 0 && c.w.sending() && (c.w.sampler == nil || !c.w.sampler.parks(c)) {
		c.submit(c.w.now)
	}
	c.begin()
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
	l, r := c.links[to], c.w.replicas[to]
	if !l.up {
		return false
	}
	if c.sent != m {
		c.sent, c.bytes = m, c.w.measure(m)
	}
	l.send(m, c.bytes, c.w.near(c, r, c.bytes))
	return true
}

// Prefer sends a PREFER. Package caller calls it.
func (c *client) Prefer(p caller.Preference) { c.tell(p.To, &p.Prefer) }

// Ping asks all replicas for a sign of life. Package caller calls it.
func (c *client) Ping() {
	for to := range c.links {
		c.tell(to, &message.FetchHealth{})
	}
}

// tell sends a replica a short message.
func (c *client) tell(to int, m message.Message) {
	l := c.links[to]
	if l.up {
		bytes := c.w.measure(m)
		l.send(m, bytes, c.w.cfg.Near+c.w.apart(c, l.replica, bytes))
	}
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
