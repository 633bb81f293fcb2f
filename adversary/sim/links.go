package sim

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// links delivers messages and injects the network faults of the scenario. Link endpoints are numbered with the
// processes first, followed by the clients.
type links struct {
	w        *World
	ends     int
	list     []link // by from*ends + to
	cuts     []cut
	pipes    []pipe
	rules    []rule
	next     uint64 // number of the last message
	canBreak bool   // connections can break, because rules corrupt frames

	measured message.Message // the last message whose size was needed, and that size
	bytes    uint64
	buf      []byte
}

// link is one direction between two endpoints.
type link struct {
	src    Source
	last   clock.Instant // arrival time of the newest message, if messages stay in order
	piped  clock.Instant // arrival time of the last answer to a pull that passes a pipe
	broken int           // number of times that the connection broke, losing the messages in flight
}

// delivery is the fate of one message: why it is lost or how long it takes, the delays of a duplicate and a replayed
// copy if there are any, and the 1-based index of a flipped bit.
type delivery struct {
	lost                     string
	delay, duplicate, replay clock.Duration
	flippedBit               uint64
	piped                    bool
}

func newLinks(w *World, src Source) links {
	l := links{w: w, ends: w.sc.Replicas + len(w.sc.Twins) + w.sc.Clients}
	for i := 0; i < l.ends*l.ends; i++ {
		l.list = append(l.list, link{src: split(src, 0, uint64(i))})
	}
	for _, c := range w.sc.Cuts {
		l.cuts = append(l.cuts, newCut(c, l.ends))
	}
	for _, p := range w.sc.Pipes {
		l.pipes = append(l.pipes, newPipe(p, l.ends))
	}
	for _, r := range w.sc.Rules {
		l.rules = append(l.rules, newRule(r, l.ends))
		l.canBreak = l.canBreak || r.Do == Corrupt
	}
	return l
}

func (l *links) at(from, to int) *link { return &l.list[from*l.ends+to] }

// send sends one message. arrive runs for each copy that arrives.
func (l *links) send(from, to int, m message.Message, arrive action) {
	w := l.w
	if l.holds(from, to, m, arrive) {
		return
	}
	l.next++
	id := l.next
	if w.watched() {
		w.emit(Event{Kind: EventSend, Replica: from, Peer: to, ID: id, Msg: m, Note: w.forgery(from)})
		told := arrive
		arrive = action{run: func() {
			w.emit(Event{Kind: EventDeliver, Replica: to, Peer: from, ID: id, Msg: m})
			told.do()
		}}
	}
	f := l.draw(from, to, m)
	if f.lost != "" {
		l.lose(from, to, id, m, f.lost)
		return
	}
	if f.flippedBit > 0 || f.delay > w.sc.Links.DelayMax+holdMaxHealed {
		w.disturbLink(from, to, f.delay+mayQueueFor(m))
	}
	if f.replay > 0 {
		l.replay(to, f.replay, arrive)
	}
	if f.flippedBit > 0 {
		arrive = action{run: func() { l.flipBit(from, to, id, m, f.flippedBit-1) }}
	}
	if l.canBreak {
		arrive = l.unlessBroken(from, to, id, m, arrive)
	}
	if f.piped && m.Kind() == message.KindBlocks {
		l.at(from, to).piped = w.now.Add(f.delay)
	}
	w.later(f.delay, arrive)
	if f.duplicate > 0 {
		w.later(f.duplicate, arrive)
	}
}

// holds reports whether the sender is paused, and then sends the message when the pause ends. A process answers some
// messages of clients outside its event loop. A Byzantine behaviour is the adversary's, and no pause stops it.
func (l *links) holds(from, to int, m message.Message, arrive action) bool {
	if from >= len(l.w.hosts) {
		return false
	}
	h := l.w.hosts[from]
	if h.liar != nil || !l.w.now.Before(h.pausedTo) {
		return false
	}
	h.whenRunning(func() { l.send(from, to, m, arrive) })
	return true
}

func (l *links) lose(from, to int, id uint64, m message.Message, why string) {
	l.w.Sometimes(why, true)
	l.w.markPart(partLost, to, m)
	l.w.disturbLink(from, to, 0)
	if l.w.watched() {
		l.w.emit(Event{Kind: EventLost, Replica: from, Peer: to, ID: id, Msg: m, Note: why})
	}
}

// draw draws what happens to a message.
func (l *links) draw(from, to int, m message.Message) (f delivery) {
	w, k := l.w, l.at(from, to)
	wait, down := l.cut(from, to)
	if down {
		return delivery{lost: lostCut}
	}
	f.delay = wait + l.delay(k.src)
	d := &w.sc.Links
	if !w.healed() {
		if chance(k.src, "loss", d.LossPercent) {
			return delivery{lost: lostLoss}
		}
		if chance(k.src, "duplicate", d.DuplicatePercent) {
			f.duplicate = l.delay(k.src)
		}
	}
	for i := range l.rules {
		if r := &l.rules[i]; r.applies(w, k.src, from, to, m.Kind()) {
			r.do(&f, k.src)
		}
	}
	hold, drop := w.brain.onMessage(from, to, m)
	switch {
	case f.lost != "":
		return f
	case drop:
		return delivery{lost: lostAdversary}
	}
	f.delay += hold
	l.throughPipes(&f, from, to, m)
	if w.sc.Links.InOrder && f.lost == "" {
		k.last = w.now.Add(max(f.delay, k.last.Sub(w.now)))
		f.delay = k.last.Sub(w.now)
	}
	return f
}

// rule is a Rule with sets that are fast to query.
type rule struct {
	Rule
	from, to members
	kinds    [message.KindCount]bool
	matched  int // messages that met all conditions other than Nth and Percent
}

// members is a set of link endpoints.
type members []bool

// newMembers converts a list to a set. An empty list means all endpoints.
func newMembers(list []int, ends int) members {
	m := make(members, ends)
	for i := range m {
		m[i] = len(list) == 0 || slices.Contains(list, i)
	}
	return m
}

func newRule(r Rule, ends int) rule {
	x := rule{Rule: r, from: newMembers(r.From, ends), to: newMembers(r.To, ends)}
	for k := range x.kinds {
		x.kinds[k] = len(r.Kinds) == 0
	}
	for _, name := range r.Kinds {
		x.kinds[kindOf(name)] = true
	}
	return x
}

func (r *rule) applies(w *World, src Source, from, to int, k message.Kind) bool {
	t := w.elapsed()
	switch {
	case !r.kinds[k] || !r.from[from] || !r.to[to]:
		return false
	case w.healed() && !r.Always || t < r.Begin || r.End > 0 && t >= r.End:
		return false
	}
	r.matched++
	return (r.Nth == 0 || r.matched == r.Nth) && (r.Percent == 0 || chance(src, "rule", r.Percent))
}

// do applies the rule to a message.
func (r *rule) do(f *delivery, src Source) {
	switch r.Do {
	case Drop:
		f.lost = lostRule
	case Delay:
		f.delay += r.By
	case Duplicate:
		f.duplicate = f.delay + r.By
	case Replay:
		f.replay = f.delay + 1 + clock.Duration(src.Draw("replay", uint64(r.By)+1))
	case Corrupt:
		f.flippedBit = 1 + src.Draw("bit", 1<<32)
	}
}
