package sim

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/lab/events"
	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/internal/protocol/watch"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has simulated clients read. As in a real client, package reads decides which answers count, and package
// caller orders the queries that they do not settle (spec Q1, Q3, Q5).

// reading is what a client process has for reads. They are abandoned when the process ends.
type reading struct {
	reader *reads.Reader // nil if the scenario has no reads
	src    Source
	open   []*read
	ended  []*read // their attempt has ended, and its outcome is not handled yet
	alarm  events.Alarm
	known  message.Seq // the invariants' own lower bound for what the process has seen

	orderings map[*caller.Op]uint64 // the IDs of the certified READs that are being ordered
	lastSent  uint64                // see markSpares
}

// read is the simulator's record of a read.
type read struct {
	how     reads.Read // the pattern of each attempt
	attempt *reads.Read
	op      *caller.Op // while the query is being ordered
	readBounds

	heard []heardAnswers // during the attempt
}

const (
	// readsMost is the number of open reads at which a client begins no other.
	readsMost = 12
	// readDeadline is when a client gives up a read that need not end.
	readDeadline = clock.Second
)

// startReading gives a new client process its reader.
func (c *simClient) startReading() {
	if !c.w.sc.Reads {
		return
	}
	cfg := reads.Config{
		Members: c.epochs.Members(), Key: c.key, Home: c.home, FirstID: c.nonce << 32, QueryBytes: c.w.queryBytes(),
		Timeout: c.caller.Timeout, Ended: func(x *reads.Read) { c.reading.ended = append(c.reading.ended, x.Tag.(*read)) },
	}
	src := split(c.src, 50, c.nonce)
	if c.w.sc.Pages || c.w.sc.CertifiedReads { // other scenarios keep the frames with which they were saved
		cfg.Cluster = c.w.validator.Cluster()
		cfg.FirstID += src.Draw("ranking", 64)
	}
	c.reading = reading{src: src, reader: reads.New(cfg), orderings: map[*caller.Op]uint64{}}
}

// provokeReads has one or two reads begin on average, at once or within a few message delays.
func (w *World) provokeReads() {
	w.provokeOwnReads()
	for _, c := range w.clients {
		if src := c.reading.src; src != nil && src.Draw("reads", uint64(len(w.clients))+1) < 2 {
			w.after(clock.Duration(src.Draw("soon", 2)*src.Draw("after", uint64(3*w.sc.Links.DelayMax))), c.read)
		}
	}
}

// seen is Client.Seen.
func (c *simClient) seen() message.Seq { return max(c.caller.Seen(), c.reading.reader.Seen()) }

// read begins a read, or several that share a message.
func (c *simClient) read() {
	r := &c.reading
	for n := 1 + 2*(r.src.Draw("several", 8)/7); n > 0 && len(r.open) < readsMost; n-- {
		x := c.drawRead()
		if c.w.certifies() && chance(r.src, "certified", 50) {
			c.drawCertification(x)
		}
		r.open = append(r.open, x)
		c.attempt(x)
		c.watch(x)
	}
	c.readTurn()
}

// drawRead draws a read. Most are linearizable. Some stale ones continue from another client, and some ask particular
// replicas.
func (c *simClient) drawRead() *read {
	src, w := c.reading.src, c.w
	x := &read{how: reads.Read{Query: c.drawQuery()}, readBounds: readBounds{w.oracle.completed(), c.reading.known}}
	if x.how.Stale, x.how.AtLeast = chance(src, "stale", 35), c.seen(); !x.how.Stale {
		if chance(src, "new", 60) { // as from a new client; waiting for the seen block would hide a wrong read point
			x.how.AtLeast, x.known = 0, 0
		}
		return x
	}
	other := w.clients[src.Draw("other", uint64(len(w.clients)))]
	switch src.Draw("how", 4) {
	case 0:
		if other.reading.reader != nil {
			x.how.AtLeast, x.known = max(x.how.AtLeast, other.seen()), max(x.known, other.reading.known)
		}
	case 1:
		hosts := permutation(src, w.sc.Replicas)
		for _, i := range hosts[:1+slices.IndexFunc(hosts, func(i int) bool { return w.hosts[i].available() })] {
			x.how.From = append(x.how.From, w.hosts[i].id)
		}
	}
	return x
}

// attempt submits a read to the reader.
func (c *simClient) attempt(x *read) {
	x.attempt, x.op, x.heard = new(x.how), nil, nil
	x.attempt.Tag = x
	c.reading.reader.Submit(x.attempt, c.w.now)
}

// watch cancels a read that depends on an unavailable replica, or on one that runs a release without such reads. All
// other reads must end by themselves (I13).
func (c *simClient) watch(x *read) {
	c.w.after(readDeadline, func() {
		if !slices.Contains(c.reading.open, x) {
			return
		}
		c.watch(x)
		if slices.ContainsFunc(c.w.hosts, func(h *host) bool {
			return !h.available() && slices.Contains(x.how.From, h.id)
		}) {
			c.reading.reader.Cancel(x.attempt)
			c.readTurn()
		}
	})
}

