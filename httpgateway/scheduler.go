package httpgateway

import (
	"container/list"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/share"
)

const (
	// crowdCalls is the number of calls in flight from which callers can keep a cluster busy. Fewer calls could not use
	// the capacity that a held source gives up.
	crowdCalls = 32
	// flightUnit is the unit of the accounts of time in flight. An account covers about a second, so by Little's law it
	// has one second for each call that is in flight on average.
	flightUnit = 100 * time.Microsecond
	crowdTime  = share.Work(crowdCalls * time.Second / flightUnit)
	// workScale multiplies the prices in the accounts. The work that is within any share is thus about 80 operations a second,
	// and not 330, which could be all that a slow application executes.
	workScale = 4
)

// scheduler gives a source that is over its share only spare capacity. The replicas cannot do that for the gateway's
// callers, whom they see as one client.
//
// A source is charged an estimate when a call starts, and the call's price when it ends (price.go). Its calls are held
// while all three of these conditions are true:
//
//   - It has recently caused more than twice as much work as the others on average.
//   - The others have at least crowdCalls in flight, or the started calls would fill all places twice. So a proxy is not
//     held for the sake of a health check, and yet a few callers never queue behind a flood, or are evicted by it.
//   - Nothing is spare: all places are taken, or the others' calls exceed their target latency (latency.go).
//
// Accounts fade, so a held source still gets twice the others' mean. Any other call starts at once, on its own goroutine,
// because delaying or reordering calls would break up the batches in which they reach the cluster. A timer starts the
// held calls, and runs only while there are some.
type scheduler struct {
	holds atomic.Uint64 // calls that were held

	mu      sync.Mutex
	sources map[sourceID]*source // those with a held or started call, which the limits on connections bound
	backlog []*source            // those with held calls, in round-robin order; the timer runs unless it is empty

	work, flightTime share.Accounts[sourceID]
	prices           share.Prices[sourceID] // of answered calls, for the estimates
	gate             share.Gate
	latencies        latencies

	calls, queries int // started and not ended; calls include queries
	places         int // of the gateway
	freePlaces     int // negative while started calls wait for places
}

// sourceID is a caller's name, or else its network.
type sourceID struct {
	name    string
	network netip.Prefix
}

type source struct {
	id         sourceID
	calls      int       // held or started
	held       list.List // of *call, oldest first
	backlogged bool      // it is in scheduler.backlog, which it leaves only when the timer fires
}

// call is an operation, a query or the proof of a range, from scheduler.enter to scheduler.leave.
type call struct {
	kind   callKind
	places int // that it expects to take
	bytes  int // of its body, and later also of its result

	sent, answered bool          // see noteOutcome
	started        chan struct{} // nil unless it was held

	source       *source
	queued       *list.Element // in source.held
	pass         share.Pass
	withinShare  bool // its source was, when the call arrived
	uncrowded    bool // it started beside fewer than crowdCalls
	queriesAhead int  // when it started
}

// enter starts a call, or holds it. In the second case it returns false, and later closes c.started. In both cases,
// the call must end with leave.
func (s *scheduler) enter(id sourceID, c *call) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.age()
	src := s.sources[id]
	if src == nil {
		src = &source{id: id}
		s.sources[id] = src
	}
	src.calls++
	c.source = src
	if src.held.Len() == 0 {
		c.withinShare = !s.crowdsOut(src)
		if c.withinShare || s.spare(now) {
			s.start(now, c)
			return true
		}
	}
	s.hold(c)
	return false
}

// age lets the accounts fade, and returns the time.
func (s *scheduler) age() clock.Instant {
	now := clock.System().Now()
	s.work.Age(now)
	s.prices.Age(now)
	s.flightTime.Age(now)
	return now
}

// crowdsOut reports whether a source is over its share, and the others could use what it takes.
func (s *scheduler) crowdsOut(src *source) bool {
	crowded := s.flightTime.Sum()-s.flightTime.Of(src.id) >= crowdTime
	flooded := s.freePlaces <= -s.places
	return s.work.Over(src.id) && (crowded || flooded)
}

func (s *scheduler) spare(now clock.Instant) bool { return s.freePlaces > 0 && s.gate.Spare(now) }

func (s *scheduler) start(now clock.Instant, c *call) {
	c.pass.Work = max(c.sizePrice(), s.prices.Estimate(c.source.id, 1))
	if c.withinShare {
		c.pass.Light = c.pass.Work
	}
	s.work.Reserve(c.source.id, workScale*c.pass.Work)
	s.gate.Enter(now, &c.pass)
	c.uncrowded = s.calls < crowdCalls
	c.queriesAhead = s.queries
	s.count(c, 1)
}

func (s *scheduler) count(c *call, change int) {
	s.calls += change
	s.freePlaces -= change * c.places
	if c.kind.isQuery() {
		s.queries += change
	}
}

func (s *scheduler) hold(c *call) {
	s.holds.Add(1)
	c.started = make(chan struct{})
	c.queued = c.source.held.PushBack(c)
	if len(s.backlog) == 0 {
		time.AfterFunc(share.Linger, s.startHeld)
	}
	if !c.source.backlogged {
		c.source.backlogged = true
		s.backlog = append(s.backlog, c.source)
	}
}

// startHeld starts the held calls that need not wait any longer. A source that is served moves to the end of the backlog.
func (s *scheduler) startHeld() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.age()
	for i := 0; i < len(s.backlog); {
		src := s.backlog[i]
		switch {
		case src.held.Len() == 0:
			src.backlogged = false
			s.backlog = slices.Delete(s.backlog, i, i+1)
		case s.crowdsOut(src) && !s.spare(now):
			i++
		default:
			c := src.held.Remove(src.held.Front()).(*call)
			c.queued = nil
			s.start(now, c)
			close(c.started)
			s.backlog = append(slices.Delete(s.backlog, i, i+1), src)
		}
	}
	if len(s.backlog) > 0 {
		time.AfterFunc(share.Linger, s.startHeld)
	}
}

// leave ends a call, whether it is held or has started.
func (s *scheduler) leave(c *call) {
	s.mu.Lock()
	defer s.mu.Unlock()
	src := c.source
	src.calls--
	if src.calls == 0 {
		delete(s.sources, src.id)
	}
	if c.queued != nil {
		src.held.Remove(c.queued)
		return
	}
	now := s.age()
	price := s.price(now, c)
	if c.answered {
		s.prices.Add(src.id, 1, price)
	}
	s.work.Settle(src.id, workScale*c.pass.Work, workScale*price)
	s.flightTime.Add(src.id, c.flightTime(now))
	s.gate.Leave(now, c.pass, s.latencies.note(now, c, len(s.backlog) > 0))
	s.count(c, -1)
}

// noteOutcome records what the cluster has returned. A call without an outcome was never sent, and costs nothing.
func (c *call) noteOutcome(resultBytes int, err error) {
	c.sent = true
	c.answered = err == nil
	c.bytes += resultBytes
}

func (c *call) latency(now clock.Instant) time.Duration { return now.Sub(c.pass.Entered) }

// flightTime counts at most the second that an account covers, so that a few stalled calls do not look like a crowd.
func (c *call) flightTime(now clock.Instant) share.Work {
	return share.Work(min(c.latency(now), time.Second) / flightUnit)
}
