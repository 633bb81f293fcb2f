package measure

import (
	"slices"
	"sync/atomic"
	"time"
)

const (
	us = time.Microsecond
	ms = time.Millisecond
)

// bounds are the inclusive upper bounds of the buckets of every Histogram.
var bounds = [...]time.Duration{
	100 * us, 250 * us, 500 * us, ms, 2500 * us, 5 * ms, 10 * ms, 25 * ms, 50 * ms, 100 * ms, 250 * ms, 500 * ms,
	time.Second, 2500 * ms, 5 * time.Second, 10 * time.Second, 30 * time.Second, 2 * time.Minute,
}

// Histogram counts durations in fixed buckets.
type Histogram struct {
	counts [len(bounds) + 1]atomic.Uint64
	micros atomic.Uint64 // the sum; nanoseconds would overflow within weeks
}

// Observe records n events that took d each.
func (h *Histogram) Observe(d time.Duration, n int) {
	if n <= 0 {
		return
	}
	i, _ := slices.BinarySearch(bounds[:], d)
	h.counts[i].Add(uint64(n))
	h.micros.Add(uint64(n) * uint64(max(d, 0).Round(us)/us))
}

// Read returns the number of events, their sum in seconds, and the cumulative counts by upper bound in seconds. The sum
// may differ from the counts by the events that are being recorded.
func (h *Histogram) Read() (count uint64, sum float64, buckets map[float64]uint64) {
	buckets = make(map[float64]uint64, len(bounds))
	for i, bound := range bounds {
		count += h.counts[i].Load()
		buckets[bound.Seconds()] = count
	}
	return count + h.counts[len(bounds)].Load(), float64(h.micros.Load()) / 1e6, buckets
}
