package virtual

import (
	"time"

	"github.com/twothirds-bft/twothirds/clock"
)

// sampler makes a closed loop cheap to simulate. While operations complete quickly, clients work only in short bursts,
// and each pause is credited with the rate at the end of the last burst. Slow periods, which have few events, are
// simulated in full.
type sampler struct {
	w      *world
	period time.Duration // from one burst to the next

	began, half clock.Instant // when the burst began, and when half of it was done
	done        int           // operations in the burst
	parked      []*client     // one for each operation that waits for the next burst
	rate        float64       // per second during the pause
	counted     clock.Instant
	credit      float64 // operations that the pauses stand for, until counted
}

// burstTrips is the number of operations in a burst, for each that is in flight.
const burstTrips = 8

// burstPeriod is too short for the term to pause between two bursts (spec T8).
func (c *Config) burstPeriod() time.Duration { return min(3*time.Second, c.term()*3/10) }

// parks is called for each completed operation, and reports whether the client's next one must wait.
func (s *sampler) parks(c *client) bool {
	now := s.w.now
	half := burstTrips / 2 * s.w.load.Clients * s.w.load.Outstanding
	s.done++
	switch {
	case s.done == half:
		s.half = now
	case s.done == 2*half && now.Sub(s.began) > s.period/2:
		s.resume()
	case s.done == 2*half:
		s.counted = now
		s.rate = float64(half) / max(now.Sub(s.half), 1).Seconds()
	}
	if s.rate > 0 {
		s.parked = append(s.parked, c)
	}
	return s.rate > 0
}

// tick credits the pause so far. It ends the pause after the period, or if there is another primary.
func (s *sampler) tick(newView bool) {
	now := s.w.now
	s.credit += s.rate * now.Sub(s.counted).Seconds()
	s.counted = now
	if newView || s.rate > 0 && now.Sub(s.began) >= s.period {
		s.resume()
	}
}

func (s *sampler) resume() {
	for _, c := range s.parked {
		c.submit(s.w.now)
	}
	*s = sampler{w: s.w, period: s.period, began: s.w.now, counted: s.w.now, credit: s.credit}
}
