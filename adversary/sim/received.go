package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// received records the newest message of each type and member that one correct replica has received since it last
// started, and the replica's state after its last output. The replica's reactions are checked against this record: why
// it leaves a view (V1, V6), which votes form a quorum (N3, N5), and what it must retransmit (S3). The record uses only
// the core's inputs, never its conclusions.
type received struct {
	epoch             *epochModel    // that of the replica's validator
	state             core.HardState // as of the last output, durable or not
	prepares          []vote         // by member
	commits           []vote
	changes           []message.View // view of each member's last VIEW-CHANGE
	directChanges     []message.View // the same without those that others have passed on
	suspects          []suspicion
	statuses          []message.Status
	highestDecided    []message.Seq  // highest block that each member has ever reported as decided, since a STATUS may be a replay
	forwardedSuspects []message.View // by member: 1 + the view of a forwarded SUSPECT received since the last output
	left              message.View   // target view of a view change for which the replica sent no VIEW-CHANGE (R2)
	withholds         bool           // it started without the blocks of its certificate, and has sent no VIEW-CHANGE since
	mustResign        bool           // the replica led its view when it started, so its next output must leave the view
	startView         message.View   // the view in which it started
	baseView          message.View   // the view that has prepared its base
	newVotes          bool           // votes have arrived since the last output
	newChanges        bool           // VIEW-CHANGEs have arrived since the last output
	newSuspects       bool           // SUSPECTs have arrived since the last output
	primaryVote       vote           // last PREPARE of the view's primary, as of the last output
	pulledPrepare     vote           // highest PREPARE in an answer to a pull
	nextBlock         vote           // last block that arrived while the tip was decided
	repeats           repeats
	requests          pendingRequests
	backoff           backoff
	timers            timers
	term              term
	short             shortTerm
	newViews          newViewChecks
	leaving           leaving
	joining           joining
	handover          handover
	nextLevel         uint32      // the feature level that nextBlock needs
	highestBody       message.Seq // highest block whose payload the replica has ever had, even before a restart
	highestHeader     message.Seq // the same for the headers that came without a payload
}

// vote is a PREPARE or COMMIT.
type vote struct {
	view message.View
	base message.Seq
	at   message.Point
}

// suspicion records a SUSPECT: 1 + the suspected view, and when the message last arrived.
type suspicion struct {
	next message.View // 0 if there is none
	at   clock.Instant
}

func newReceived(e *epochModel, n int) *received {
	return &received{
		epoch: e, prepares: make([]vote, n), commits: make([]vote, n), changes: make([]message.View, n), suspects: make([]suspicion, n),
		directChanges: make([]message.View, n),
		statuses:      make([]message.Status, n), highestDecided: make([]message.Seq, n), forwardedSuspects: make([]message.View, n),
		repeats: repeats{missing: make([]missingTimes, n)}, requests: pendingRequests{received: map[requestKey]bool{}},
		leaving: leaving{notFollowed: make([]clock.Duration, n)},
	}
}

// reset is called when the replica starts and has not received anything yet.
func (x *received) reset(h *host, e *epochModel, r *core.Restored) {
	x.epoch = e
	clear(x.prepares)
	clear(x.commits)
	clear(x.changes)
	clear(x.directChanges)
	clear(x.suspects)
	clear(x.statuses)
	clear(x.highestDecided)
	clear(x.forwardedSuspects)
	x.repeats.reset(h.now(), r)
	x.requests.reset(h.app.seq)
	x.term = newTerm(h, r.State.View)
	x.short = shortTerm{view: r.State.View}
	x.primaryVote, x.pulledPrepare, x.nextBlock = vote{}, vote{}, vote{}
	x.backoff.reset(h.now(), r)
	x.timers = timers{checked: h.now()}
	x.newViews = newViewChecks{reports: make([]message.Rank, len(x.changes))}
	x.handover = newHandover(h, len(x.changes))
	x.leaving.reset(h.now())
	x.state, x.newVotes, x.newChanges, x.newSuspects = r.State, false, false, false
	if r.Change != nil {
		x.changes[h.id], x.newViews.reports[h.id] = r.Change.View, r.Change.Rank
	}
	x.left, x.withholds = 0, h.startsLacking(r)
	x.startView, x.baseView = r.State.View, baseView(r.NewView)
	x.mustResign = h.leads(r.State.View) && x.target(h) == r.State.View && !r.Bootstrap && len(e.Voters)+len(e.Observers) > 1
}

