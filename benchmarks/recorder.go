package benchmarks

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// intervalLength is the nominal length of an Interval.
const intervalLength = 100 * time.Millisecond

// latencyMax is the highest latency in a histogram; longer ones are recorded as latencyMax. The histogram of the whole
// measurement has three significant digits. Those of intervals have two, because they are merged ten times a second.
const (
	latencyMax     = 10 * time.Minute
	windowDigits   = 3
	intervalDigits = 2
)

func newHistogram(digits int) *hdrhistogram.Histogram {
	return hdrhistogram.New(int64(time.Microsecond), int64(latencyMax), digits)
}

func record(h *hdrhistogram.Histogram, d time.Duration, n int) {
	_ = h.RecordValues(int64(min(max(d, 0), latencyMax)), int64(n)) // within range, so it cannot fail
}

// Interval holds the operations completed in about a tenth of a second. From and To are measured from the start of the
// warm-up.
type Interval struct {
	From time.Duration `json:"from_ns"`
	To   time.Duration `json:"to_ns"`
	Done int64         `json:"done"`
	P50  time.Duration `json:"p50_ns"`
	P99  time.Duration `json:"p99_ns"`
}

// shards reduces lock contention between callers on different cores.
const shards = 4

// recorder records the outcome of operations. It is safe for concurrent use.
type recorder struct {
	open       bool          // open loop: an operation counts in the period in which it was due, and otherwise in that of its completion
	start      time.Time     // of the warm-up
	begin, end time.Duration // of the measurement, after start

	shard [shards]struct {
		sync.Mutex
		now   *hdrhistogram.Histogram // completions since the last interval
		total *hdrhistogram.Histogram // latencies of the whole measurement
		wait  time.Duration           // the longest latency of the whole run
		_     [64]byte
	}
	submitted, acknowledged, failed atomic.Uint64 // the generator's recorder counts no reads as submitted
	firstErr                        atomic.Pointer[error]
	last, gap                       atomic.Int64 // time of the last completion, and longest time between two since markGap
}

func newRecorder(l *Load) *recorder {
	r := &recorder{open: l.Rate > 0, begin: l.Warm, end: l.total()}
	for i := range r.shard {
		r.shard[i].now, r.shard[i].total = newHistogram(intervalDigits), newHistogram(windowDigits)
	}
	return r
}

// now returns the time since the start.
func (r *recorder) now() time.Duration { return time.Since(r.start) }

// done records n operations that were due at meant and returned at at.
func (r *recorder) done(worker int, meant, at time.Duration, n int) {
	if n == 0 {
		return
	}
	r.acknowledged.Add(uint64(n))
	for gap := at - time.Duration(r.last.Swap(int64(at))); ; {
		old := r.gap.Load()
		if int64(gap) <= old || r.gap.CompareAndSwap(old, int64(gap)) {
			break
		}
	}
	s := &r.shard[worker%shards]
	s.Lock()
	defer s.Unlock()
	s.wait = max(s.wait, at-meant)
	record(s.now, at-meant, n)
	if r.counts(meant, at) {
		record(s.total, at-meant, n)
	}
}

func (r *recorder) counts(meant, at time.Duration) bool {
	if r.open {
		at = meant
	}
	return at >= r.begin && at < r.end
}

func (r *recorder) fail(err error) {
	r.failed.Add(1)
	r.firstErr.CompareAndSwap(nil, &err)
}

// abandoned records an operation that did not return. Its latency is at least the time that it has waited. Closed loops
// always have some at the end, which the histogram leaves out.
func (r *recorder) abandoned(worker int, meant, at time.Duration) {
	s := &r.shard[worker%shards]
	s.Lock()
	defer s.Unlock()
	s.wait = max(s.wait, at-meant)
	if r.open && r.counts(meant, at) {
		record(s.total, at-meant, 1)
	}
}

// longestWait returns the longest latency of any operation, even of one that ended after the measurement or never.
func (r *recorder) longestWait() (wait time.Duration) {
	for i := range r.shard {
		s := &r.shard[i]
		s.Lock()
		wait = max(wait, s.wait)
		s.Unlock()
	}
	return wait
}

// markGap returns the longest time between completions so far, and starts a new measurement of it at at.
func (r *recorder) markGap(at time.Duration) time.Duration {
	found := max(time.Duration(r.gap.Swap(0)), at-time.Duration(r.last.Swap(int64(at))))
	return max(found, 0)
}

// cut ends an interval.
func (r *recorder) cut(from, to time.Duration, spare *hdrhistogram.Histogram) Interval {
	spare.Reset()
	for i := range r.shard {
		s := &r.shard[i]
		s.Lock()
		spare.Merge(s.now)
		s.now.Reset()
		s.Unlock()
	}
	return Interval{From: from, To: to, Done: spare.TotalCount(), P50: quantile(spare, 50), P99: quantile(spare, 99)}
}

// latencies returns the latencies of the whole measurement.
func (r *recorder) latencies() *hdrhistogram.Histogram {
	h := newHistogram(windowDigits)
	for i := range r.shard {
		s := &r.shard[i]
		s.Lock()
		h.Merge(s.total)
		s.Unlock()
	}
	return h
}

func quantile(h *hdrhistogram.Histogram, percent float64) time.Duration {
	return time.Duration(h.ValueAtPercentile(percent))
}