// readTurn sends what is due, and handles the attempts that have ended.
func (c *simClient) readTurn() {
	r := &c.reading
	out := r.reader.Output(c.w.now)
	for _, p := range out.Send {
		for _, h := range c.w.hosts {
			if i := c.index(h.id); i >= 0 && p.To[i] && h.core != nil {
				c.sendRead(h, p.Read, func() { h.onRead(c, p.Read) })
			}
		}
	}
	if c.w.sc.Pages {
		c.markSpares(out.Send)
	}
	for _, o := range out.Order {
		c.orderRead(o)
	}
	if out.Fetch {
		c.FetchEpoch()
	}
	for _, x := range r.ended {
		c.onAttempted(x)
	}
	r.ended = nil
	r.alarm.Set(out.Next, c.w.at, c.readTurn)
}

// sendRead sends a READ or WATCH.
func (c *simClient) sendRead(h *host, m message.Message, handle func()) {
	c.w.links.send(c.linkEnd, h.at, m, action{run: func() {
		if h.core != nil {
			h.whenRunning(handle)
		}
	}})
}

func (c *simClient) onAnswers(from message.ReplicaID, m *message.Answers) {
	i := c.index(from)
	if i < 0 || c.reading.reader == nil {
		return
	}
	if m = c.verified(i, m); m == nil {
		return
	}
	for _, x := range c.reading.open {
		x.heard = append(x.heard, heardAnswers{voterIn{c.epochs.Epoch(), from}, m.List})
	}
	c.reading.reader.Hear(i, m, c.w.now)
	c.readTurn()
}

// relinkReads tells the reader and the watcher that a member has a new link.
func (c *simClient) relinkReads(member int) {
	c.watchTurn(func(x *watch.Watcher) { x.LinkUp(member) })
	if r := c.reading.reader; r != nil {
		r.LinkUp(member)
		c.readTurn()
	}
}

// followReads passes the reader and the watcher to the members of a later epoch.
func (c *simClient) followReads() {
	c.watchTurn(func(x *watch.Watcher) { x.SetMembers(c.epochs.Members()) })
	if r := c.reading.reader; r != nil {
		c.w.Sometimes(readSwitched, len(c.reading.open) > 0)
		r.SetMembers(c.epochs.Members())
		c.readTurn()
	}
}

// onAttempted handles the outcome of an attempt without ordering.
func (c *simClient) onAttempted(x *read) {
	switch x.attempt.Outcome() {
	case reads.Answered:
		plain := x.how.Certification == nil
		if !plain {
			c.checkProof(x)
		}
		c.w.Sometimes(readAnswered, plain && !x.how.Stale)
		c.w.Sometimes(readStale, plain && x.how.Stale)
		c.w.Sometimes(readFrom, x.how.From != nil)
		c.checkAnswered(x)
		c.endRead(x, x.attempt.Answer(), 0)
	case reads.Order:
		x.op = &caller.Op{Data: x.how.Query, Query: true}
		c.orderQuery(x.op, x.how.Stale)
	default:
		c.forget(x)
	}
}

func (c *simClient) orderQuery(op *caller.Op, stale bool) {
	if stale || c.w.oracle.sessions.level == 0 {
		c.w.fail("Q3", fmt.Sprintf("client %d orders a query, although the read is stale or no correct replica accepts ordered queries", c.id))
	}
	if err := c.caller.Submit(op); err != nil {
		panic(err) // queries are within the limits of the genesis
	}
	c.w.after(0, c.turn)
}

// onOrdered handles the outcome of a request of queries. If the answer is lost, the client reads again.
func (c *simClient) onOrdered(request *caller.Call) {
	for _, op := range request.Ops() {
		if c.endOrdering(op) {
			continue
		}
		x := c.reading.open[slices.IndexFunc(c.reading.open, func(x *read) bool { return x.op == op })]
		answer, err := op.Outcome()
		_, differ := errors.AsType[*caller.DifferError](err)
		switch {
		case differ && len(c.w.sc.Mistakes) > 0:
			c.forget(x)
		case err == nil && len(answer) > 0:
			c.w.Sometimes(readOrdered, true)
			c.endRead(x, answer, c.w.oracle.executedAt[request.Digest()])
		case err == nil || !differ && caller.Repeatable(err) || errors.Is(err, errSigner):
			c.w.Sometimes(readRepeated, true)
			c.attempt(x)
			c.w.after(0, c.readTurn)
		default:
			c.w.fail("Q3", fmt.Sprintf("an ordered query of client %d has no answer: %v", c.id, err))
		}
	}
}

// endRead checks the answer to a read. orderedAt is the block of its request, or 0. Now and then further reads follow,
// which must not return an older state.
func (c *simClient) endRead(x *read, answer []byte, orderedAt message.Seq) {
	c.forget(x)
	c.w.hashEvent(8, uint64(c.id), uint64(c.seen()), uint64(answer[len(answer)-1]))
	if c.w.watched() {
		c.w.emit(Event{Kind: EventRead, Replica: c.id, Point: message.Point{Seq: c.seen()}, Note: x.describe(answer)})
	}
	c.w.oracle.checkRead(c, x, answer, orderedAt)
	if chance(c.reading.src, "more", 25) {
		c.w.provokeReads()
	}
}

func (c *simClient) forget(x *read) {
	c.reading.open = slices.DeleteFunc(c.reading.open, func(y *read) bool { return y == x })
}

func (x *read) describe(answer []byte) string {
	kind := "linearizable"
	switch {
	case x.how.Certification != nil:
		kind = "certified"
	case x.how.Stale:
		kind = "stale"
	case x.op != nil:
		kind = "ordered"
	}
	return fmt.Sprintf("%s read of %x with the answer %x", kind, x.how.Query, tail(answer[1:]))
}
