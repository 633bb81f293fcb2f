package faulty

import "time"

// Rounds measures throughput over whole rounds of views, in each of which every member has one turn. Any other period
// would favour some primaries. The first round begins with the first view change.
type Rounds struct {
	Replicas int

	started     bool
	first, last Sample
	bounds      []Sample // at which rounds began
}

// Sample is the state of a run at one time.
type Sample struct {
	At   time.Duration
	View uint64
	Done float64 // operations so far
}

// Observe adds the next sample.
func (r *Rounds) Observe(s Sample) {
	if !r.started {
		r.started = true
		r.first = s
	}
	r.last = s
	next := r.first.View + 1
	if len(r.bounds) > 0 {
		next = r.bounds[0].View + uint64(len(r.bounds)*r.Replicas)
	}
	if s.View >= next {
		r.bounds = append(r.bounds, s)
	}
}

// Rate returns the operations per second, the number of rounds that they cover, and the mean length of those. If no
// round has ended, or the last one is taking twice as long as usual, the rate covers all samples and rounds is 0.
func (r *Rounds) Rate() (perSecond float64, rounds int, length time.Duration) {
	rounds = len(r.bounds) - 1
	if rounds > 0 {
		from, to := r.bounds[0], r.bounds[rounds]
		length = (to.At - from.At) / time.Duration(rounds)
		if r.last.At-to.At < 2*length {
			return rate(from, to), rounds, length
		}
	}
	return rate(r.first, r.last), 0, 0
}

func rate(from, to Sample) float64 { return (to.Done - from.Done) / max(to.At-from.At, 1).Seconds() }
