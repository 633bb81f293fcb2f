package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file checks the two limits on the bytes of a member's requests: the budget in the pool (T10), and the allowance of
// its link (D6).

// Constants of T10 and D6. The rates are in bytes per second.
const (
	relayRate  = 96 << 10
	relayShare = 8
	relayBurst = 256 << 10

	linkRate  = (256 << 10) * int64(clock.Second/(floor/2)) * 17 / 16 // the cold limit of T9 in each half floor, and a margin
	linkBurst = 2000 << 10                                            // that limit at its largest
	linkSaved = 80 << 20
	copyGain  = 8 // a client's request is charged so many times for each backup, up to copyBytes of it
	copyBytes = 256 << 10
)

// bucket is a leaky bucket of bytes.
type bucket struct {
	bytes  int64
	earned int64 // at the last leak
	at     clock.Instant
}

// leak subtracts a rate, and what has been earned since the last call, down to a limit.
func (b *bucket) leak(now clock.Instant, rate, earned, least int64) {
	forTime := now.Sub(b.at).Microseconds()*rate/1e6 + 1
	b.bytes = max(b.bytes-forTime-(earned-b.earned), least)
	b.earned = earned
	b.at = now
}

// volumes counts the requests that a process has got from each member.
type volumes struct {
	decided  int64 // the bytes of the blocks that it has released for execution
	proposed int64 // of those that it has proposed
	members  []memberVolume
}

type memberVolume struct {
	total   int64  // the bytes that it has forwarded, which bound the used budget at a backup
	offered bucket // the same bound at the primary

	admitted bucket       // lower bound of the used budget
	target   message.Rank // the view in which that was counted
	spareAt  message.Seq  // the last decided block when a request may last have taken spare capacity, plus 1

	link      bucket       // lower bound of the bytes beyond the allowance
	announced message.Rank // its highest NEW-VIEW
}

func newVolumes(h *host) volumes {
	empty := bucket{at: h.now()}
	return volumes{members: slices.Repeat([]memberVolume{{offered: empty, admitted: empty, link: empty}}, h.w.sc.Replicas)}
}

func (h *host) countReleased(b *message.Header) {
	h.volumes.decided += int64(b.PayloadSize)
	if h.leads(b.View) {
		h.volumes.proposed += int64(b.PayloadSize)
	}
}

// withinBudget records a request that a member forwards, and reports whether the pool certainly has the budget for it. Only
// the primary refills a budget.
func (h *host) withinBudget(from message.ReplicaID, r *message.Request) bool {
	x := &h.volumes.members[from]
	x.offered.leak(h.now(), relayRate/2, 0, 0) // the pool rounds down
	within := x.total < relayBurst || x.offered.bytes < relayBurst && h.leads(h.core.Progress().Target)
	x.total += int64(r.Size())
	x.offered.bytes += int64(r.Size())
	h.w.Sometimes(relayBudgetUsed, !within)
	return within
}

// checkRelayed is called after the core has got a message, with the size of its pool before. Beyond the budget, a member
// gets one request into the primary's pool, and the next one only when that has left.
func (h *host) checkRelayed(v message.Verified, pooled int) {
	m, ok := v.Message().(*message.Requests)
	if !ok || h.faulty || v.FromClient() || v.From() == h.id || m.Overdue || len(m.List) != 1 {
		return
	}
	if m.List[0].Client == h.w.hosts[v.From()].signer.Public() {
		return
	}
	if h.core.Lacks(&m.List[0]) {
		charge := min(m.List[0].Size(), copyBytes) * copyGain * (h.core.Members().Len() - 1)
		h.addVolume(v.From(), charge-m.List[0].Size())
	}
	if h.core.Pooled() != pooled+1 {
		return
	}
	x, s := &h.volumes.members[v.From()], h.core.Progress()
	if target := (message.Rank{Epoch: s.Epoch, View: s.Target}); target != x.target {
		x.target = target
		x.admitted.bytes = 0 // a new primary makes up for the time in which it has not refilled
	}
	limit := int64(relayBurst)
	if s.Primary == h.id {
		if pooled == 0 || x.spareAt <= s.Decided.Seq || h.w.sc.Pool > 0 {
			x.spareAt = s.Decided.Seq + 1
			return
		}
		x.admitted.leak(h.now(), relayRate, h.volumes.decided/relayShare, 0)
		unreleased := max(int64(s.Decided.Seq)-int64(h.w.oracle.received[h.at].requests.released), 0)
		limit += unreleased * int64(h.w.validator.Limits().PayloadBytes) / relayShare
	}
	if x.admitted.bytes >= limit {
		h.w.fail("T10", fmt.Sprintf("replica %d admits a request that replica %d forwards, which has used %d bytes of its budget", h.at, v.From(), x.admitted.bytes))
	}
	x.admitted.bytes += int64(m.List[0].Size())
}

// checkVolume is called after a link was charged for a valid message.
func (h *host) checkVolume(from message.ReplicaID, msg message.Message) {
	if m, ok := msg.(*message.NewView); ok && m.Signer == from {
		h.volumes.members[from].announced = message.Rank{Epoch: m.Epoch, View: m.View}
	}
	m, ok := msg.(*message.Requests)
	if !ok || m.Overdue && len(m.List) == 1 { // a report may be free
		return
	}
	bytes := 0
	for i := range m.List {
		bytes += m.List[i].Size()
	}
	h.addVolume(from, bytes)
}

// addVolume counts bytes of a member. A backup that exceeds the allowance must be paused, unless this replica is unsettled.
// Each byte that the replica has proposed may refund the charge for a dropped request.
func (h *host) addVolume(from message.ReplicaID, bytes int) {
	unsettled, lagging := h.core.Strain()
	if lagging {
		return
	}
	x := &h.volumes.members[from]
	gain := int64(copyGain * (h.w.sc.Replicas - 1))
	burst := linkBurst + gain*copyBytes + 3*int64(h.w.validator.Limits().PayloadBytes)
	x.link.leak(h.now(), linkRate, (2+gain)*h.volumes.proposed, -linkSaved)
	x.link.bytes = min(x.link.bytes+int64(bytes), burst+linkRate)
	paused := h.node.Waste().MemberPause(h.now(), from) > 0
	h.w.Sometimes(linkPausedForBytes, paused && x.link.bytes > linkBurst)
	marks := h.core.Marks()
	leads := h.core.Members().Primary(marks.View) == from || x.announced.Epoch == marks.Epoch && x.announced.View > marks.View
	if x.link.bytes > burst && !paused && !unsettled && !leads && h.core.Members().Index(from) >= 0 {
		h.w.fail("D6", fmt.Sprintf("replica %d keeps reading the link of replica %d, whose requests exceed its allowance by %d bytes", h.at, from, x.link.bytes-burst))
	}
}

// floodedBytes is the size of the operations of floodBytes.
const floodedBytes = 48 << 10

// floodBytes has invented clients send large requests. A Byzantine backup forwards them far beyond both limits. Or they
// go to a correct backup, which must not get paused for forwarding them.
func (g *gen) floodBytes(r int) {
	pursue("resign")(g, r) // a primary is not paused
	f := Flood{Kind: FloodOperations, Replica: (r + 1 + int(g.draw("target", uint64(g.s.Replicas-1)))) % g.s.Replicas, Keys: 4, Bytes: floodedBytes, Every: clock.Millisecond}
	f.Forwarded = chance(g.src, "forwarded", 75)
	f.From = g.time() / 16
	f.To = f.From + 250*f.Every
	g.s.OpBytes = max(g.s.OpBytes, floodedBytes)
	g.s.Floods = append(g.s.Floods, f)
}
