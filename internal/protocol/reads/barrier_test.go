package reads

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// member is the Barrier of member 0, which has executed block 5 of epoch 1. The test plays the others.
type member struct {
	*Barrier
	Standing

	now clock.Instant
}

func newMember(t *testing.T, powers ...uint64) *member {
	return &member{
		Barrier:  NewBarrier(key(1), membersOf(t, 1, powers...), 0),
		Standing: Standing{Point: Point{Epoch: 1, Seq: 5}, Executed: 5, Reached: true, MayOrder: true},
		now:      clock.At(int64(clock.Second)),
	}
}

func (m *member) output() BarrierOutput { return m.Output(m.now, m.Standing) }

// begin adds a caller, and returns its round once that has begun.
func (m *member) begin() uint64 {
	round := m.Join()
	m.output()
	return round
}

func (m *member) tell(from int, round uint64, seq message.Seq) {
	m.Hear(key(1+from), &message.ReadPoint{ID: round, Epoch: 1, Seq: seq})
}

// A round needs the points of a quorum that this member has executed. Those of other rounds and epochs, of abstainers, of
// observers and of strangers do not count (spec Q9).
func TestBarrierCountsPoints(t *testing.T) {
	for name, tc := range map[string]struct {
		from   int
		point  message.ReadPoint
		passes bool
	}{
		"executed":    {2, message.ReadPoint{ID: 1, Epoch: 1, Seq: 5}, true},
		"ahead":       {2, message.ReadPoint{ID: 1, Epoch: 1, Seq: 6}, false},
		"twice":       {1, message.ReadPoint{ID: 1, Epoch: 1}, false},
		"other round": {2, message.ReadPoint{ID: 0, Epoch: 1}, false},
		"other epoch": {2, message.ReadPoint{ID: 1, Epoch: 2}, false},
		"abstains":    {2, message.ReadPoint{ID: 1, Epoch: 1, Abstains: true}, false},
		"observer":    {4, message.ReadPoint{ID: 1, Epoch: 1}, false},
		"stranger":    {9, message.ReadPoint{ID: 1, Epoch: 1}, false},
	} {
		m := newMember(t, 1, 1, 1, 1, 0)
		round := m.begin()
		m.tell(1, round, 5)

		m.Hear(key(1+tc.from), &tc.point)

		require.Equal(t, tc.passes, m.output().Passed == round, name)
	}
}

// A member that abstains does not count itself (spec Q2, Q9).
func TestBarrierOfALearner(t *testing.T) {
	m := newMember(t, 1, 1, 1, 1)
	m.Point.Abstains = true
	round := m.begin()
	m.tell(1, round, 5)
	m.tell(2, round, 5)
	require.Zero(t, m.output().Passed)

	m.tell(3, round, 5)

	require.Equal(t, round, m.output().Passed)
}

// Neither points nor an ordered request count while the state may have been forged in an earlier epoch. The round looks again
// without an input (spec G16, Q9).
func TestBarrierAwaitsItsEpoch(t *testing.T) {
	m := newMember(t, 1)
	m.Reached = false
	round := m.begin()
	m.Ordered(round, true, m.now)
	out := m.output()
	require.Equal(t, BarrierOutput{Round: round, Next: m.now.Add(barrierPatience)}, out)

	m.Reached = true

	require.Equal(t, round, m.output().Passed)
}

// A false low point does not let a lagging member pass, and a false high one is not awaited (spec Q9).
func TestBarrierAgainstFalsePoints(t *testing.T) {
	for _, claim := range []message.Seq{0, 1 << 60} {
		m := newMember(t, 1, 1, 1, 1)
		round := m.begin()
		m.tell(3, round, claim)
		m.tell(1, round, 7)
		m.tell(2, round, 7)
		require.Zero(t, m.output().Passed)

		m.Executed = 7

		require.Equal(t, round, m.output().Passed)
	}
}

