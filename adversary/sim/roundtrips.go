package sim

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// roundTrips holds the delays that the links and the disk have imposed on a process, on its own clock. Only those may
// lengthen its timeout (T2).
type roundTrips struct {
	nonce  uint64                   // of the last ping
	pinged [pingsKept]clock.Instant // by nonce
	peers  []peerTrips              // by member
	sync   clock.Duration           // the longest
}

// peerTrips summarizes the round trips to one member.
type peerTrips struct {
	latest  clock.Duration // the shortest since the last ping, or 0
	recent  clock.Duration // the longest, which fades with each later one
	longest clock.Duration
}

const (
	pingsKept = 16 // older pings are not measured
	// rtoTrips bounds an estimate of RFC 6298 in units of its longest sample: the mean, and four times the deviation.
	rtoTrips = 5
)

func (t *roundTrips) onPing(now clock.Instant, nonce uint64) {
	t.nonce, t.pinged[nonce%pingsKept] = nonce, now
	for i := range t.peers {
		if p := &t.peers[i]; p.latest > 0 {
			p.recent = max(p.latest, p.recent-p.recent/10) // an estimate forgets an eighth
			p.latest = 0
		}
	}
}

func (t *roundTrips) onPong(now clock.Instant, from message.ReplicaID, echo uint64) {
	if echo == 0 || echo > t.nonce || t.nonce-echo >= pingsKept {
		return
	}
	p := &t.peers[from]
	trip := max(now.Sub(t.pinged[echo%pingsKept]), 1)
	p.latest = min(cmp.Or(p.latest, trip), trip)
	p.longest = max(p.longest, trip)
}

// unit returns the timeout before backoff that the delays to correct replicas explain. An estimate is about twice a long
// round trip.
func (t *roundTrips) unit(w *World) clock.Duration {
	var trip clock.Duration
	for r, p := range t.peers {
		if w.hosts[r].available() {
			trip = max(trip, p.recent)
		}
	}
	return 4*2*trip + 2*t.sync
}

// checkUnit returns a violation if an output has a ping, and the timeout is longer than a quorum's pongs explain, or "".
// It applies only to the first epoch, because later ones inherit some estimates and not others.
func (x *received) checkUnit(h *host, out *core.Output) string {
	t := &h.roundTrips
	ping := slices.IndexFunc(out.Send, isPing)
	if ping < 0 {
		return ""
	}
	t.onPing(h.now(), out.Send[ping].Msg.(*message.Status).Nonce)
	s := h.core.Progress()
	unit := s.Timeout >> s.Backoff
	faster := func(r int) bool {
		trip := t.peers[r].longest
		measured := trip > 0 && trip < x.term.floor/2 // a longer one may have been ignored after a pause (T5)
		return r == int(h.id) || measured && 4*rtoTrips*trip+2*t.sync < unit
	}
	if x.epoch.number == 0 && unit > max(x.term.floor, 2*t.sync) && x.epoch.powerIf(faster) >= x.epoch.quorum() {
		return fmt.Sprintf("has a timeout of %v before backoff, although a quorum has answered all pings much faster (T2)", unit)
	}
	return ""
}
