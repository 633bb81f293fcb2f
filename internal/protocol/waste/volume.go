package waste

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/flow"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A member can invent clients, whose requests are valid and so cost it no debt. But a correct member limits the bytes
// that it forwards (spec T9), and this file mirrors that limit. The mirror depends neither on the sender's round trips nor
// on its view, because the receiver knows neither.
//
// The sender is charged many times the size of a client's request, and gets that back once the request is decided. The
// mirror counts only the size, unless the pool has dropped the request. That saves it from remembering the useful ones.

const (
	// linkBytes is what a stalled link holds with the default limits: a send queue, and the buffers of two sockets. An
	// unused allowance is saved up to this, because all of it may arrive at once.
	linkBytes = 80 << 20
	// reportsPerFloor bounds the overdue reports of a correct member. Three rules send one in each half timeout, and a
	// complaint is rarer (spec T9, T11, T13).
	reportsPerFloor = 8
	// refundFactor is how often a decided byte reduces the sender's charge: as part of a block, and of a forwarded request.
	refundFactor = 2
	// droppedMax is how many dropped requests of a member are remembered at least. A correct member's charge allows fewer.
	droppedMax = 2048
)

// volume is the part of a member's account that counts the bytes of its requests.
type volume struct {
	bytes    int64         // that exceed the allowance; negative if some of that is saved
	proposed int64         // Ledger.proposed at the last update
	updated  clock.Instant // the time of that update
	reported clock.Instant // until when the free reports are used up

	dropped [2]map[requestKey]int // the sizes of the recent requests that the pool has dropped, and of those before them
}

type requestKey struct {
	client  message.PublicKey
	session message.SessionID
	number  uint64
}

// forwardRate returns the most bytes per second that time alone lets a correct member forward. The cold limit grows with
// the round trip, and so does the time in which it drains, so one of the extremes gives the most. The margin is for
// statements (spec F2), and for clocks that run at different speeds.
func forwardRate(floor clock.Duration) int64 {
	rate := func(trip clock.Duration) int64 {
		period := max(flow.FlightTime(floor, trip, 0), clock.Microsecond)
		return int64(flow.ColdLimit(trip)) * int64(clock.Second) / int64(period)
	}
	most := max(rate(0), rate(clock.Second))
	return most + most/16
}

// forwardBurst returns the most that one of n correct members is charged at once. Its last request may exceed the cold limit,
// and it may decide a block before the primary does.
func forwardBurst(blockBytes, n int) int64 {
	return int64(flow.ColdLimit(clock.Second)) + int64(flow.CopyCost(blockBytes, n)) + refundFactor*int64(blockBytes)
}

// addVolume counts a member's requests. A report is free, because its size has no other limit than that of a request.
func (l *Ledger) addVolume(now clock.Instant, s *state, v *volume, m *message.Requests) {
	if m.Overdue && len(m.List) == 1 && v.reported.Sub(now) < l.cfg.Floor {
		v.reported = now.Add(max(v.reported.Sub(now), 0) + l.cfg.Floor/reportsPerFloor)
		return
	}
	l.payVolume(now, v)
	for i := range m.List {
		l.count(s, v, m.List[i].Size())
	}
}

// count adds bytes, up to what the longest pause pays off.
func (l *Ledger) count(s *state, v *volume, bytes int) {
	v.bytes = min(v.bytes+int64(bytes), s.forwardBurst+l.forwardRate*int64(pauseMax/clock.Second))
}

// OnDropped counts the rest of the sender's charge for those forwarded requests of a member that the pool lacks.
func (l *Ledger) OnDropped(now clock.Instant, m message.Verified, lacks func(*message.Request) bool) {
	s := l.current()
	a := s.account(m.From())
	q := m.Message().(*message.Requests)
	if a == nil || s.Lagging || q.Overdue && len(q.List) == 1 {
		return
	}
	own := s.Members.At(s.Members.Index(m.From())).Key
	a.mu.Lock()
	defer a.mu.Unlock()
	l.payVolume(now, &a.volume)
	for i := range q.List {
		if r := &q.List[i]; r.Client != own && lacks(r) {
			a.volume.remember(r)
			l.count(s, &a.volume, flow.CopyCost(r.Size(), s.Members.Len())-r.Size())
		}
	}
}

func (v *volume) remember(r *message.Request) {
	if v.dropped[0] == nil || len(v.dropped[0]) == droppedMax {
		v.dropped[1] = v.dropped[0]
		v.dropped[0] = make(map[requestKey]int)
	}
	v.dropped[0][requestKey{r.Client, r.Session, r.Number}] = r.Size()
}

// refundDropped takes that back for the decided requests, which their clients may have given the primary too. Only the
// protocol loop uses the maps.
func (a *account) refundDropped(decided []message.Request, n int) {
	refund := 0
	for _, sizes := range a.volume.dropped {
		for i := 0; i < len(decided) && len(sizes) > 0; i++ {
			r := &decided[i]
			key := requestKey{r.Client, r.Session, r.Number}
			if size, known := sizes[key]; known && size <= r.Size() {
				refund += flow.CopyCost(size, n) - size
				delete(sizes, key)
			}
		}
	}
	if refund > 0 {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.volume.bytes -= int64(refund)
	}
}

// payVolume subtracts what the member may have forwarded since the last call.
func (l *Ledger) payVolume(now clock.Instant, v *volume) {
	proposed := l.proposed.Load()
	passed := max(now.Sub(v.updated), 0).Truncate(clock.Millisecond)
	forTime := min(passed, 3600*clock.Second).Milliseconds() * l.forwardRate / 1000
	v.bytes = max(v.bytes-forTime-refundFactor*(proposed-v.proposed), -linkBytes)
	v.proposed = proposed
	v.updated = v.updated.Add(passed)
}

// volumePause returns for how long a link must pause for its volume. Decided blocks may end that sooner.
func (l *Ledger) volumePause(now clock.Instant, s *state, v *volume) clock.Duration {
	if v.bytes > s.forwardBurst {
		l.payVolume(now, v)
	}
	return clock.Duration(max(v.bytes-s.forwardBurst, 0) * int64(clock.Second) / l.forwardRate)
}
