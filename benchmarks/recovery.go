package benchmarks

import (
	"math"
	"slices"
	"time"
)

// An interval in which no operation completes has no latency. That is normal at a low rate, or for a system that cuts
// blocks by a timer, but it is also how a stall looks. The pauses before the fault tell the two apart.

// Values that stand for the p99 latency of an interval without a completed operation.
const (
	idle    time.Duration = 0             // in a usual pause
	stalled time.Duration = math.MaxInt64 // in a longer one
)

// usualPause returns how many consecutive intervals without a completed operation are normal. It takes the 90th
// percentile of the pauses, so that a single stall in w does not excuse later ones.
func usualPause(w []Interval) int {
	var pauses []int
	pause := 0
	for _, interval := range w {
		if interval.Done == 0 {
			pause++
			continue
		}
		pauses = append(pauses, pause)
		pause = 0
	}
	if len(pauses) == 0 {
		return 0
	}
	slices.Sort(pauses)
	return int(math.Ceil(RecoveredWithin * float64(pauses[len(pauses)*9/10])))
}

// intervalP99s returns the p99 latency of each interval. Those in a pause of more than pauseMax intervals are stalled,
// and those in a shorter one are idle.
func intervalP99s(w []Interval, pauseMax int) []time.Duration {
	p99s := make([]time.Duration, len(w))
	for i := 0; i < len(w); {
		if w[i].Done > 0 {
			p99s[i] = w[i].P99
			i++
			continue
		}
		end := i
		for end < len(w) && w[end].Done == 0 {
			end++
		}
		if end-i > pauseMax {
			copy(p99s[i:], slices.Repeat([]time.Duration{stalled}, end-i))
		}
		i = end
	}
	return p99s
}

// medianLatency returns the median of the latencies that are not idle, or 0 if there is none.
func medianLatency(p99s []time.Duration) time.Duration {
	sorted := slices.DeleteFunc(slices.Clone(p99s), func(p99 time.Duration) bool { return p99 == idle })
	if len(sorted) == 0 {
		return 0
	}
	slices.Sort(sorted)
	return sorted[len(sorted)/2]
}

// recovery returns the time from since to the first second whose median p99 latency is as good as before, or -1. p99s
// has an element for each interval.
func recovery(w []Interval, p99s []time.Duration, since, before time.Duration) time.Duration {
	const second = int(time.Second / intervalLength)
	limit := time.Duration(RecoveredWithin * float64(before))
	for i := 0; i+second <= len(w); i++ {
		if w[i].Done > 0 && p99s[i] <= limit && medianLatency(p99s[i:i+second]) <= limit {
			return max(w[i].From-since, 0)
		}
	}
	return -1
}
