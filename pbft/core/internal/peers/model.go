package peers

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/fingerprint"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/part"
)

// Clone returns an independent copy for another core.
func (t *Table) Clone(env *part.Env) *Table {
	d := *t
	d.Env, d.peers = env, slices.Clone(t.peers)
	return &d
}

// Encode appends the state, for model checkers.
func (t *Table) Encode(e *fingerprint.Encoder) {
	if !e.Time {
		return
	}
	e.Num(uint64(t.backoff), t.nonce, uint64(t.syncCost), uint64(t.extra), uint64(t.baseRTT), uint64(t.blockTime))
	e.Flag(t.distant)
	e.Instant(t.armed, t.busyFrom)
	e.Instant(t.pinged[:]...)
	for i := range t.peers {
		t.peers[i].encode(e)
	}
}

func (p *peer) encode(e *fingerprint.Encoder) {
	s, l := &p.Status, &p.lag
	e.Num(uint64(s.Epoch), uint64(s.Entered), uint64(s.Target), uint64(s.Tip), uint64(s.Certified), uint64(s.Decided), uint64(s.Stable), s.Nonce, s.Echo)
	e.Num(uint64(p.RoundTrip), uint64(p.variation), p.Echo, uint64(p.trip), uint64(p.Least))
	e.Num(uint64(l.tip), uint64(l.decided), uint64(l.stable), uint64(l.closingTo), uint64(l.peerPace), uint64(l.ownPace))
	e.Flag(s.Mute, s.Behind, l.pulls)
	e.Instant(p.Heard, p.Answered, l.sampled)
}
