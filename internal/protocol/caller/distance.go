package caller

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/quorum"
)

// distance estimates the latency of the cluster before the first answer. A link takes at least two round trips to come
// up, and an answer takes about as long. No answer can be accepted before f+1 members are linked.
type distance struct {
	began  clock.Instant  // when dialing began
	linked *quorum.Set    // members that have had a link
	took   clock.Duration // time until f+1 members were linked; 0 before that
}

// noteLink records that the link to a member has come up, and reports whether it is the first link to that member.
func (d *distance) noteLink(member int, now clock.Instant) (first bool) {
	first = d.linked.Add(member)
	if d.took == 0 && d.linked.HasWeak() {
		d.took = max(1, now.Sub(d.began))
	}
	return first
}

// firstTimeout returns how long the first answer may take.
func (d *distance) firstTimeout() clock.Duration {
	if d.took == 0 {
		return linkTime
	}
	return min(2*d.took, linkTime)
}
