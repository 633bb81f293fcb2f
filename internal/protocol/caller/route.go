package caller

import (
	"cmp"
	"math"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Another member is probed after probeRequests requests, or after fewer whose latencies add up to probeWaited, and at
// most once in probeEvery.
const (
	probeRequests = 64
	probeWaited   = 10 * clock.Second
	probeEvery    = clock.Second
	probeDoubling = 6 // a member that fails is probed up to 2^6 times less often
	idleDoubling  = 3 // all are probed up to 2^3 times less often while none is faster
)

// linkTime is how long the first link to a member may take to come up.
const linkTime = 2 * clock.Second

// forgiveAfter is how long a member must be the best one without a miss for one of its misses to be forgotten. Probes
// do not count, or a faulty member that is fast only when it is probed would be chosen again and again.
const forgiveAfter = 10 * clock.Second

// route chooses the member that a request is sent to first. It rates members by a measure that they cannot fake: the
// time from sending a request to one of them until f+1 members have answered. The primary does best because it saves a
// hop. The best member is replaced after a miss, which is a request that had to be broadcast, or when a probe finds a
// faster one.
//
// If clients do not sign, a backup cannot forward requests (spec X6) and would suspect the primary of censoring them
// (spec T1). All requests then go to the primary of the view that replies report. Misses do not change the target, but
// requests that time out are still broadcast.
type route struct {
	members    []routeMember
	forwarding bool // backups forward requests
	best       int
	primary    int // of the view that replies report; -1 if it is not known
	probed     int // the member that was probed last
	count      int // requests since the last probe
	delay      int // percent of the requests that do not count towards the first probe
	probeAt    clock.Instant
	idleProbes int            // probes since the best member changed or became slower
	compared   clock.Duration // latency of the best member at the last probe
	blamed     int            // the member of the last miss; -1 if that was taken back
	doubted    clock.Instant  // when the best member was doubted; zero if it has answered since
}

type routeMember struct {
	latency   clock.Duration // moving average; 0 if it is not known
	wins      int            // probes in a row that were faster than the primary
	misses    int            // misses that are not forgotten
	after     clock.Instant  // it is not probed before this time
	since     clock.Instant  // since when it has been the best member without a miss
	observer  bool           // it is never chosen (spec G2)
	linked    bool           // its link has come up and was not found down since
	down      bool           // its link has closed and has not come up again (spec H4)
	lastReply clock.Instant  // when it last sent any reply
	congested clock.Instant  // when its link was last seen to have unsent bytes
	lostTo    uint64         // transmissions up to this one went to an earlier link, or were meant for an earlier primary
}

func newRoute(n int, relays bool) route {
	return route{members: make([]routeMember, n), forwarding: relays, blamed: -1, primary: -1}
}

// routeTo returns a route among the voters that begins with the primary of view 0.
func routeTo(members *message.Members, relays bool) route {
	r := newRoute(members.Len(), relays)
	r.best = members.Index(members.Primary(0))
	r.primary = r.best
	for i := range r.members {
		r.members[i].observer = members.At(i).Power == 0
	}
	return r
}

// stagger keeps clients that start together from probing the same member at the same time.
func (r *route) stagger(key message.PublicKey) {
	r.probed = int(key[0]) % len(r.members)
	r.delay = int(key[1]) % 30
}

// pick returns the target of the next request, and whether the request is a probe. A member that has been silent since
// the last probe is skipped: it is either faulty or none of the repliers, which include a correct member and normally
// the primary (spec H1).
func (r *route) pick(waited clock.Duration, now clock.Instant) (target int, probe bool) {
	r.count++
	if !r.forwarding || !r.probeDue(waited) || now.Before(r.probeAt) {
		return r.best, false
	}
	for i := range len(r.members) - 1 {
		j := (r.probed + 1 + i) % len(r.members)
		if m := &r.members[j]; j != r.best && !m.observer && !now.Before(m.after) && !m.lastReply.IsZero() && !m.lastReply.Add(probeEvery).Before(r.probeAt) {
			r.probed, r.count, r.probeAt = j, 0, now.Add(probeEvery)
			r.idleProbes, r.compared = r.idleProbes+1, r.members[r.best].latency
			r.delay = 0
			return j, true
		}
	}
	return r.best, false
}

// probeDue reports whether it is time for a probe, by the number of requests or the time waited for them. A probe
// crosses the primary's link twice, so the rate of probes halves after each round that finds no faster member.
func (r *route) probeDue(waited clock.Duration) bool {
	rounds := r.idleProbes / max(len(r.members)-1, 1)
	count := (r.count - r.count*r.delay/100) >> min(rounds, idleDoubling)
	return count >= probeRequests || clock.Duration(count)*r.members[r.best].latency >= waited
}

// hit records that a request that was sent only to member i was answered after d. If backups do not forward requests,
// hit never changes the target: late answers from a faster former primary must not bring it back.
func (r *route) hit(i int, d clock.Duration, now clock.Instant) {
	m := &r.members[i]
	d = max(d, 1)
	switch {
	case m.observer: // it only took the request because the link to a voter was down
		return
	case m.latency == 0:
		m.latency = d
	case i == r.best:
		m.latency += (d - m.latency) / 8
	default:
		m.latency += (d - m.latency) / 2 // probes are rare, so each has more weight
	}
	if i == r.best {
		r.doubted = clock.Instant{}
		if m.latency > r.compared+r.compared/8 { // the view has changed, or the member has begun to delay requests
			r.idleProbes = 0
		}
		if m.misses > 0 && now.Sub(m.since) >= forgiveAfter {
			m.misses--
			m.since = now
		}
		return
	}
	if r.forwarding && !m.down && r.confirms(i, d, now) && r.faster(i, now) {
		r.choose(i, now)
	}
}

// faster reports whether member i should replace the best one. A backup must save a quarter of the latency. The primary
// only has to be no slower, because it saves the cluster from forwarding. A late answer does not undo a miss.
func (r *route) faster(i int, now clock.Instant) bool {
	best, latency := r.members[r.best].latency, r.members[i].latency
	return best != 0 && !now.Before(r.members[i].after) && (latency < best-best/4 || i == r.primary && latency <= best)
}

// winsMin is how many probes in a row a backup must win to replace the primary. Under load a single probe is often
// lucky, and a busy client that sends through a backup runs into the limit on forwarded requests (spec T9).
const winsMin = 4

// confirms counts a probe of member i that took d, and reports whether enough probes were faster than the best member.
// A member that has won is probed again at once.
func (r *route) confirms(i int, d clock.Duration, now clock.Instant) bool {
	m, best := &r.members[i], r.members[r.best].latency
	m.wins++
	if r.best != r.primary || d >= best-best/4 {
		m.wins = 0
		return r.best != r.primary
	}
	r.probed, r.idleProbes, r.count, r.probeAt = i+len(r.members)-1, 0, probeRequests, now
	return m.wins >= winsMin
}

func (r *route) choose(i int, now clock.Instant) {
	r.best, r.doubted, r.idleProbes = i, clock.Instant{}, 0
	r.members[i].since, r.members[i].wins = now, 0
}

// follow makes a new primary the best member. A late answer to a request that the former one was given does not undo
// that, and it is not probed until it has answered something.
func (r *route) follow(former, primary int, now clock.Instant) {
	r.members[former].lastReply = clock.Instant{}
	r.blamed = -1
	r.choose(primary, now)
}

// miss records that a request that was sent only to member i had to be broadcast. Further misses of a member that was
// just replaced are ignored.
func (r *route) miss(i int, probe bool, now clock.Instant) {
	if i != r.best && !probe || !r.forwarding { // without forwarding, only the primary can be the target
		return
	}
	m := &r.members[i]
	r.blamed = i
	m.misses++
	m.after = now.Add(probeEvery << min(m.misses, probeDoubling))
	if i == r.best {
		r.choose(r.next(i), now)
	}
}

// linkDown records that the link to member i did not accept a request. That is not a miss while the first link to i may
// still come up. It reports whether the link was up until now.
func (r *route) linkDown(i int, probe bool, now clock.Instant) (fell bool) {
	m := &r.members[i]
	if m.since.IsZero() {
		m.since = now
	}
	fell, m.linked = m.linked, false
	if fell || now.Sub(m.since) >= linkTime {
		r.miss(i, probe, now)
	}
	return fell
}

// doubt records that a request to member i was answered only after a broadcast. That does not prove a fault, and
// leaving a primary that was merely slow is costly. It becomes a miss if the same happens to a request that was sent
// later.
func (r *route) doubt(i int, sent, now clock.Instant) {
	switch {
	case i != r.best:
	case r.doubted.IsZero():
		r.doubted = now
	case !sent.Before(r.doubted):
		r.miss(i, false, now)
	}
}

// next returns the best member other than i: the fastest of those with the fewest misses. Ties go to the first one
// after i, so that each member gets a turn if all fail.
func (r *route) next(i int) int {
	best := i
	for k := 1; k < len(r.members); k++ {
		j := (i + k) % len(r.members)
		if m := &r.members[j]; !m.observer && (best == i || m.compare(&r.members[best]) < 0) {
			best = j
		}
	}
	return best
}

func (m *routeMember) compare(o *routeMember) int {
	switch {
	case m.down && !o.down:
		return 1
	case o.down && !m.down:
		return -1
	}
	return cmp.Or(cmp.Compare(m.misses, o.misses), cmp.Compare(m.latencyOrMax(), o.latencyOrMax()))
}

// latencyOrMax makes a member that was never measured sort last.
func (m *routeMember) latencyOrMax() clock.Duration { return cmp.Or(m.latency, math.MaxInt64) }

// takeBackMiss undoes the last miss if it was member i's, because the member has answered after all.
func (r *route) takeBackMiss(i int, now clock.Instant) {
	if i == r.best {
		r.doubted = clock.Instant{}
	}
	if r.blamed != i {
		return
	}
	r.blamed = -1
	r.members[i].misses--
	if r.best != i && !r.members[i].down {
		r.choose(i, now)
	}
}
