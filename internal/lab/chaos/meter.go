package chaos

import (
	"slices"
	"sync"
	"time"
)

// Second describes the operations that were acknowledged in one second of a run.
type Second struct {
	Count           int
	Median, Slowest time.Duration
}

// meter measures the load. It is safe for concurrent use.
type meter struct {
	began time.Time

	mu        sync.Mutex
	seconds   []Second        // those that are over
	latencies []time.Duration // of the current second
	reading   reading
}

// reading is the state of a meter. Its times count from the beginning of the run.
type reading struct {
	acknowledged, failed int
	failure              error         // of the last operation that failed
	sent                 time.Duration // of the newest operation that was acknowledged
	last                 time.Duration // the last acknowledgement or call of mark
	pause                time.Duration // the longest time without an acknowledgement since mark
}

func (m *meter) now() time.Duration { return time.Since(m.began) }

func (m *meter) add(sent time.Duration, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r, now := &m.reading, m.now()
	if err != nil {
		r.failed, r.failure = r.failed+1, err
		return
	}
	m.advance(now)
	m.latencies = append(m.latencies, now-sent)
	r.acknowledged, r.sent, r.pause, r.last = r.acknowledged+1, max(r.sent, sent), max(r.pause, now-r.last), now
}

// advance ends the seconds before now. The caller holds mu, or the load has ended.
func (m *meter) advance(now time.Duration) {
	for len(m.seconds) < int(now/time.Second) {
		s := Second{Count: len(m.latencies)}
		slices.Sort(m.latencies)
		if s.Count > 0 {
			s.Median, s.Slowest = m.latencies[s.Count/2], m.latencies[s.Count-1]
		}
		m.seconds, m.latencies = append(m.seconds, s), m.latencies[:0]
	}
}

func (m *meter) mark() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reading.last, m.reading.pause = m.now(), 0
}

func (m *meter) read() reading {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.reading
}
