package liar

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Stalling lists the behaviours whose goal is that one task never finishes, or that they lead for more than their share
// of the time. Those that act as the primary draw their tactics anew for every view (spec T1, T8, F3, G5, X13).
var Stalling = []Behaviour{
	{"keep-seat", "as primary, tries to keep the members from changing, with any blocks and invented clients; breaks views that such blocks prolong", "A81", stall(keepSeat)},
	{"censor-one", "as primary, tries to keep one request from being ordered, with any blocks and invented clients; breaks views that such blocks prolong", "A81", stall(censorOne)},
	{"hold-level", "tries to keep a feature level from beginning without it, with any blocks and invented clients; breaks confirmations that fast blocks let lapse", "A81", stall(holdLevel)},
	{"lock-out", "tries to keep clients from getting sessions, by filling a small table with invented ones; breaks tables in which members have no share of their own", "spec X13", newLockOut},
	{"overstay", "as primary, orders everything promptly and never hands over; breaks backups that leave the end of a term to the primary", "A94", newOverstay},
	{"stretch-term", "as primary, orders in rare blocks, answers pings late and never hands over; breaks terms that pause between blocks", "A94", newStretchTerm},
	{"cut-terms", "claims to be mute, suspects every primary and gives requests to one replica alone; breaks primaries that resign early for a backup", "A94", newCutTerms},
	{"regain-turn", "gives the others evidence against itself, claims to be mute and suspects every primary; breaks rotations in which a convicted member can make other views fail", "A95", newRegainTurn},
	{"complain", "complains about every other primary, with an overdue request of its own; breaks terms that a complaint ends at once", "spec T13", newComplain},
}

// goal returns the function that says which requests a primary leaves out of its view.
type goal func(*Env) func(*message.Request) bool

// keepSeat leaves out changes of members, or else orders them and relies on its pace to delay the end of the epoch.
func keepSeat(e *Env) func(*message.Request) bool {
	omit := e.Draw("omit", 3) > 0
	return func(r *message.Request) bool { return omit && r.EpochBound() }
}

// censorOne leaves out one of the first requests of clients.
func censorOne(e *Env) func(*message.Request) bool {
	var victim *message.Request
	skip := e.Draw("victim", 8)
	return func(r *message.Request) bool {
		if victim == nil && e.Members().IndexOfKey(r.Client) < 0 {
			if skip == 0 {
				victim = r
			}
			skip--
		}
		return victim != nil && sameRequest(r, victim)
	}
}

func holdLevel(*Env) func(*message.Request) bool {
	return func(r *message.Request) bool { return r.Type == message.RequestLevel }
}

func sameRequest(a, b *message.Request) bool {
	return a.Client == b.Client && a.Session == b.Session && a.Number == b.Number
}

// tactics are the means by which a primary pursues its goal. None leaves evidence.
type tactics struct {
	pause    clock.Duration // between two proposals
	copies   int            // of an invented client's opening in each block
	fresh    bool           // each block has a new opening; otherwise all repeat the first
	backlog  int            // openings of invented clients that it keeps pending at the backups, and orders one per block
	undercut bool           // it confirms a level that the others do not need it for, and for as short as they accept
	feign    bool           // its statuses claim that it has no stable checkpoint, so that its window seems full
	overdue  bool           // it orders whatever is reported as overdue, and otherwise only the oldest of the backlog
	spend    bool           // invented clients use up the budget of each block
	bulk     bool           // its first blocks have thousands of operations
}

func drawTactics(e *Env) tactics {
	t := tactics{pause: clock.Millisecond, copies: 1 << e.Draw("copies", 4), fresh: e.Draw("fresh", 3) > 0, overdue: e.Draw("overdue", 2) == 1}
	t.feign, t.undercut = e.Draw("feign", 2) == 1, e.Draw("undercut", 2) == 1
	if e.Draw("slow", 3) > 0 {
		t.pause += clock.Duration(e.Draw("pause", 200)) * clock.Millisecond
	}
	if e.Draw("crowd", 2) == 1 {
		t.backlog = 1 + int(e.Draw("backlog", 48))
	}
	return t
}

