package ration

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// backup drives a throttle tick by tick.
type backup struct {
	Throttle

	now     clock.Instant
	entered message.View
	supply  Supply
}

// traffic is what arrives at a backup. Unless it says otherwise, the primary proposes a block in each tick.
type traffic struct {
	clients, members int         // bytes per second
	delay            message.Seq // of each body, in ticks
	noBlocks         bool
	noStatus         bool
}

var (
	flood   = traffic{clients: 2 << 20, members: 1 << 20, delay: 8}
	healthy = traffic{clients: 100 << 20, members: 1 << 20, delay: 1}
)

func newBackup() *backup { return &backup{now: clock.At(1), supply: Supply{Patience: 2 * tick}} }

func (b *backup) run(length clock.Duration, x traffic) {
	s := &b.supply
	for range length / tick {
		b.now = b.now.Add(tick)
		b.FromClient(x.clients / ticksPerSecond)
		b.FromMember(x.members / ticksPerSecond)
		if !x.noBlocks {
			s.Expected++
			s.Received = max(s.Received, s.Expected-min(x.delay, s.Expected))
		}
		if !x.noStatus {
			s.Heard = b.now
		}
		b.observe()
	}
}

func (b *backup) observe() { b.Observe(b.now, b.entered, func() Supply { return b.supply }) }

// ticksUntilEnd returns how long each of some pauses lasts.
func (b *backup) ticksUntilEnd(x traffic, pauses ...Pause) []int {
	ticks := make([]int, len(pauses))
	for n, left := 1, len(pauses); left > 0; n++ {
		b.run(tick, x)
		for i, p := range pauses {
			if ticks[i] == 0 && b.Wait(b.now, p) == 0 {
				ticks[i] = n
				left--
			}
		}
	}
	return ticks
}

// The throttle starts only if bodies are late and clients may be the reason (spec D5).
func TestThrottleStarts(t *testing.T) {
	for name, c := range map[string]struct {
		traffic
		length clock.Duration
		want   bool
	}{
		"flood":                   {flood, clock.Second, true},
		"short delay":             {flood, clock.Second / 4, false},
		"heavy reads":             {healthy, 10 * clock.Second, false},
		"link full of blocks":     {traffic{clients: 1 << 20, members: 2 << 20, delay: 8}, 10 * clock.Second, false},
		"few bytes from everyone": {traffic{clients: 8 << 10, delay: 8}, 10 * clock.Second, false},
	} {
		b := newBackup()
		b.run(c.length, c.traffic)
		require.Equal(t, c.want, b.FromClient(0), name)
	}
}

// A primary crashes between a header and its body, and all clients broadcast their requests.
func TestThrottleIgnoresACrashedPrimary(t *testing.T) {
	b := newBackup()
	b.run(clock.Second, healthy)

	b.run(5*clock.Second, traffic{clients: 10 << 20, noBlocks: true, noStatus: true})
	require.False(t, b.FromClient(0))

	b.entered++
	b.run(tick, healthy)
	require.False(t, b.FromClient(0))
}

func TestThrottleFollowsTheBodies(t *testing.T) {
	b := newBackup()

	b.run(5*clock.Second, flood)
	require.InEpsilon(t, flood.members/8, b.rate, 0.01)

	b.run(5*clock.Second, traffic{delay: 8})
	require.EqualValues(t, 16<<10, b.rate)

	b.run(20*clock.Second, healthy)
	require.False(t, b.FromClient(0))
}

func TestThrottleOutlastsAStall(t *testing.T) {
	for _, idle := range []bool{false, true} {
		b := newBackup()
		b.run(5*clock.Second, flood)
		b.supply.Received = b.supply.Expected
		b.supply.Idle = idle

		b.run(30*clock.Second, traffic{noBlocks: true})
		require.Equal(t, !idle, b.FromClient(0))

		b.run(120*clock.Second, traffic{noBlocks: true})
		require.False(t, b.FromClient(0))
	}
}

// Long frames resume one after the other at the joint rate, and a short one does not wait for them.
func TestPausesShareTheRate(t *testing.T) {
	b := newBackup()
	b.run(5*clock.Second, flood)
	long := flood.members / 8

	ticks := b.ticksUntilEnd(flood, b.Begin(b.now, long), b.Begin(b.now, long), b.Begin(b.now, long), b.Begin(b.now, 200))

	require.InDeltaSlice(t, []int{32, 64, 96, 1}, ticks, 1)
	require.Zero(t, b.paused)
}

// A faulty primary keeps bodies late, and its accomplices crowd the backup just when a victim's frames arrive.
func TestPausesAreBounded(t *testing.T) {
	b := newBackup()
	withheld := traffic{clients: 1 << 20, delay: 8}
	b.run(5*clock.Second, withheld)
	var pauses []Pause
	for range 1000 {
		pauses = append(pauses, b.Begin(b.now, 1))
	}
	pauses = append(pauses, b.Begin(b.now, 32<<10), b.Begin(b.now, 256<<10))

	ticks := b.ticksUntilEnd(withheld, pauses...)

	require.Equal(t, []int{2 * ticksPerSecond, 16 * ticksPerSecond}, ticks[1000:])
}

// If a crowd reached the longest pause together, all of its sockets would refill at once.
func TestACrowdResumesInTurn(t *testing.T) {
	b := newBackup()
	b.run(5*clock.Second, flood)
	var pauses []Pause
	for range 1000 {
		pauses = append(pauses, b.Begin(b.now, 64<<10))
	}

	ticks := b.ticksUntilEnd(flood, pauses...)

	require.Less(t, ticks[500], ticks[999])
}

func TestPrimaryEndsAllPauses(t *testing.T) {
	b := newBackup()
	b.run(5*clock.Second, flood)
	pause := b.Begin(b.now, 1<<20)
	require.Positive(t, b.Wait(b.now, pause))

	b.entered++
	b.supply.Primary = true
	b.observe()

	require.Zero(t, b.Wait(b.now, pause))
	require.False(t, b.FromClient(1<<20))
}

// BenchmarkThrottleOff measures what a frame and a turn cost on a healthy link.
func BenchmarkThrottleOff(t *testing.B) {
	b := newBackup()
	for t.Loop() {
		b.now = b.now.Add(clock.Millisecond / 10)
		b.FromClient(100)
		b.observe()
	}
}
