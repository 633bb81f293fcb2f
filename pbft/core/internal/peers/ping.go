package peers

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
)

// pingsKept is how many pings may be outstanding. On a slow network, the next ping is sent before the previous pong
// arrives. Pongs for older pings are ignored.
const pingsKept = 16

// Ping updates the round-trip estimates with the samples since the last ping, and returns the nonce of the next one.
func (t *Table) Ping() (nonce uint64) {
	t.nonce++
	t.pinged[t.nonce%pingsKept] = t.Now
	for i := range t.peers {
		if p := &t.peers[i]; p.trip > 0 {
			p.sample(p.trip)
			p.Least, p.trip = trackMinimum(p.Least, p.trip), 0
		}
	}
	t.quorumRTT = t.estimateQuorumRTT()
	t.baseRTT = trackMinimum(t.baseRTT, t.quorumRTT)
	return t.nonce
}

// onPong measures the round trip to a peer. Only the shortest sample between two pings counts, because a peer that was
// paused answers many pings at once. A pong that waited while this process was paused is ignored (spec T2, T5).
func (t *Table) onPong(p *peer, echo uint64) {
	if echo <= p.Echo || echo > t.nonce || t.nonce-echo >= pingsKept {
		return
	}
	p.Echo = echo
	if r := max(t.Now.Sub(t.pinged[echo%pingsKept]), 1); t.Pause(t.Now) == 0 && (p.trip == 0 || r < p.trip) {
		p.trip = r
	}
}

// sample updates the retransmission timer of RFC 6298 with a positive round trip.
func (p *peer) sample(r clock.Duration) {
	if p.RoundTrip == 0 {
		p.RoundTrip, p.variation = r, r/2
		return
	}
	p.variation += ((p.RoundTrip - r).Abs() - p.variation) / 4
	p.RoundTrip += (r - p.RoundTrip) / 8
}

func (p *peer) rto() clock.Duration { return p.RoundTrip + 4*p.variation }

// trackMinimum follows the minimum of a series of round trips. The result rises slowly, because routes change.
func trackMinimum(least, sample clock.Duration) clock.Duration {
	if least == 0 {
		return sample
	}
	return min(least+least/1024, sample)
}

// estimateQuorumRTT returns Q of T2: the smallest r such that this replica and the peers with an estimate of at most r form a
// quorum. The primary's latency alone never determines it. It is 0 while too few estimates are known.
func (t *Table) estimateQuorumRTT() clock.Duration {
	known := func(i int) bool { return i == t.Self || t.peers[i].RoundTrip > 0 } // a replica's own estimate is zero
	q, _ := kernel.Quantile(t.Quorums, t.Quorums.Quorum(), known, func(i int) clock.Duration { return t.peers[i].rto() }, cmp.Compare)
	return q
}

// ShortestRoundTrip is like Q, for each peer's shortest recent round trip, which load does not inflate.
func (t *Table) ShortestRoundTrip() clock.Duration {
	known := func(i int) bool { return i == t.Self || t.peers[i].Least > 0 }
	d, _ := kernel.Quantile(t.Quorums, t.Quorums.Quorum(), known, func(i int) clock.Duration { return t.peers[i].Least }, cmp.Compare)
	return d
}

// Arm records the deadline of an Output.
func (t *Table) Arm(deadline clock.Instant) { t.armed = deadline }

// Pause returns how long ago that deadline passed, if that is so long that this process must have been paused, whatever its
// peers did. Otherwise it returns 0 (spec T5).
func (t *Table) Pause(now clock.Instant) clock.Duration {
	late := now.Sub(t.armed)
	if t.armed.IsZero() || late <= max(250*clock.Millisecond, t.Timeout()/4) {
		return 0
	}
	return late
}
