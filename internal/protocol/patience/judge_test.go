package patience

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/quorum"
)

const (
	second  = clock.Second
	timeout = 1600 * clock.Millisecond // a unit buys 100 ms
	term    = 30 * second
)

type bench struct {
	Judge

	now clock.Instant
}

// newBench returns a Judge that has just begun to time a request.
func newBench(t *testing.T, powers ...uint64) *bench {
	system, err := quorum.New(powers)
	require.NoError(t, err)
	b := &bench{now: clock.At(1)}
	b.Judge = New(system, len(powers), b.now)
	b.Advance(b.now, Position{}, timeout)
	b.Time(b.Stamp(b.now), timeout)
	return b
}

// pass has a turn now, and one every 100 ms.
func (b *bench) pass(d clock.Duration, p Position) {
	b.Advance(b.now, p, timeout)
	for range d / (second / 10) {
		b.now = b.now.Add(second / 10)
		b.Advance(b.now, p, timeout)
	}
}

func TestNextRequestInheritsTheWait(t *testing.T) {
	for name, c := range map[string]struct {
		served    []int
		age, want clock.Duration
	}{
		"without credit":       {nil, term, 3 * second},
		"less each started KB": {[]int{1, 8193}, term, 2 * second},
		"up to its own age":    {[]int{1}, second, second},
		"and saves no credit":  {[]int{math.MaxInt32}, term, 0},
	} {
		b := newBench(t, 1)
		b.pass(3*second, Position{})
		for _, bytes := range c.served {
			b.Served(bytes)
		}
		require.Equal(t, 3*second, b.Wait(), "the timed request gains nothing from others")

		b.Time(b.Stamp(b.now.Add(-c.age)), timeout)

		require.Equal(t, c.want, b.Wait(), name)
	}
}

func TestOwnDelaysDoNotCount(t *testing.T) {
	b := newBench(t, 1)
	arrived := b.Stamp(b.now)

	b.pass(term, Position{Isolated: true})
	require.Zero(t, b.Wait())

	b.pass(term, Position{Decided: 1})
	require.Equal(t, timeout/2, b.Wait(), "the executor has stalled")

	b.pass(0, Position{Decided: 1, Finished: 1})
	b.now = b.now.Add(term)
	b.pass(0, Position{Decided: 1, Finished: 1})
	require.Equal(t, timeout, b.Wait(), "the process was paused")
	require.Equal(t, timeout, b.Stamp(b.now).Sub(arrived))
}

func TestFillerIsNoLag(t *testing.T) {
	b := newBench(t, 1)

	for block := range uint64(30) {
		b.pass(second/10, Position{Decided: block + 3, Finished: block})
	}

	require.Equal(t, 3*second, b.Wait())
}

// Member 0 is the primary, and 1 its successor.
func TestPatience(t *testing.T) {
	for name, c := range map[string]struct {
		powers  []uint64
		records []clock.Duration
		want    clock.Duration
	}{
		"short records":                  {[]uint64{1, 1, 1, 1}, []clock.Duration{2: second, 3: second}, 3 * timeout},
		"the primary and its successor":  {[]uint64{1, 1, 1, 1}, []clock.Duration{0: term, 1: term}, 3 * timeout},
		"one other of four":              {[]uint64{1, 1, 1, 1}, []clock.Duration{3: 2 * second}, 8 * second},
		"an accomplice among seven":      {[]uint64{1, 1, 1, 1, 1, 1, 1}, []clock.Duration{3: term, 5: 2 * second}, 8 * second},
		"a member with too little power": {[]uint64{1, 3, 3, 1}, []clock.Duration{3: term}, 3 * timeout},
		"a primary that must be correct": {[]uint64{3, 1, 1, 1}, nil, 4 * term},
	} {
		b := newBench(t, c.powers...)
		copy(b.records, c.records)

		require.Equal(t, c.want, b.Patience(0, 1, timeout, term), name)
	}
}

func TestRecordLastsUntilTheNextTurn(t *testing.T) {
	b := newBench(t, 1, 1, 1, 1)
	b.pass(4*second, Position{})
	b.Blame(3)
	b.Rest()
	b.Blame(3)
	require.Equal(t, 16*second, b.Patience(0, 1, timeout, term))

	require.True(t, b.Depose(3, timeout, term))
	require.Equal(t, 4*term, b.Patience(0, 1, timeout, term))

	b.BeginTurn(3)
	require.Equal(t, 3*timeout, b.Patience(0, 1, timeout, term))
	require.False(t, b.Depose(3, timeout, term))
}
