package reads

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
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

// beginProbe submits reads that are ordered at once, until one of them is also a probe.
func (f *fixture) beginProbe(t *testing.T) {
	for !f.policy.probing {
		require.Equal(t, Order, f.submit(Read{}).Outcome())
	}
}

// await lets time pass, during which the Reader may only retransmit a message.
func (f *fixture) await(t *testing.T, m *message.Read, d clock.Duration) {
	end := f.now.Add(d)
	for out := f.Output(f.now); ; out = f.Output(f.now) {
		for _, p := range out.Send {
			require.Equal(t, m.ID, p.Read.ID)
			require.Equal(t, m.Queries, p.Read.Queries)
		}
		require.False(t, out.Next.IsZero(), "the read has ended")
		if out.Next.After(end) {
			break
		}
		f.now = out.Next
	}
	f.now = end
}

// A slow read is only retransmitted, and the reads after it are not ordered either. A faulty member that answers or abstains at
// once changes nothing, and neither do members that need up to another timeout (spec Q3).
func TestSlowReadIsNotOrdered(t *testing.T) {
	for _, faulty := range [][]string{nil, {}, {"x"}} {
		for _, took := range []clock.Duration{timeout - 1, timeout + 1, 8 * clock.Second} {
			f := newOrderingFixture(t)
			x := f.submit(Read{})
			m := f.next()
			if faulty != nil {
				f.say(0, m, 0, faulty...)
			}

			f.await(t, m, took)
			f.round(m, " aa ")
			f.await(t, m, min(took, 4*clock.Second)-1)
			f.round(m, "   a")

			require.Equal(t, Answered, x.Outcome())
			ordered, _ := f.reads(20, "aaaa")
			require.Zero(t, ordered)
		}
	}
}

// A faulty member cannot stall a slow read. If it withholds an answer that the quorum needs, the query is ordered after another
// timeout. If the answers differ, it is ordered without a second round. Either way the others are told to stop (spec Q3, Q8).
func TestSlowReadThatFailsIsOrdered(t *testing.T) {
	const took = 8 * clock.Second
	for _, letters := range []string{" aa ", " aab"} {
		f := newOrderingFixture(t)
		x := f.submit(Read{})
		m := f.next()
		began := f.now
		f.await(t, m, took)

		f.round(m, letters)

		require.Nil(t, f.next())
		require.Equal(t, Order, x.Outcome())
		require.LessOrEqual(t, f.now.Sub(began), took+4*clock.Second)
		require.Equal(t, []uint64{m.ID}, f.withdrawn)
	}
}

// A client that reaches only its home orders the query, because that member's result suffices (spec Q3, H5).
func TestReadThroughTheHomeAlone(t *testing.T) {
	for letters, want := range map[string]Outcome{"a   ": Order, " a  ": Open} {
		f := newOrderingFixture(t)
		f.cfg.Home = key(1)
		x := f.submit(Read{})

		f.round(f.next(), letters)
		f.next()

		require.Equal(t, want, x.Outcome())
	}
}

// Slow reads do not keep a client's further reads from being sent, up to a limit (spec Q3, D1).
func TestSlowReadsLeaveSpace(t *testing.T) {
	f := newOrderingFixture(t)
	sent := map[uint64]bool{}
	for range 100 {
		f.submit(Read{})
		for range 2 {
			for _, p := range f.Output(f.now).Send {
				sent[p.Read.ID] = true
			}
			f.now = f.now.Add(timeout)
		}
	}

	require.Len(t, sent, batchesMax+slowBatchesMax)
}

// If one caller of a slow READ leaves, that READ is withdrawn, and the others go on without its query, and without new ones
// (spec Q8).
func TestOthersGoOnWithoutACanceledRead(t *testing.T) {
	f := newOrderingFixture(t)
	slow := f.submit(Read{Query: []byte("slow")})
	short := f.submit(Read{Query: []byte("short")})
	f.next()

	f.Cancel(slow)
	f.now = f.now.Add(timeout)
	f.submit(Read{Query: []byte("new")})
	m := f.Output(f.now).Send[2].Read // after the withdrawal and the new read
	f.round(m, "aaa ")

	require.Equal(t, [][]byte{[]byte("short")}, m.Queries)
	require.Equal(t, Answered, short.Outcome())
}

// A quick read costs no withdrawal, although one member has not answered.
func TestQuickReadIsNotWithdrawn(t *testing.T) {
	f := newOrderingFixture(t)

	f.reads(3, "aaa ")

	require.Empty(t, f.withdrawn)
}

// A probe has no caller who could give up an endless query, so it is withdrawn after one timeout (spec Q3).
func TestSlowProbeIsWithdrawn(t *testing.T) {
	f := newOrderingFixture(t)
	f.reads(1, "aa  ")
	f.beginProbe(t)
	m := f.next()

	require.Nil(t, f.next())

	require.Contains(t, f.withdrawn, m.ID)
	require.False(t, f.policy.probing)
}

// The ordered round of a slow certified read lasts long enough for its query (spec Q7).
func TestOrderedRoundAwaitsSlowQuery(t *testing.T) {
	const took = 20 * clock.Second
	f := newOrderingFixture(t)
	f.submit(Read{Certification: new(Certification)})
	m := f.next()
	f.await(t, m, took)
	for member := range 4 {
		a := &message.Answers{ID: m.ID, Ordered: true, List: [][]byte{{0, byte(member)}}, Sigs: make([][message.SignatureSize]byte, 1)}
		f.Hear(member, a, f.now)
	}

	out := f.Output(f.now)

	require.Len(t, out.Order, 1)
	require.Greater(t, out.Next.Sub(f.now), took)
}

// A faulty member helps every probe, and lets every other read time out. It withholds an answer that the quorum needs,
// or has the second round wait for a false block. Few callers wait for it (spec Q3).
func TestFaultyMemberCausesFewTimeouts(t *testing.T) {
	for _, rounds := range [][]string{{"aa  "}, {"aabx", "    "}} {
		f, timeouts := newOrderingFixture(t), 0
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