// inventedMost bounds the invented clients, because a full session table is the goal of newLockOut.
const inventedMost = 1024

// staller takes over from its core whenever that is the primary, and builds the blocks of the view itself.
type staller struct {
	*Env

	goal     goal
	tactics  func(*Env) tactics
	openings uint64
	term     *term // nil until it has led a view
}

// term is the state of a view that a staller leads.
type term struct {
	tactics

	epoch    message.Epoch
	view     message.View
	omits    func(*message.Request) bool
	level    uint32 // that the others want to begin without it, or 0
	base     message.Seq
	tip      message.Point
	blocks   []message.Body                    // those above base
	executed map[message.ReplicaID]message.Seq // the newest checkpoint of each member
	queue    []message.Request                 // for the next block
	pending  []message.Request                 // the backlog, oldest first
	opening  message.Request                   // in the last block
}

func stall(g goal) func(*Env) Sender {
	return func(e *Env) Sender { return newStaller(e, g, drawTactics) }
}

func newStaller(e *Env, g goal, draw func(*Env) tactics) Sender {
	s := &staller{Env: e, goal: g, tactics: draw}
	e.OnReceive(s.receive)
	return s.send
}

// send withholds the core's statements about levels and, while it leads, all that concerns blocks and views.
func (s *staller) send(to message.ReplicaID, m message.Message) {
	switch m := m.(type) {
	case *message.Requests:
		if _, statement := m.List[0].Statement(); statement || s.Leads() {
			return
		}
	case *message.Status:
		if m.Entered == 0 {
			s.begin(m.Epoch, 0, nil)
		}
		if s.leading() && s.term.feign {
			claim := *m
			claim.Stable = 0
			s.Send(to, &claim)
			return
		}
	case *message.NewView:
		s.begin(m.Epoch, m.View, m.Cert)
	case *message.PrePrepare, *message.Body, *message.Prepare, *message.Commit, *message.Blocks, *message.Suspect, *message.ViewChange, *message.Leave:
		if s.Leads() {
			return
		}
	}
	s.Send(to, m)
}

// leading reports whether the core is still in the view of the current term.
func (s *staller) leading() bool {
	return s.term != nil && s.term.epoch == s.Members().Epoch() && s.term.view == s.core.Entered
}

// begin starts a term if the core has just become the primary.
func (s *staller) begin(epoch message.Epoch, view message.View, base *message.PrepareCert) {
	if epoch != s.Members().Epoch() || view != s.core.Entered || !s.Leads() || s.leading() {
		return
	}
	t := &term{tactics: s.tactics(s.Env), epoch: epoch, view: view, omits: s.goal(s.Env), tip: s.Root(), executed: map[message.ReplicaID]message.Seq{}}
	if base != nil {
		t.tip = base.Point()
	}
	s.term, t.base, t.opening = t, t.tip.Seq, s.invent()
	var tick func()
	tick = func() {
		if s.term == t && s.leading() {
			s.propose()
			s.After(t.pause, tick)
		}
	}
	s.After(0, tick)
}

func (s *staller) receive(from message.ReplicaID, m message.Message) bool {
	if !s.leading() {
		return false
	}
	t := s.term
	switch m := m.(type) {
	case *message.Checkpoint:
		t.executed[from] = max(t.executed[from], m.Seq)
	case *message.Status:
		t.executed[from] = max(t.executed[from], m.Stable)
		if has := max(m.Tip, m.Decided, t.base); m.Epoch == t.epoch && m.Entered == t.view && has < t.tip.Seq {
			for _, b := range t.blocks[has-t.base:] {
				s.proposeTo(from, t.base, b)
			}
		}
	case *message.Requests:
		for i := range m.List {
			s.take(&m.List[i], m.Overdue && i == 0)
		}
		return true
	}
	return false
}

