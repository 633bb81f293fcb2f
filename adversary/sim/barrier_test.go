package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

const (
	readByPoints   = "member read by read points"
	readByOrdering = "member read by an ordered request"
)

// readingMembers returns a scenario in which the replicas read, and one of them is Byzantine.
func readingMembers(behaviour string) sim.Scenario {
	return sim.Scenario{
		Reads: true, MemberReads: true, Burst: true, Decisions: 10, ExecMax: 5 * clock.Millisecond,
		Byzantine: []sim.Liar{{Replica: 3, Behaviour: behaviour}},
	}
}

// olderMembers returns a scenario in which no quorum answers FETCH-POINT.
func olderMembers() sim.Scenario {
	return sim.Scenario{Reads: true, MemberReads: true, OlderMembers: []int{2, 3}, Decisions: 40, Heal: 2 * clock.Second}
}

// The reads of members are linearizable and end under all other faults (spec Q9).
func TestMemberReads(t *testing.T) {
	longtest.Only(t)
	search(t, including("member-reads"), readByPoints, readByOrdering, "read by a member without a vote")
}

// One Byzantine member cannot even make the others order their reads (spec Q9).
func TestAttacksOnReadPoints(t *testing.T) {
	for _, b := range liar.Pointing {
		r := sim.Play(readingMembers(b.Name))

		require.Nil(t, r.Failure, b.Name)
		require.Positive(t, r.Marks[readByPoints], b.Name)
		require.Zero(t, r.Marks[readByOrdering], b.Name)
	}
}

// A member reads beside members of release 0.9, whose links it does not fill with questions (spec Q9, D6).
func TestMemberReadsBesideOlderMembers(t *testing.T) {
	questions := 0
	r := sim.Play(olderMembers(), sim.WithTrace(func(e sim.Event) {
		if e.Kind == sim.EventSend && e.Replica == 0 && e.Peer == 3 && e.Msg.Kind().String() == "FETCH-POINT" {
			questions++
		}
	}))

	require.Nil(t, r.Failure)
	require.Zero(t, r.Marks[readByPoints])
	require.Positive(t, r.Marks[readByOrdering])
	require.Positive(t, questions)
	require.LessOrEqual(t, questions, 6)
}

// A flood of questions and answers uses up the allowance and the credit of its link, which is then paused (spec D6).
func TestFloodOfReadPointsIsPaused(t *testing.T) {
	longtest.Only(t)
	sc := readingMembers("flood-points(1000)")
	sc.Trickle = 200 * clock.Millisecond

	r := sim.Play(sc)

	require.Nil(t, r.Failure)
	require.Positive(t, r.Marks["link paused for waste"])
}
