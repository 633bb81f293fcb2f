package reads

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// reads makes some reads in turn, whose rounds get the given answers. It returns how many were ordered, and how many
// callers waited for a timeout.
func (f *fixture) reads(count int, rounds ...string) (ordered, waited int) {
	for range count {
		x, began := f.submit(Read{}), f.now
		atOnce := x.Outcome() != Open
		for i, m := 0, f.next(); m != nil; i, m = i+1, f.next() {
			f.round(m, rounds[i])
		}
		if x.Outcome() == Order {
			ordered++
		}
		if !atOnce && f.now.Sub(began) >= timeout {
			waited++
		}
	}
	return ordered, waited
}

// newOrderingFixture returns a Reader that knows that its four members accept ordered queries.
func newOrderingFixture(t *testing.T) *fixture {
	f := newFixture(t, 1, 1, 1, 1)
	f.orders = true
	f.reads(1, "aaaa")
	return f
}

// A series of slow reads costs one timeout and few probes, and the cheap reads after it are soon unordered again. A
// faulty member that answers at once changes nothing (spec Q3).
func TestSlowReadsDoNotSpoilFastOnes(t *testing.T) {
	for _, inTime := range []string{"    ", "x   "} {
		f := newOrderingFixture(t)
		for _, slow := range []int{1, 6, 1000, 2, 1} {
			before := f.Stats().Messages
			_, waited := f.reads(slow, inTime)
			require.Equal(t, 1, waited)
			require.LessOrEqual(t, int(f.Stats().Messages-before), 5+slow/probeEvery)

			ordered, _ := f.reads(200, "aaaa")
			require.LessOrEqual(t, ordered, min(slow, probeEvery), "after %d slow reads", slow)
		}
	}
}

// A slow query whose probe only the faster members answer in time is still a slow query (spec Q3).
func TestUnevenlySlowProbe(t *testing.T) {
	f := newOrderingFixture(t)
	f.reads(1, "    ")
	f.reads(5, "aa  ")
	ordered, _ := f.reads(200, "aaaa")
	require.LessOrEqual(t, ordered, 6)
}

// A faulty member helps every probe, and lets every other read time out. It withholds an answer that the quorum needs,
// or has the second round wait for a false block. Few callers wait for it (spec Q3).
func TestFaultyMemberCausesFewTimeouts(t *testing.T) {
	for _, rounds := range [][]string{{"aa  "}, {"aabx", "    "}} {
		f, timeouts := newOrderingFixture(t), 0
		f.reads(1, "    ")
		for range 1000 {
			f.now = f.now.Add(probePause)
			if f.policy.ordering {
				f.reads(1, "aa a")
			} else {
				_, waited := f.reads(1, rounds...)
				timeouts += waited
			}
		}
		require.Positive(t, timeouts)
		require.LessOrEqual(t, timeouts, 10, "%q", rounds)
	}
}
