package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/lab/events"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has replicas read for themselves. As in a real replica, a reads.Barrier decides when they may (spec Q9).

// Rare states of runs with Scenario.MemberReads.
const (
	memberRead        = "member read by read points"
	memberReadOrdered = "member read by an ordered request"
	observerRead      = "read by a member without a vote"
)

// barrier is what a process has for its own reads. They are abandoned when the process ends.
type barrier struct {
	machine *reads.Barrier // nil if the replica does not read
	alarm   events.Alarm
	open    []*ownRead
	asked   uint64 // the last round in which it has sent a question

	request  requestKey // of the request that is being ordered
	ordering uint64     // the round of that request, or 0
}

// ownRead is the simulator's record of a member's read.
type ownRead struct {
	round   uint64
	passed  bool
	decided message.Seq // the last block that was decided when the read began
	asked   uint64      // answers up to this round may be older than the read

	points  map[voterIn]message.Seq // the lowest that each member has named since then
	request requestKey              // the last that the process has submitted since then
	ordered bool                    // one such request has been executed
}

// withMemberReads has replicas read. In some runs, so many are of the last release that only ordering ends a read.
func (g *gen) withMemberReads() {
	if !g.readsFor("member-reads") {
		return
	}
	g.s.MemberReads = true
	if chance(g.src, "older", 25) {
		g.s.OlderMembers = g.replicas(40)
	}
}

// older reports whether the replica runs a release that has neither FETCH-POINT nor views.
func (h *host) older() bool { return slices.Contains(h.w.sc.OlderMembers, int(h.id)) }

// startBarrier lets a starting process read.
func (h *host) startBarrier() {
	if h.w.sc.MemberReads && !h.older() {
		firstID := uint64(h.at)<<48 | uint64(h.starts)<<32
		h.barrier = barrier{machine: reads.NewBarrier(h.signer.Public(), h.validator.Members(), firstID), asked: firstID}
	}
}

// provokeOwnReads has a replica begin one or two reads. The second often begins while the round of the first is in flight.
func (w *World) provokeOwnReads() {
	if !w.sc.MemberReads {
		return
	}
	h := oneOf(w.readSrc, "reader", w.hosts...)
	for i := range 1 + w.readSrc.Draw("second", 2) {
		after := clock.Duration(i * w.readSrc.Draw("after", uint64(3*w.sc.Links.DelayMax)))
		h.schedule(w.now.Add(after), h.readOwn)
	}
}

// readOwn begins a read. A few callers give up.
func (h *host) readOwn() {
	b, w := &h.barrier, h.w
	if b.machine == nil || len(b.open) >= readsMost {
		return
	}
	x := &ownRead{round: b.machine.Join(), decided: message.Seq(len(w.oracle.chain)), asked: b.asked, points: map[voterIn]message.Seq{}}
	b.open = append(b.open, x)
	if chance(w.readSrc, "leave", 10) {
		h.schedule(w.now.Add(clock.Duration(w.readSrc.Draw("after", uint64(2*w.sc.Links.DelayMax)))), func() {
			if !x.passed {
				b.machine.Leave(x.round)
				b.forget(x)
				h.stepBarrier()
			}
		})
	}
	h.stepBarrier()
}

func (b *barrier) forget(x *ownRead) {
	b.open = slices.DeleteFunc(b.open, func(y *ownRead) bool { return y == x })
}

// onPointMessage handles FETCH-POINT and READ-POINT, and reports whether p has one of them.
func (h *host) onPointMessage(p *packet) bool {
	switch m := p.msg.(type) {
	case *message.FetchPoint:
		if !h.node.Waste().AsksTooOften(p.from) {
			h.whenRunning(func() { h.transmit(p.from, &packet{from: h.id, msg: reads.Point(h.core.ReadPoint()).Answer(m.ID)}) })
		}
	case *message.ReadPoint:
		h.whenRunning(func() {
			h.barrier.note(p.from, m)
			h.updateBarrier(func(b *reads.Barrier) { b.Hear(h.w.hosts[p.from].signer.Public(), m) })
		})
	default:
		return false
	}
	return true
}

// note records a read point for the invariants.
func (b *barrier) note(from message.ReplicaID, m *message.ReadPoint) {
	voter := voterIn{m.Epoch, from}
	for _, x := range b.open {
		lowest, named := x.points[voter]
		if !m.Abstains && m.ID > x.asked && (!named || m.Seq < lowest) {
			x.points[voter] = m.Seq
		}
	}
}