// A caller that comes during a round waits for the next, which all such callers share. The points of an earlier epoch are
// discarded (spec Q9).
func TestBarrierRounds(t *testing.T) {
	m := newMember(t, 1, 1, 1, 1)
	first := m.begin()
	second := m.begin()
	require.Equal(t, first+1, second)
	require.Equal(t, second, m.begin())

	m.tell(1, first, 5)
	m.tell(2, first, 5)
	out := m.output()

	require.Equal(t, first, out.Passed)
	require.Equal(t, second, out.Round)
	require.Equal(t, []message.PublicKey{key(2), key(3)}, out.Ask, "member 3 still owes an answer")

	m.tell(3, first, 5)
	require.Equal(t, []message.PublicKey{key(4)}, m.output().Ask)

	m.tell(1, second, 5)
	m.SetMembers(membersOf(t, 2, 1, 1, 1, 1))
	m.tell(2, second, 5)
	out = m.output()
	require.Zero(t, out.Passed)
	require.Len(t, out.Ask, 3)
}

// A point that is not reached is asked for again, because a view change may lower it. The round also orders a request, whose
// execution ends only that round (spec Q9).
func TestBarrierOrdersWhenPointsDoNotSuffice(t *testing.T) {
	m := newMember(t, 1, 1, 1, 1)
	first := m.begin()
	m.tell(1, first, 5)
	m.tell(2, first, 6)
	require.False(t, m.output().Order)

	m.now = m.output().Next
	out := m.output()
	require.True(t, out.Order)
	require.Equal(t, []message.PublicKey{key(3), key(4)}, out.Ask)

	m.tell(2, first, 5)
	second := m.Join()
	require.Equal(t, first, m.output().Passed)
	m.Ordered(first, true, m.now)
	require.Zero(t, m.output().Passed)

	m.now = m.now.Add(barrierPatience)
	require.True(t, m.output().Order)
	m.Ordered(second, false, m.now)
	require.False(t, m.output().Order, "a failed request is not repeated at once")
	m.now = m.now.Add(barrierPatience)
	require.True(t, m.output().Order)
	m.Ordered(second, true, m.now)
	require.Equal(t, second, m.output().Passed)
}

// An answer to another round draws no second question, so a faulty member cannot make this one exceed its allowance (spec Q9).
func TestBarrierAsksOnceInARound(t *testing.T) {
	m := newMember(t, 1, 1, 1, 1)
	round := m.begin()

	m.tell(1, round-1, 5)

	require.Empty(t, m.output().Ask)
}

// Members of release 0.9 never answer. They are asked rarely, and reads are then ordered at once. A new link is asked again
// (spec Q9).
func TestBarrierBesideSilentMembers(t *testing.T) {
	m := newMember(t, 1, 1, 1, 1)
	var questions, waits int
	for range 6000 {
		round := m.Join()
		out := m.output()
		if !out.Order {
			waits++
			questions += len(out.Ask)
			m.now = out.Next
			out = m.output()
		}
		questions += len(out.Ask)
		m.now = m.now.Add(10 * clock.Millisecond)
		m.Ordered(round, true, m.now)
		require.Equal(t, round, m.Output(m.now, m.Standing).Passed)
	}
	require.Equal(t, 1, waits)
	require.Equal(t, 3*9, questions, "in a minute")

	m.LinkUp(key(2))
	m.Join()
	require.Equal(t, []message.PublicKey{key(2)}, m.output().Ask)
}

// Without callers nothing is sent, and below the level of ordered queries nothing is ordered.
func TestBarrierRests(t *testing.T) {
	m := newMember(t, 1, 1, 1, 1)
	m.MayOrder = false
	first := m.begin()
	second := m.begin()
	m.now = m.now.Add(clock.Second)
	require.False(t, m.output().Order)

	m.Leave(second)
	m.Leave(first)

	require.Zero(t, m.output())
}

// However fast the members answer, the rounds stay within their allowance (spec Q9, D6).
func TestBarrierKeepsItsAllowance(t *testing.T) {
	m := newMember(t, 1)
	began := m.now
	const rounds = 3000
	for range rounds {
		m.Join()
		for out := m.output(); out.Passed == 0; out = m.output() {
			m.now = out.Next
		}
	}

	require.Equal(t, (rounds-1)*RoundPause-RoundBurst, m.now.Sub(began))
}
