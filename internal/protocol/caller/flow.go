package caller

import "github.com/twothirds-bft/twothirds/clock"

// flow is the client's congestion control. It limits the requests in flight, so that excess load waits in the client
// and not in an overloaded cluster.
//
// A replica that is at capacity replies "busy" at once (spec T10). The requests that it accepted are therefore what
// fits, and their number becomes the limit. After each round of answers the limit grows by twice as much as after the
// round before. A client at its share thus probes with one more request in every other round, and a client far below
// its share reaches it within a few rounds. Fairness between clients is the job of the replicas.
type flow struct {
	limitMax int  // the session's window
	limit    int  // requests that may be in flight, at least 1
	step     int  // the next increase of limit
	answers  int  // answers since limit last grew
	inFlight int  // requests that are staged or sent, and not answered or deferred
	draining bool // limit does not grow until another request has been sent

	// The round-trip time and its variation as in RFC 6298, averaged over about eight round trips (RFC 7323, appendix
	// G).
	srtt, rttvar clock.Duration
	backoff      int           // how many times the timeout is doubled
	since        clock.Instant // requests that were sent earlier are not measured

	refusals    int           // consecutive busy replies that left nothing in flight
	pausedUntil clock.Instant // set when all requests got busy replies
}

func newFlow(most int) flow { return flow{limitMax: most, limit: most, step: 1} }

// renew resets the limit and the backoff for a new primary. It keeps the count of requests in flight, and the
// round-trip time, which depends mostly on distance.
func (f *flow) renew(now clock.Instant) {
	old := *f
	*f = newFlow(f.limitMax)
	f.inFlight, f.srtt, f.rttvar, f.since = old.inFlight, old.srtt, old.rttvar, now
}

// allows reports whether another request may be sent.
func (f *flow) allows(now clock.Instant) bool {
	return f.inFlight < f.limit && !now.Before(f.pausedUntil)
}

// answered records an answer, and raises the limit after a full round of them.
func (f *flow) answered() {
	f.refusals, f.pausedUntil = 0, clock.Instant{}
	f.answers++
	if f.answers >= f.limit && !f.draining {
		f.limit, f.step, f.answers = min(f.limit+f.step, f.limitMax), min(2*f.step, f.limitMax), 0
	}
}

// measure records the round-trip time of a request that was sent only once.
func (f *flow) measure(sent, now clock.Instant) {
	if !sent.Before(f.since) {
		f.sample(now.Sub(sent))
	}
}

// repeated records the answer to a retransmitted request. The answer could belong to any transmission, so it is not
// measured (Karn's algorithm). If the first transmission was merely slow, all later requests would be retransmitted
// too, so the timeout stays doubled until a request is answered at its first try (RFC 6298, section 5). Before the
// first measurement, the timeout becomes longer than this request took.
func (f *flow) repeated(tries int, first, now clock.Instant) {
	if first.Before(f.since) {
		return
	}
	f.since = now
	f.backoff++
	if f.srtt == 0 {
		f.backoff = max(f.backoff, tries)
	}
}

func (f *flow) sample(d clock.Duration) {
	d, f.backoff = max(d, 1), 0
	if f.srtt == 0 {
		f.srtt, f.rttvar = d, d/2
		return
	}
	n := clock.Duration(max(f.inFlight/2, 1))
	f.rttvar += (max(f.srtt-d, d-f.srtt) - f.rttvar) / (4 * n)
	f.srtt += (d - f.srtt) / (8 * n)
}

// rto returns the retransmission timeout (RFC 6298), or 0 before the first measurement.
func (f *flow) rto() clock.Duration { return f.srtt + 4*f.rttvar }

// exceeds reports whether the timeout, which is at least floor before its backoff, is above a bound.
func (f *flow) exceeds(floor, bound clock.Duration) bool {
	return max(floor, f.rto()) > bound>>f.backoff
}

// lower reduces the round-trip time and the backoff until the timeout is within a bound.
func (f *flow) lower(floor, bound clock.Duration) {
	f.srtt = min(f.srtt, bound)
	f.rttvar = min(f.rttvar, (bound-f.srtt)/4)
	for f.backoff > 0 && f.exceeds(floor, bound) {
		f.backoff--
	}
}

// refused lowers the limit after a busy reply. The request must no longer count as in flight.
func (f *flow) refused() { f.shrink(1) }

// timedOut lowers the limit to the requests that are still in flight. Once those are answered, it doubles in each
// round.
func (f *flow) timedOut() { f.shrink(f.inFlight) }

// drain lets the requests in flight end, and then starts again with one.
func (f *flow) drain() {
	f.limit, f.step = 1, 1
	f.draining = true
}

func (f *flow) shrink(step int) {
	f.limit, f.step, f.answers = max(f.inFlight, 1), max(step, 1), 0
}

// pause stops all sending. It is used when no request is in flight whose answer could signal free capacity.
func (f *flow) pause(until clock.Instant) {
	f.refusals++
	f.pausedUntil = until
}

// resume ends a pause that is over.
func (f *flow) resume(now clock.Instant) {
	if !now.Before(f.pausedUntil) {
		f.pausedUntil = clock.Instant{}
	}
}
