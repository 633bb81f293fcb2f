package virtual

import (
	"time"

	"github.com/twothirds-bft/twothirds/internal/protocol/waste"
)

// chargeMember charges a member's link for a packet that was verified, or else stale (spec D6).
func (r *replica) chargeMember(p *packet, stale bool) {
	f := waste.Frame{Kind: p.msg.Kind(), Bytes: p.bytes, Stale: stale}
	if !stale {
		f.Verified, f.Signatures = p.v, int(p.checks)
	}
	r.node.Waste().OnFrame(r.w.now, p.from.id, f)
}

// memberPause returns how long to wait before asking again whether a member's link may be read, or 0 if it may.
// A run in which correct replicas pause each other fails.
func (r *replica) memberPause(from *replica) time.Duration {
	if r.node == nil || r.w.faulty.Includes(r.at) {
		return 0
	}
	pause := min(r.node.Waste().MemberPause(r.w.now, from.id), waste.Review)
	if pause > 0 && !r.w.faulty.Includes(from.at) && from.tamper == nil {
		r.w.unsafe("replica %d pauses the link of the correct replica %d", r.at, from.at)
	}
	return pause
}

// pauseDebtor stops reading the link of a client that owes too much.
func (r *replica) pauseDebtor(l *link) {
	if ledger := r.node.Waste(); ledger.PausesClients() {
		l.reader.pause(ledger.ClientPause(r.w.now, l.client.key))
	}
}
