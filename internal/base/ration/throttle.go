package ration

import (
	"sync"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// These bound the clients' rate, in bytes per second.
const (
	// A connection that is read more slowly reaches the write timeout of package tcp. Its client then connects again,
	// and sends almost as much into the new socket's buffer.
	connectionRateMin = 16 << 10
	// All clients together may always send the members' bytes divided by this.
	memberDivisor = 8
	// At this rate the throttle turns off.
	jointRateMax = 128 << 20
)

// In each tick, the rate falls or rises by a fraction of itself. It is steady if bodies are late 5% of the time.
const (
	fallDivisor = 4
	riseDivisor = 64
	// A replica that has work and gets no bodies learns nothing about its link. The rate still rises, because that
	// state can be permanent if clients do not sign (spec X6).
	stalledDivisor = 512
)

// recheck is how soon a paused connection notices that the rate has risen.
const recheck = 500 * clock.Millisecond

// Throttle keeps clients from crowding the members' blocks out of a backup's incoming link (spec D5). TCP divides a
// link equally among connections, so the only way to favour the members is to read the clients more slowly.
//
// While the throttle is on, a client's connection pauses after each frame. The paused connections share a rate, which
// falls while bodies are late and rises otherwise.
//
// The zero value is off. The methods are safe for concurrent use, except that calls of Observe must not overlap.
type Throttle struct {
	clientBytes, memberBytes atomic.Int64 // since the last sample
	on                       atomic.Bool  // connections pause; it is never set at a primary

	// Only Observe uses these.
	view  message.View
	last  Supply
	gauge gauge

	mu      sync.Mutex
	sampled clock.Instant // only Observe writes it
	rate    int64         // 0 if there is no limit
	granted int64         // the integral of the rate up to the last sample, in bytes
	paused  int64         // connections
}

// Pause is the time for which a connection is not read after a frame.
type Pause struct {
	granted  int64         // it ends when the throttle has granted so many bytes
	deadline clock.Instant // or at this time
}

// FromMember counts a member's frame.
func (t *Throttle) FromMember(bytes int) { t.memberBytes.Add(int64(bytes)) }

// FromClient counts a client's frame, valid or not, after it has been handled. If it returns true, the connection must
// Begin a pause.
func (t *Throttle) FromClient(bytes int) bool {
	t.clientBytes.Add(int64(bytes))
	return t.on.Load()
}

// Begin begins the pause after a frame. The caller must call Wait until that returns 0.
//
// The pause lasts as long as the frame would take at an equal share of the rate. So short frames do not wait behind
// long ones, and connections that pause at the same moment resume one after the other.
func (t *Throttle) Begin(now clock.Instant, bytes int) Pause {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.paused++
	longest := transferTime(int64(bytes), connectionRateMin)
	return Pause{granted: t.grantedBy(now) + int64(bytes)*t.paused, deadline: now.Add(longest)}
}

// Wait returns 0 if the pause has ended, and otherwise the time after which to ask again. The caller should also ask
// when the replica has entered a view, because a primary pauses nobody.
func (t *Throttle) Wait(now clock.Instant, p Pause) clock.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	owed := p.granted - t.grantedBy(now)
	if !t.on.Load() || owed <= 0 || !now.Before(p.deadline) {
		t.paused--
		return 0
	}
	return min(transferTime(min(owed, t.rate), t.rate), p.deadline.Sub(now), recheck)
}

// Observe adapts the rate. The protocol loop calls it in each turn with the entered view. It calls supply only once in
// a tick, and when the view has changed.
func (t *Throttle) Observe(now clock.Instant, view message.View, supply func() Supply) {
	elapsed := now.Sub(t.sampled)
	if elapsed < tick && view == t.view {
		return
	}
	if view != t.view || elapsed > clock.Second {
		t.view = view
		t.gauge = gauge{} // the old primary, or a pause of this process, may be why bodies were late
	}
	s := supply()
	late := t.gauge.late(now, s)
	ticks := int64(min(max((elapsed+tick/2)/tick, 1), ticksPerSecond))
	clientBytes := t.clientBytes.Swap(0)
	memberBytes := t.memberBytes.Swap(0)
	primaryRuns := s.Heard != t.last.Heard // the bodies of one that has crashed are late on any link
	stalled := !s.Idle && s.Received <= t.last.Received
	t.last = s

	t.mu.Lock()
	defer t.mu.Unlock()
	t.granted = t.grantedBy(now)
	t.sampled = now
	for range ticks {
		t.gauge.add(clientBytes/ticks, memberBytes/ticks, late)
		t.rate = t.nextRate(late, stalled)
	}
	if t.rate == 0 && primaryRuns && t.gauge.crowded() {
		t.rate = int64(t.gauge.clients)
	}
	t.on.Store(t.rate > 0 && !s.Primary)
}

// nextRate returns the rate after one more tick.
func (t *Throttle) nextRate(late, stalled bool) int64 {
	switch {
	case t.rate == 0:
		return 0
	case late:
		least := max(max(t.paused, 1)*connectionRateMin, int64(t.gauge.members)/memberDivisor)
		return max(t.rate-t.rate/fallDivisor, least)
	case t.rate >= jointRateMax:
		return 0
	case stalled:
		return t.rate + t.rate/stalledDivisor
	}
	return t.rate + t.rate/riseDivisor
}

// grantedBy returns the integral of the rate up to now.
func (t *Throttle) grantedBy(now clock.Instant) int64 {
	return t.granted + int64(float64(t.rate)*now.Sub(t.sampled).Seconds())
}

// transferTime returns the time for some bytes at a rate, rounded up to a microsecond.
func transferTime(bytes, rate int64) clock.Duration {
	const microseconds = 1_000_000
	return clock.Duration((bytes*microseconds+rate-1)/rate) * (clock.Second / microseconds)
}