// baseView returns the view that has prepared the base of a NEW-VIEW, which may be nil.
func baseView(m *message.NewView) message.View {
	if m == nil || m.Cert == nil {
		return 0
	}
	return m.Cert.View
}

// target returns the view that the replica asks for, or else its current view.
func (x *received) target(h *host) message.View {
	return max(x.state.View, x.changes[h.id], x.left)
}

// onReceived records a message that the core of a correct replica is about to get.
func (o *oracle) onReceived(h *host, v message.Verified) {
	m, current := v.Message(), v.Epoch() == o.received[h.at].epoch.number // otherwise it was held while the replica switched (G8)
	if !v.FromClient() && o.w.hosts[v.From()].faulty {
		o.recordVotes(m)
	}
	switch m := m.(type) {
	case *message.Status:
		o.received[h.at].joining.onStatus(o, v.From(), m)
	case message.Signed:
		if id, _ := m.Author(); !o.epochs[v.Epoch()].votes(id) {
			o.w.fail("G2", fmt.Sprintf("replica %d accepts a vote of replica %d, which is no voter of epoch %d: %s", h.at, id, v.Epoch(), Describe(m)))
		}
	}
	if h.core.Newcomer() && !v.FromClient() && !core.Greets(m.Kind()) {
		return // it holds too many messages already, and drops this one (R6)
	}
	o.received[h.at].noteBodies(m)
	o.received[h.at].noteComplaint(h, v)
	bound := func(r message.Request) bool { return r.EpochBound() } // other requests outlast their epoch
	if list, ok := m.(*message.Requests); ok && (current || !slices.ContainsFunc(list.List, bound)) {
		from := h.id
		if !v.FromClient() {
			from = v.From()
		}
		o.onRequests(h, list, from)
	} else if current && !v.FromClient() {
		o.onMessage(h, v.From(), m)
	}
}

// onMessage records a member's message of the current epoch.
func (o *oracle) onMessage(h *host, from message.ReplicaID, msg message.Message) {
	x := o.received[h.at]
	switch m := msg.(type) {
	case *message.Prepare:
		x.newVotes = x.addVote(x.prepares, m.Signer, vote{m.View, m.Base, m.Point()}) || x.newVotes
	case *message.Commit:
		x.newVotes = x.addVote(x.commits, m.Signer, vote{m.View, 0, m.Point()}) || x.newVotes
	case *message.Suspect:
		if s := &x.suspects[m.Signer]; m.View+1 >= s.next {
			*s = suspicion{next: m.View + 1}
		}
		x.newSuspects = true
	case *message.ViewChange:
		x.onViewChange(m)
		x.directChanges[m.Signer] = max(x.directChanges[m.Signer], m.View)
	case *message.Leave:
		for i := range m.Changes {
			x.onViewChange(&m.Changes[i])
		}
		for i := range m.Suspects {
			s := &m.Suspects[i]
			x.forwardedSuspects[s.Signer] = max(x.forwardedSuspects[s.Signer], s.View+1)
		}
		x.newSuspects = true
	case *message.Blocks:
		if !o.w.hosts[from].faulty {
			o.w.liveness.lags[h.at].step = pulls{}
		}
		if q := m.Prepare; q != nil && (q.View > x.pulledPrepare.view || q.View == x.pulledPrepare.view && q.Seq > x.pulledPrepare.at.Seq) {
			x.pulledPrepare = vote{q.View, q.Base, q.Point()}
		}
	case *message.Body:
		if from == x.epoch.primary(m.Header.View) { // a replica drops the headers of others (N1)
			x.onBody(o, h, m)
		}
	case *message.FetchView:
		if m.Epoch == x.epoch.number {
			x.newViews.onFetchView(o, int(from), m)
		}
	case *message.Status:
		if m.Epoch == x.state.Epoch {
			x.statuses[from] = *m
			h.roundTrips.onPong(h.now(), from, m.Echo)
			x.highestDecided[from] = max(x.highestDecided[from], m.Decided)
			x.handover.contacts[from].onStatus(h.now(), m)
		}
	}
}

