package overview

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/remedy"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// Only one recovery generation counts, and only one that a weak quorum is in is recommended (spec S4).
func TestOneGenerationCounts(t *testing.T) {
	for _, c := range []struct {
		again   []uint64
		margin  int64
		verdict Verdict
		advises bool
	}{
		{[]uint64{1, 0, 0, 0}, 0, Degraded, false},
		{[]uint64{1, 1, 0, 0}, -1, NoQuorum, true},
		{[]uint64{1, 1, 1, 0}, 0, Degraded, true},
		{[]uint64{1, 1, 1, 1}, 1, Healthy, false},
		{[]uint64{3, 2, 1, 0}, -2, NoQuorum, false},
	} {
		seen := map[transport.Peer]*Observation{}
		for i, again := range c.again {
			seen[key(i)] = &Observation{Connected: true, Again: again, Health: &message.Health{Margin: 1}}
		}

		got := Judge(newCluster(t, 4), seen)

		require.Equal(t, c.margin, got.Margin, c.again)
		require.Equal(t, c.verdict, got.Verdict, c.again)
		require.Equal(t, c.advises, strings.Contains(strings.Join(got.Notes, " "), "Set again ="), c.again)
	}
}

func TestAskComparesGenerations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t, 4)
		missed := current(cluster, func() message.Seq { return 5 })
		fixed := func(m message.Message) message.Message {
			switch m.(type) {
			case *message.FetchEpoch:
				return &message.EpochStatus{Answer: true, Again: 1}
			case *message.Hello:
				return &message.EpochStatus{} // an announcement
			}
			return missed(m)
		}

		_, states, _ := ask(t, cluster, fixed, fixed, fixed, missed)

		require.Equal(t, []State{stateHealthy, stateHealthy, stateHealthy, stateNotVoting}, states)
	})
}

func TestMemberWithoutItsSignerDoesNotCount(t *testing.T) {
	voter, unsigned := message.Health{Margin: 1}, message.Health{Margin: 1, Condition: uint8(core.AwaitsSigner)}

	require.Zero(t, judgeFour(t, voter, voter, voter, unsigned).Margin)
}

func TestLostVotesNameTheWayOut(t *testing.T) {
	voter, learner := message.Health{}, message.Health{Learner: true}
	got := judgeFour(t, voter, voter, voter, learner)
	require.Contains(t, got.Members[3].Reason, "member successor")
	require.Empty(t, got.Notes)

	voter.Margin, learner.Margin = -1, -1
	got = judgeFour(t, voter, voter, learner, learner)
	require.Equal(t, stateNotVoting, got.Members[3].State)
	require.NotContains(t, got.Members[3].Reason, "replace")
	require.Contains(t, strings.Join(got.Notes, " "), remedy.RestoreAdvice)

	got = judgeFour(t, voter, voter, learner)
	require.Contains(t, strings.Join(got.Notes, " "), "Start the replicas [3]")
}
