package measure

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/twothirds-bft/twothirds/clock"
)

func TestHistogram(t *testing.T) {
	var h Histogram
	h.Observe(-time.Second, 1)
	h.Observe(time.Millisecond, 2) // a bound belongs to its bucket
	h.Observe(time.Millisecond+time.Microsecond, 4)
	h.Observe(time.Hour, 8)
	h.Observe(time.Second, 0)

	count, sum, buckets := h.Read()
	assert.Equal(t, uint64(15), count)
	assert.InDelta(t, 0.002+0.004004+8*3600, sum, 1e-9)
	assert.Subset(t, buckets, map[float64]uint64{0.0001: 1, 0.0005: 1, 0.001: 3, 0.0025: 7, 120: 7})
	assert.Zero(t, testing.AllocsPerRun(10, func() { h.Observe(time.Second, 1) }))
}

func TestStopwatch(t *testing.T) {
	var w Stopwatch
	w.Start(5, clock.At(100))
	d, known := w.Elapsed(5, clock.At(130))
	assert.True(t, known)
	assert.Equal(t, 30*time.Nanosecond, d)

	_, known = w.Elapsed(6, clock.At(130))
	assert.False(t, known, "it has never started")
	w.Start(5+1024, clock.At(200))
	_, known = w.Elapsed(5, clock.At(230))
	assert.False(t, known, "a later block has its place")
}