// addVote records a vote if it is newer than the last one of its signer, and reports whether it is.
func (x *received) addVote(votes []vote, id message.ReplicaID, v vote) bool {
	old := &votes[id]
	if v.view < old.view || v.view == old.view && v.at.Seq <= old.at.Seq && old.at != (message.Point{}) {
		return false
	}
	*old = v
	return true
}

// onBody records a block of the view that arrives while the tip is already decided: see checkAccept.
func (x *received) onBody(o *oracle, h *host, m *message.Body) {
	s, b := &x.state, &m.Header
	fits := b.View == s.View && b.Seq <= s.Low.Seq+2*message.Seq(o.w.sc.Interval) && m.Payload != nil
	if fits && s.Tip.Seq < h.core.Marks().Decided {
		x.nextBlock = vote{b.View, b.Seq - 1, message.Point{Seq: b.Seq, Chain: m.Parent.Extend(b.Digest())}}
		x.nextLevel = 0
		for i := range m.Payload.Requests {
			x.nextLevel = max(x.nextLevel, m.Payload.Requests[i].MinLevel())
		}
	}
}

// onSent records a vote that the replica sends.
func (x *received) onSent(h *host, m message.Message) {
	switch m := m.(type) {
	case *message.Prepare:
		x.newVotes = x.addVote(x.prepares, h.id, vote{m.View, m.Base, m.Point()}) || x.newVotes
	case *message.Commit:
		x.newVotes = x.addVote(x.commits, h.id, vote{m.View, 0, m.Point()}) || x.newVotes
	}
}

// onViewChange records a VIEW-CHANGE.
func (x *received) onViewChange(m *message.ViewChange) {
	if m.View > x.changes[m.Signer] {
		x.changes[m.Signer], x.newViews.reports[m.Signer], x.newChanges = m.View, m.Rank, true
	}
}

// recordOutput records what an output signs and writes, and checks the reason for leaving a view.
func (x *received) recordOutput(o *oracle, h *host, out *core.Output, fail func(string)) {
	for _, m := range out.Sign {
		if s, ok := m.(*message.Suspect); ok {
			x.suspects[h.id] = suspicion{next: s.View + 1}
			x.newSuspects = true
		}
	}
	for i := range out.Persist {
		switch r := &out.Persist[i]; r.Kind {
		case core.RecordChange:
			m := r.Message.(*message.ViewChange)
			w := m.View
			if w != x.left {
				fail(x.checkLeave(h, w, out))
				o.onViewLeft(h, x.target(h), w)
			}
			x.changes[h.id], x.newViews.reports[h.id], x.withholds = w, m.Rank, false
			fail(x.checkTimeout(h))
		case core.RecordBlock:
			o.noteLogged(r.Block.Payload)
			o.w.liveness.proposed = max(o.w.liveness.proposed, r.Block.Header.Seq)
			x.highestBody = max(x.highestBody, r.Block.Header.Seq)
		case core.RecordNewView:
			x.baseView = baseView(r.Message.(*message.NewView))
		case core.RecordState:
			x.newVotes = x.newVotes || r.State.Tip != x.state.Tip
			if r.State.View > x.state.View && h.leads(x.state.View) {
				x.requests.onSucceeded()
			}
			x.state = *r.State
		}
	}
	x.noteKeptUp(h, out)
	if x.withholds {
		fail(x.recordWithheld(o, h, out))
	}
	for _, m := range out.Sign {
		switch m := m.(type) {
		case *message.Suspect:
			fail(x.checkSuspectEntry(m))
		case *message.NewView:
			fail(x.checkDeclined(h, m))
			fail(x.checkBaseAvailable(h, m))
		}
	}
	fail(x.checkSkip(h, out))
}

// endTurn sets the arrival time of this turn's SUSPECTs to the time of the turn, as the core does.
func (x *received) endTurn(h *host) {
	x.primaryVote = x.prepares[x.epoch.primary(x.state.View)]
	if !x.newSuspects {
		return
	}
	x.newSuspects = false
	clear(x.forwardedSuspects)
	for i := range x.suspects {
		if s := &x.suspects[i]; s.at.IsZero() && s.next > 0 {
			s.at = h.now()
		}
	}
}
