package caller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
)

// routed simulates requests, by default 1 ms apart, to members with given latencies. A latency above the timeout is a
// miss.
type routed struct {
	route
	now   clock.Instant
	delay []clock.Duration

	silent map[int]bool
	pause  clock.Duration // between requests
}

const retry = 250 * clock.Millisecond

func newRouted(delay ...clock.Duration) *routed {
	return &routed{route: newRoute(len(delay), true), now: clock.At(1), delay: delay, pause: clock.Millisecond}
}

func (r *routed) send(requests int) (first []int) {
	first = make([]int, len(r.delay))
	for range requests {
		r.now = r.now.Add(r.pause)
		for i := range r.members {
			if !r.silent[i] {
				r.members[i].lastReply = r.now
			}
		}
		i, probe := r.pick(probeWaited, r.now)
		first[i]++
		if r.delay[i] >= retry {
			r.miss(i, probe, r.now)
		} else {
			r.hit(i, r.delay[i], r.now)
		}
	}
	return first
}

const (
	direct    = 2 * clock.Millisecond // at the primary
	forwarded = 3 * clock.Millisecond // through a backup
)

// The primary saves a hop, so latency alone finds it, also after a view change.
func TestRouteFindsThePrimary(t *testing.T) {
	r := newRouted(forwarded, forwarded, direct, forwarded)
	r.send(10_000)
	require.Equal(t, 2, r.best)
	r.delay = []clock.Duration{direct, forwarded, forwarded, forwarded}
	r.send(20_000)
	require.Equal(t, 0, r.best)
}

// A member that drops requests costs one request, and is then probed with exponential backoff.
func TestRouteLeavesTheDead(t *testing.T) {
	r := newRouted(retry, direct, forwarded, forwarded)
	first := r.send(100_000)
	require.Equal(t, 1, r.best)
	require.LessOrEqual(t, first[0], 8)
	require.GreaterOrEqual(t, first[0], 3, "but it is not given up permanently")
}

// A faulty member becomes the target by being fast, and then delays requests to just below the timeout. The next good
// probe of another member replaces it.
func TestRouteLeavesTheSlow(t *testing.T) {
	r := newRouted(direct, forwarded, forwarded, forwarded)
	r.send(5_000)
	require.Equal(t, 0, r.best)
	r.delay[0] = retry - 1
	require.Less(t, r.send(1_100)[0], 1_100)
	require.NotEqual(t, 0, r.best)
	require.Less(t, r.send(10_000)[0], 10)
}

// Probes become rare while they find no faster member. They return to their full rate as soon as the target slows down.
func TestRouteProbesRarelyWhileNothingChanges(t *testing.T) {
	r := newRouted(200*clock.Millisecond, 240*clock.Millisecond, 240*clock.Millisecond, 240*clock.Millisecond)
	r.pause = 200 * clock.Millisecond
	r.send(5_000)
	others := 4_000 - r.send(4_000)[0]
	require.Equal(t, 10, others, "one after each 80 s of waiting, in place of 10 s")

	r = newRouted(direct, forwarded, forwarded, forwarded)
	r.pause = 200 * clock.Millisecond
	r.send(5_000)
	for r.send(1)[0] == 1 { // up to a probe
	}
	r.delay[0] = 2 * forwarded
	r.send(probeRequests)
	require.NotEqual(t, 0, r.best)
}

// A faulty member that is fast only when it is probed gets only a small share of the requests.
func TestRouteIsNotAttracted(t *testing.T) {
	r := newRouted(forwarded, forwarded, forwarded, forwarded)
	faulty := 0
	for range 50_000 {
		r.delay[3] = clock.Millisecond
		if r.best == 3 {
			r.delay[3] = retry
		}
		faulty += r.send(1)[3]
	}
	require.Less(t, faulty, 15)
}

// A miss is forgotten after the member has served well for some time.
func TestRouteForgives(t *testing.T) {
	r := newRouted(direct)
	r.members[0].misses = 2
	r.members[0].since = r.now
	r.send(10_001)
	require.Equal(t, 1, r.members[0].misses)
	r.send(10_001)
	require.Zero(t, r.members[0].misses)
}

// If all members fail, each is tried in turn, and the first to recover is found.
func TestRouteTriesAll(t *testing.T) {
	r := newRouted(retry, retry, retry, retry)
	for i, n := range r.send(40) {
		require.Equal(t, 10, n, "member %d", i)
	}
	r.delay[2] = direct
	r.send(8)
	require.Equal(t, 2, r.best)
}

// Requests that time out together count as one miss.
func TestRouteMissesOfOneTime(t *testing.T) {
	r := newRouted(direct, direct, direct, direct)
	for range 100 {
		r.miss(0, false, r.now)
	}
	require.Equal(t, 1, r.best)
	require.Equal(t, 1, r.members[0].misses)
	require.Zero(t, r.members[1].misses)
}

func TestRouteOfOne(t *testing.T) {
	r := newRouted(direct)
	require.Equal(t, []int{1000}, r.send(1000))
	r.miss(0, false, r.now)
	require.Equal(t, 0, r.best)
}

// If backups cannot forward requests, they are never probed, because a backup would suspect the primary of censoring
// the probe (spec X6, T1). A late primary is not replaced by a backup either.
func TestRouteTriesNoBackupThatCannotRelay(t *testing.T) {
	r := newRouted(direct, retry, retry, retry)
	r.forwarding = false
	require.Equal(t, []int{10_000, 0, 0, 0}, r.send(10_000))
	r.delay[0] = retry
	require.Equal(t, []int{1000, 0, 0, 0}, r.send(1000))
}

// A silent member is not probed until it replies again.
func TestRouteTriesNobodyWhoIsSilent(t *testing.T) {
	r := newRouted(direct, forwarded, direct/2, forwarded)
	r.silent = map[int]bool{2: true}
	first := r.send(10_000)
	require.Zero(t, first[2])
	require.Positive(t, first[1])
	r.silent = nil
	r.send(10_000)
	require.Equal(t, 2, r.best)
}

// Lucky probes do not take a client away from the primary, but a backup that is always faster does.
func TestLuckyProbes(t *testing.T) {
	r, now := routeTo(config(1, 1, 1, 1).Members, true), clock.At(1)
	r.hit(0, 20*clock.Millisecond, now)
	for _, d := range []clock.Duration{5, 5, 5, 20, 5, 5, 5} {
		r.hit(1, d*clock.Millisecond, now)
		require.Zero(t, r.best)
	}
	r.hit(1, 5*clock.Millisecond, now)
	require.Equal(t, 1, r.best)
}
