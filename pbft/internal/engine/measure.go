package engine

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// meter turns what the loop sees into measurements. Only the loop uses it.
type meter struct {
	*measure.Replica

	sample  sample
	turn    turn
	history waitHistory
	epoch   message.Epoch
	view    message.View // the ends of all earlier views of epoch have been counted
}

// turn is the time in which one member is the primary of this replica's target view.
type turn struct {
	*measure.Primary

	epoch          message.Epoch
	view           message.View
	began, counted clock.Instant

	follows message.View // the view that the replica was in before this turn
	entered message.View // the view that it is in
	stall   executorStall
}

// sample is the one request whose way into a block is being timed.
type sample struct {
	waiting bool
	since   clock.Instant
	client  message.PublicKey
	session message.SessionID
	number  uint64
}

const (
	sampleEvery = 10 * clock.Millisecond
	// sampleMax ends the wait for a request that may never be proposed, such as a rejected or repeated one.
	sampleMax = 10 * clock.Second
)

// onRequests takes a new sample if one is due.
func (m *meter) onRequests(now clock.Instant, list []message.Request) {
	if age := now.Sub(m.sample.since); len(list) > 0 && (age >= sampleMax || age >= sampleEvery && !m.sample.waiting) {
		m.sample = sample{waiting: true, since: now, client: list[0].Client, session: list[0].Session, number: list[0].Number}
	}
}

// onOutput times the blocks of an output, and counts its rejections and evidence.
func (m *meter) onOutput(now clock.Instant, out *core.Output) {
	for i := range out.Persist {
		if b := out.Persist[i].Block; b != nil {
			m.Blocks.Start(b.Header.Seq, now)
			m.findSample(now, b.Payload.Requests)
		}
	}
	for i := range out.Execute {
		d := &out.Execute[i]
		if took, ok := m.Blocks.Elapsed(d.Point.Seq, now); ok {
			m.Agree.Observe(took, len(d.Block.Payload.Requests))
		}
		m.Blocks.Start(d.Point.Seq, now)
	}
	if len(out.Busy) > 0 {
		m.Rejections[measure.RejectedBusy].Add(uint64(len(out.Busy)))
	}
	m.onEvidence(out.Evidence)
}

func (m *meter) findSample(now clock.Instant, block []message.Request) {
	s := &m.sample
	for i := 0; s.waiting && i < len(block); i++ {
		if r := &block[i]; r.Number == s.number && r.Session == s.session && r.Client == s.client {
			m.Propose.Observe(now.Sub(s.since), 1)
			s.waiting = false
		}
	}
}

func (m *meter) onEvidence(list []*message.Evidence) {
	for _, e := range list {
		var known []measure.Offence
		if p := m.Evidence.Load(); p != nil {
			known = *p
		}
		if o := (measure.Offence{Culprit: e.Culprit, Kind: e.Kind}); !slices.Contains(known, o) {
			m.Evidence.Store(new(append(slices.Clip(known), o)))
		}
	}
}

// onStart takes the first status of a process. Views that an earlier process has left do not count, but a primary that
// resigns because it has restarted has already left one itself.
func (m *meter) onStart(s *Status) {
	m.epoch, m.view = s.Core.Epoch, s.Core.Target
	if i := slices.IndexFunc(s.Left, hasCause); i >= 0 {
		m.view = s.Left[i].View
	}
}

// hasCause reports whether this process has left the view itself. Otherwise l.View means nothing.
func hasCause(l core.Left) bool { return l.Cause != core.CauseUnseen && l.Cause != core.CauseResumed }

// onStatus counts the views that have ended since the last call, by cause. Views that the replica has skipped because
// the others were ahead count as one.
func (m *meter) onStatus(s *Status) {
	if s.Core.Pending == 0 && s.Core.Tip.Seq == s.Core.Applied {
		m.sample.waiting = false // it was not admitted
	}
	if s.Core.Epoch != m.epoch {
		m.epoch, m.view = s.Core.Epoch, 0
	}
	for _, l := range s.Left {
		if l.View >= m.view && hasCause(l) {
			m.ViewChanges[l.Cause].Add(1)
			m.countShortTerm(&l)
			m.view = l.View + 1
		}
	}
	if s.Core.View > m.view {
		m.ViewChanges[core.CauseUnseen].Add(1)
	}
	m.view = max(m.view, s.Core.Target)
}

// countShortTerm counts a view that a complaint has ended, for its primary and for the complainant.
func (m *meter) countShortTerm(l *core.Left) {
	if l.Cause != core.CauseComplaint {
		return
	}
	m.Under(l.Primary).ShortTerms.Add(1)
	if l.Complainant.Member {
		m.Under(l.Complainant.Replica).Complaints.Add(1)
	} else {
		m.ClientComplaints.Add(1)
	}
}

// onTurn adds the time since the last call to the primary's, and records the longest wait under it. The part of a wait
// that precedes its turn does not count.
func (m *meter) onTurn(now clock.Instant, members *message.Members, s *core.Status) {
	t := &m.turn
	if t.Primary != nil {
		t.Led.Add(int64(now.Sub(t.counted)))
		t.LongestWait.Store(max(t.LongestWait.Load(), int64(min(s.Waited, now.Sub(t.began)))))
	}
	t.stall.observe(now, s)
	switch {
	case t.Primary == nil || t.epoch != s.Epoch:
		m.history.turns = nil
		m.Waits.Store(nil)
		m.beginTurn(now, s, s.View)
	case t.view != s.Target:
		m.history.add(members, t)
		m.Waits.Store(m.history.compare(members))
		m.beginTurn(now, s, t.entered)
	}
	t.counted = now
	t.entered = s.View
}

func (m *meter) beginTurn(now clock.Instant, s *core.Status, follows message.View) {
	m.turn = turn{Primary: m.Under(s.Primary), epoch: s.Epoch, view: s.Target, began: now, follows: follows}
	m.turn.LongestWait.Store(0)
	m.turn.stall.observe(now, s)
}

// onDecided counts the operations of decided blocks for the members that have proposed them.
func (m *meter) onDecided(members *message.Members, list []core.Decided) {
	for i := range list {
		b := &list[i].Block
		if b.Header.Epoch != members.Epoch() {
			continue
		}
		count := 0
		for k := range b.Payload.Requests {
			count += b.Payload.Requests[k].Count()
		}
		m.Under(members.Primary(b.Header.View)).Operations.Add(uint64(count))
	}
}

// onPeers publishes what the core knows of the other members.
func (m *meter) onPeers(list []core.PeerReport, decided message.Seq) {
	peers := make([]measure.Peer, len(list))
	for i, p := range list {
		peers[i] = measure.Peer{Replica: p.Replica, Responsive: p.Responsive, RoundTrip: p.RoundTrip, Lag: decided - min(decided, p.Decided)}
		// Decided is also 0 until the peer's first report in this process and epoch.
		peers[i].LagKnown = p.Decided > 0 || p.RoundTrip > 0 && m.epoch == 0
	}
	m.Peers.Store(&peers)
}
