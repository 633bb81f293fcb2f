package sim

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// This file makes the windows of request numbers wrap, and models which numbers are new (spec X1, X15). A real window is a
// ring, in which a forgotten bit makes a new number look used, and a cleared one has a request executed twice.

// Rare states of the windows.
const (
	windowSkipped = "request number a whole window ahead"
	windowWrapped = "window of request numbers wrapped"
)

// withWrapping draws small windows and a small reply cache, and a client that crosses the window in large steps.
func (g *gen) withWrapping() {
	s := &g.s
	s.SessionWindow = session.WindowMin << g.draw("session-window", 2)
	switch kind := g.draw("client-window", 10); {
	case kind < 6:
		s.ClientWindow = 1 + int(g.draw("numbers", 4))
		s.Ahead = max(s.Ahead, s.ClientWindow)
	case kind == 6 && s.Clients <= 2 && s.Load == 0 && s.Keep == 0 && s.Pool == 0 && !s.Costly: // the clients' windows are too large
		s.SessionWindow = session.WindowMin
		s.Ahead = session.WindowMin + 1 + int(g.draw("beyond", 8))
		s.OpsBlock = session.WindowMin / 4
	}
	if s.ReplyBytes == 0 && chance(g.src, "small-cache", 40) {
		s.ReplyBytes = 256 << g.draw("reply-bytes", 3)
	}
	if s.Sessions == 0 && chance(g.src, "numbers", 60) {
		f := Flood{Kind: FloodNumbers, Keys: 1, Replica: g.replica(), Every: s.Links.DelayMax + s.SyncMax + clock.Millisecond}
		f.To = 24 * f.Every
		s.Floods = append(s.Floods, f)
	}
}

func (s *Scenario) sessionWindow() uint64 {
	return uint64(cmp.Or(s.SessionWindow, session.DefaultWindow))
}

// skipping returns the next request of a client that takes its numbers from the edges of its window, and moves that window in
// large steps. Sometimes it repeats a request, names the session of another client, or opens a session again.
func (f *flood) skipping(s *liveSession) message.Request {
	window, others := f.w.sc.sessionWindow(), f.w.oracle.sessions.list
	step := func() uint64 {
		return oneOf(f.src, "step", 0, 1, window-1, window, window+1, f.src.Draw("any", window), f.src.Draw("far", 4*window))
	}
	r := message.Request{Client: s.client, Session: s.id, Awaited: s.awaited + step(), Op: []byte("skip")}
	switch kind := f.src.Draw("kind", 32); {
	case kind < 6 && len(f.earlier) > 0:
		return oneOf(f.src, "earlier", f.earlier...)
	case kind < 8:
		r.Session = oneOf(f.src, "session", others...).id
	case kind < 10:
		return message.Request{Type: message.RequestOpen, Client: s.client, Number: max(s.nonce+f.src.Draw("nonce", 3), 2) - 1}
	case kind == 10:
		r.Awaited = math.MaxUint64 - step()
	case kind < 16:
		r.Awaited = s.awaited
	}
	r.Number = max(r.Awaited+min(step(), math.MaxUint64-r.Awaited), 1)
	f.earlier = append(f.earlier, r)
	return r
}

// numbers is the model of one session's window.
type numbers struct {
	awaited uint64
	used    map[uint64]usedNumber // from awaited on
}

// usedNumber is the first request with a number.
type usedNumber struct {
	seq       message.Seq
	kind      message.RequestType
	postponed bool
	executed  uint8 // of its operations, if the others were postponed
}

func (n *numbers) done(number uint64) bool {
	_, used := n.used[number]
	return used || number < n.awaited
}

// verdict returns what the table must decide about an operation or a query in the open session s.
func (o *oracle) verdict(s *liveSession, r *message.Request) session.Verdict {
	switch {
	case r.Number == 0 || r.Awaited > r.Number || r.Number-max(r.Awaited, 1) >= o.w.sc.sessionWindow():
		return session.Refused
	case s.done(r.Number):
		return session.Duplicate
	case r.Type == message.RequestQuery:
		return session.Query
	}
	return session.Execute
}

// onNumber compares the outcome of a request in the open session k with the model.
func (o *oracle) onNumber(h *host, k int, r *message.Request, got *session.Outcome) {
	s, window := o.sessions.list[k], o.w.sc.sessionWindow()
	want := o.verdict(&s, r)
	if got.Verdict != want {
		o.w.fail("I3", fmt.Sprintf("replica %d gives request %d of session %v the verdict %v instead of %v (X1)", h.at, r.Number, r.Session, got.Verdict, want))
	}
	if want != session.Execute && want != session.Query {
		return
	}
	o.w.Sometimes(windowSkipped, r.Awaited > s.awaited && r.Awaited-s.awaited >= window)
	o.w.Sometimes(windowWrapped, r.Number > window)
	s.awaited = max(s.awaited, r.Awaited)
	maps.DeleteFunc(s.used, func(n uint64, _ usedNumber) bool { return n < s.awaited })
	s.used[r.Number] = usedNumber{o.sessions.seq, r.Type, got.Postponed, got.Executed}
	s.changed = true
	o.use(s, k)
}

// checkNumbers asks the table about the numbers of each session that the last block has changed. A replica answers a number
// that it takes for used without ordering it, so blocks alone would not show that mistake.
func (o *oracle) checkNumbers(h *host) {
	table := h.app.Table()
	for i := range o.sessions.list {
		s := &o.sessions.list[i]
		if !s.changed {
			continue
		}
		s.changed = false
		for step := range min(o.w.sc.sessionWindow(), 2*session.WindowMin) + 2 {
			if n := s.awaited - 1 + step; table.Executed(s.id, n) != s.done(n) {
				o.w.fail("I3", fmt.Sprintf("after block %d, replica %d is wrong about whether number %d of session %v is new (X1)", h.app.seq, h.at, n, s.id))
			}
		}
		for _, n := range slices.Sorted(maps.Keys(s.used)) {
			got := table.Judge(&message.Request{Client: s.client, Session: s.id, Number: n, Awaited: n})
			if !o.remembers(s.used[n], &got) {
				o.w.fail("I3", fmt.Sprintf("after block %d, replica %d does not have the outcome of request %d of session %v (X1, X15)", h.app.seq, h.at, n, s.id))
			}
		}
	}
}

// remembers reports whether the table's answer to a repeated request is that of the first one. Only a full cache loses results.
func (o *oracle) remembers(first usedNumber, got *session.Outcome) bool {
	hasResults := first.kind != message.RequestQuery && (!first.postponed || first.executed > 0)
	switch {
	case got.Verdict != session.Duplicate || got.Postponed != first.postponed || got.Executed != first.executed:
		return false
	case got.Cached:
		return hasResults && got.Reply.Seq == first.seq && got.Reply.Type == first.kind
	}
	return !hasResults || o.w.sc.ReplyBytes > 0 || !o.w.runsChainApp()
}