// updateBarrier gives the machine an input, if there is one.
func (h *host) updateBarrier(input func(*reads.Barrier)) {
	if m := h.barrier.machine; m != nil {
		input(m)
		h.schedule(h.w.now, h.stepBarrier) // the caller may be in the middle of a block, or the process may be paused
	}
}

// stepBarrier carries out the machine's output.
func (h *host) stepBarrier() {
	b := &h.barrier
	if b.machine == nil {
		return
	}
	members := h.validator.Members()
	point := reads.Point(h.core.ReadPoint())
	b.note(h.id, point.Answer(b.asked+1))
	b.machine.SetMembers(members)
	out := b.machine.Output(h.now(), reads.Standing{
		Point: point, Executed: h.app.seq, Reached: members.Epoch() <= h.core.ReachedEpoch(), MayOrder: h.node.Level().Current >= message.ReadLevel,
	})
	for _, x := range slices.Clone(b.open) {
		if !x.passed && x.round <= out.Passed {
			h.pass(x)
		}
	}
	for _, key := range out.Ask {
		b.asked = out.Round
		h.transmit(members.At(members.IndexOfKey(key)).ID, &packet{from: h.id, msg: &message.FetchPoint{ID: out.Round}})
	}
	if out.Order {
		h.orderNothing(out.Round)
	}
	b.alarm.Set(out.Next, h.atDeadline, h.stepBarrier)
}

// pass checks why a read may go on, and runs its query. The history alone would show a wrong count only while a whole
// quorum lags.
func (h *host) pass(x *ownRead) {
	x.passed = true
	e := h.w.oracle.epochs[h.epoch()]
	power := e.powerIf(func(r int) bool {
		point, named := x.points[voterIn{e.number, message.ReplicaID(r)}]
		return named && point <= h.app.seq
	})
	if power < e.quorum() && !x.ordered && !h.faulty {
		h.w.fail("Q9", fmt.Sprintf("replica %d reads after block %d, but since that read began, only voters of epoch %d with power %d have named a read point up to that block",
			h.at, h.app.seq, e.number, power))
	}
	h.w.Sometimes(memberRead, power >= e.quorum())
	h.w.Sometimes(memberReadOrdered, power < e.quorum())
	h.w.Sometimes(observerRead, !e.votes(h.id))
	if h.viewer != nil {
		h.viewer.addOwn(x)
	} else {
		h.endOwnRead(x, h.app.seq)
	}
}

// endOwnRead checks the block after which a member has read. That also covers twins and learners, which run correct code.
func (h *host) endOwnRead(x *ownRead, seq message.Seq) {
	h.barrier.forget(x)
	h.w.hashEvent(10, uint64(h.at), uint64(seq))
	if seq < x.decided && h.liar == nil && h.thief == nil && !h.w.sc.Beyond {
		h.w.fail("Q9", fmt.Sprintf("replica %d reads the state after block %d, but block %d was decided before that read began", h.at, seq, x.decided))
	}
	if !h.faulty {
		h.w.oracle.readTop = max(h.w.oracle.readTop, seq)
	}
}

// orderNothing submits an empty request of queries. If the member has no session, it opens one instead, and the Barrier tries
// again. It also does while another request of the member is in flight, which a higher number would make inadmissible.
func (h *host) orderNothing(round uint64) {
	b, w := &h.barrier, h.w
	r := w.memberRequest(h)
	if r.Session.Seq > h.app.seq || w.inFlight(h, &r, true) {
		h.updateBarrier(func(m *reads.Barrier) { m.Ordered(round, false, h.now()) })
		return
	}
	if r.Type != message.RequestOpen {
		r.Type = message.RequestQuery
		r.Op = message.AppendBundle(nil, [][]byte{nil})
	}
	w.submitMemberRequest(h, &r)
	b.request = keyOf(&r)
	b.ordering = round
	for _, x := range b.open {
		x.request = b.request
	}
}

// endOrder ends the request that is being ordered, if there is one.
func (h *host) endOrder(executed bool) {
	b := &h.barrier
	if b.ordering == 0 {
		return
	}
	for _, x := range b.open {
		x.ordered = x.ordered || executed && x.request == b.request
	}
	h.updateBarrier(func(m *reads.Barrier) { m.Ordered(b.ordering, executed, h.now()) })
	b.ordering = 0
}
