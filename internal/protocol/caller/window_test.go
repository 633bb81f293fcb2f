package caller

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// pipe is a cluster that serves one client's requests in order, at a fixed rate and distance.
type pipe struct {
	*bench
	perSecond int
	delay     clock.Duration
	free      clock.Instant // when the requests so far will have been served
	calls     []*Call
	answers   []clock.Instant
}

func newPipe(t *testing.T, perSecond int) *pipe {
	b, x := opened(t, unauthenticated(1, 1, 1, 1))
	p := &pipe{bench: b, perSecond: perSecond, delay: 50 * clock.Millisecond}
	b.cfg.Bundle = 256
	b.pass(p.delay)
	b.answered(x)
	return p
}

// saturate keeps the client's queue full for some time, and returns the share of the rate that it has used.
func (p *pipe) saturate(d clock.Duration) float64 {
	served := 0
	for end := p.now.Add(d); p.now.Before(end); {
		for p.queue.len < 8 {
			p.submit(make([]byte, 500))
		}
		first, _ := p.turn()
		for _, x := range first {
			p.free = later(p.free, p.now).Add(clock.Duration(x.weight()) * clock.Second / clock.Duration(p.perSecond))
			p.calls = append(p.calls, x)
			p.answers = append(p.answers, p.free.Add(p.delay))
		}
		p.now = later(p.now, p.answers[0])
		served += p.calls[0].weight()
		p.answered(p.calls[0])
		p.calls, p.answers = p.calls[1:], p.answers[1:]
	}
	return float64(served) / d.Seconds() / float64(p.perSecond)
}

// Whatever the rate is or becomes, a client uses all of it and queues about a second of work (spec X2).
func TestWindowFollowsTheRate(t *testing.T) {
	p := newPipe(t, 0)
	for _, rate := range []int{5 << 10, 500 << 10, 50 << 10, 10 << 10} {
		p.perSecond = rate
		p.saturate(30 * clock.Second)

		require.Greater(t, p.saturate(20*clock.Second), 0.95, "%d bytes/s", rate)
		require.Less(t, p.window.latency, 1600*clock.Millisecond, "%d bytes/s", rate)
	}
}

// A longer route looks like a queue at first, but does not keep the window small.
func TestWindowRecoversOnALongerRoute(t *testing.T) {
	longtest.Slow(t)
	for _, longer := range []clock.Duration{clock.Second, 1100 * clock.Millisecond, 1500 * clock.Millisecond, 3 * clock.Second} {
		p := newPipe(t, 100<<10)
		p.saturate(10 * clock.Second)

		p.delay += longer
		p.saturate(90 * clock.Second)

		require.Greater(t, p.saturate(60*clock.Second), 0.7, "%v longer", longer)
	}
}

// Idle clients cannot burst together with the windows that each has earned alone.
func TestUnusedWindowLapses(t *testing.T) {
	p := newPipe(t, 500<<10)
	require.Equal(t, windowInitial, p.window.limit(p.now), "a short request proves no large window")

	p.saturate(5 * clock.Second)

	require.Greater(t, p.window.limit(p.now), 400<<10)
	require.Equal(t, windowInitial, p.window.limit(p.now.Add(2*windowLifetime)))
}

// The time of a view change is no queue.
func TestViewChangeKeepsTheWindow(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	b.window.base = clock.Millisecond
	b.pass(3 * clock.Second)
	b.turn()

	b.noteView(1, 1, b.now)
	b.noteView(2, 1, b.now)
	b.answered(x)

	require.Equal(t, windowInitial, b.window.limit(b.now))
}

// A queued call is divided to fit the window. Its operations keep their order, and those that wait can be withdrawn.
func TestQueuedCallIsDivided(t *testing.T) {
	p := newPipe(t, 0)
	var ops []*Op
	for i := range 40 {
		_, o := p.submit(slices.Repeat([]byte{byte(i)}, 1000))
		ops = append(ops, o)
	}

	first, _ := p.turn()
	require.Len(t, first, 3)
	require.Len(t, first[0].ops, 3)
	_, err := p.Cancel(ops[39], ErrClosed)
	require.Equal(t, ErrClosed, err)

	sent := 0
	for ; len(first) > 0; first, _ = p.turn() {
		for _, x := range first {
			for data := range x.req.Ops() {
				require.EqualValues(t, sent, data[0])
				require.Same(t, x, ops[sent].Call())
				sent++
			}
			p.answered(x)
		}
	}
	require.Equal(t, 39, sent)
	require.Zero(t, p.numberedBytes)
}

// A request that is never answered does not occupy the window permanently.
func TestStuckRequestLeavesTheWindow(t *testing.T) {
	p := newPipe(t, 0)
	stuck, _ := p.submit(make([]byte, 2*windowInitial))
	p.turn()
	x := p.submitted("next")

	for range 100 {
		p.pass(clock.Second)
		p.turn()
	}

	require.Equal(t, outstanding, x.state)
	p.answered(stuck)
	require.Zero(t, p.stuckBytes)
}

// A RetryMin that is meant as "never" does not overflow the allowed time, which would close the window permanently.
func TestHugeRetryMinKeepsTheWindow(t *testing.T) {
	cfg := config(1, 1, 1, 1)
	cfg.RetryMin = 100 * 365 * 24 * 3600 * clock.Second
	b, x := opened(t, cfg)

	b.pass(clock.Millisecond)
	b.answered(x)

	require.Equal(t, windowInitial, b.window.limit(b.now))
}

// One fast answer lets the window grow by a bounded factor.
func TestWindowGrowsGradually(t *testing.T) {
	p := newPipe(t, 0)
	x, _ := p.submit(make([]byte, windowInitial))
	p.turn()

	p.pass(p.delay)
	p.answered(x)

	require.InEpsilon(t, windowGrowth*windowInitial, p.window.limit(p.now), 0.05)
}

// A call has a backlog only if others are both ahead of it and behind it.
func TestBacklogNeedsCallsOnBothSides(t *testing.T) {
	b, first := opened(t, config(1, 1, 1, 1))
	second := b.submitted("second")
	b.turn()
	require.False(t, b.hasBacklog(second))

	b.submitted("queued")

	require.True(t, b.hasBacklog(second))
	require.False(t, b.hasBacklog(first))
}

// A request that has been built keeps its operations when it is queued again, however small the window has become.
func TestSealedCallIsNotDivided(t *testing.T) {
	p := newPipe(t, 0)
	x, _ := p.submit(make([]byte, smallLoad))
	p.submit(make([]byte, smallLoad))
	p.turn()
	p.agree(postponed(x, message.Postponement{}))
	require.Equal(t, queued, x.state)
	p.window.bytes = 1

	p.turn()

	require.Equal(t, outstanding, x.state)
	require.Len(t, x.ops, 2)
}

// A slow first answer does not let the client keep a long queue.
func TestBaseLatencyFalls(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	b.window.base = 10 * clock.Second

	b.pass(clock.Millisecond)
	b.answered(x)

	require.Equal(t, clock.Millisecond, b.window.base)
}