// take queues a request, unless the goal or the tactics leave it out.
func (s *staller) take(r *message.Request, overdue bool) {
	t := s.term
	same := func(q message.Request) bool { return sameRequest(r, &q) }
	said, statement := r.Statement()
	switch {
	case statement && said.Kind == message.StatementConfirms && said.Alone:
		t.level = said.Level
	case statement, slices.ContainsFunc(t.queue, same):
	case r.Type == message.RequestChange && r.Number != uint64(t.epoch)+1, r.Lapsed(t.tip.Seq + 1):
	case slices.ContainsFunc(t.pending, same):
		if overdue && t.overdue {
			t.queue, t.pending = append(t.queue, *r), slices.DeleteFunc(t.pending, same)
		}
	case !t.omits(r) && s.valid(r):
		t.queue = append(t.queue, *r)
	}
}

// valid reports whether a block may contain the request. Any other would be evidence.
func (s *staller) valid(r *message.Request) bool {
	_, err := s.Door.Verify(s.Self, &message.Requests{List: []message.Request{*r}})
	return err == nil
}

// invent returns a new opening of an invented client.
func (s *staller) invent() message.Request {
	s.openings++
	return s.inventedOpening(int((s.openings-1)%inventedMost), s.openings)
}

// inventedOpening returns an opening of an invented client, or of the replica itself if it cannot invent any.
func (e *Env) inventedOpening(client int, nonce uint64) message.Request {
	return e.inventedRequest(client, message.Request{Type: message.RequestOpen, Number: nonce})
}

// inventedRequest is like inventedOpening for any request.
func (e *Env) inventedRequest(client int, r message.Request) message.Request {
	key := e.Key
	if e.Invent != nil {
		key = e.Invent(client)
	}
	r.Client = key.Public()
	if err := e.Door.SignRequest(key, &r); err != nil {
		panic(err)
	}
	return r
}

// windowOpen reports whether the next block surely lies in the window of all correct voters.
func (s *staller) windowOpen() bool {
	t := s.term
	return !slices.ContainsFunc(s.Brain.correct(), func(id message.ReplicaID) bool {
		return s.Members().Votes(id) && t.tip.Seq >= max(t.executed[id], s.Root().Seq)+max(s.Interval, 1)
	})
}

// propose tops up the backlog, and sends the next block if the window allows it.
func (s *staller) propose() {
	t := s.term
	if !s.windowOpen() {
		return
	}
	if t.undercut && t.level > 0 {
		short := message.Statement{Kind: message.StatementConfirms, Level: t.level, Alone: true, Number: uint64(t.tip.Seq + 17*max(s.Interval, 1))}
		s.Broadcast(&message.Requests{List: []message.Request{s.signedRequest(short.Request(s.Key.Public()))}})
	}
	if held := len(t.pending); held < t.backlog {
		for len(t.pending) < t.backlog {
			t.pending = append(t.pending, s.invent())
		}
		s.Broadcast(&message.Requests{List: slices.Clone(t.pending[held:])})
	}
	switch {
	case len(t.pending) > 1:
		t.opening, t.pending = t.pending[0], t.pending[1:]
	case t.fresh:
		t.opening = s.invent()
	}
	p := message.Payload{Requests: slices.Repeat([]message.Request{t.opening}, t.copies)}
	if t.spend {
		p.Requests = s.spendings()
	}
	if t.bulk && len(t.blocks) < bulkBlocks {
		p.Requests = s.bulk()
	}
	for size := 0; len(t.queue) > 0 && size < s.Door.Limits().PayloadBytes/2; t.queue = t.queue[1:] {
		p.Requests, size = append(p.Requests, t.queue[0]), size+t.queue[0].Size()
	}
	if len(p.Requests) == 0 {
		return
	}
	b := message.Body{Parent: t.tip.Chain, Raw: message.AppendBatch(nil, p.Requests)}
	b.Header = message.Header{Epoch: t.epoch, View: t.view, Seq: t.tip.Seq + 1, PayloadKind: p.Kind()}
	b.Header.SetPayload(b.Raw)
	t.tip, t.blocks = message.Point{Seq: b.Header.Seq, Chain: b.Parent.Extend(b.Header.Digest())}, append(t.blocks, b)
	s.each(func(to message.ReplicaID) { s.proposeTo(to, t.base, b) })
}
