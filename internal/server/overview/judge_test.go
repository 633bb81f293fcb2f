package overview

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// judgeFour judges a cluster of four members, of which the first ones have answered.
func judgeFour(t *testing.T, answers ...message.Health) *Overview {
	seen := map[transport.Peer]*Observation{}
	for i := range answers {
		seen[key(i)] = &Observation{Connected: true, KnowsEpochs: true, Health: &answers[i]}
	}
	return Judge(newCluster(t, 4), seen)
}

// A view is shown only if a weak quorum has entered it in the proven epoch, and stays in it (spec S4).
func TestViewNeedsAWeakQuorum(t *testing.T) {
	entered := message.Health{View: 2, Target: 2}
	require.Equal(t, new(message.View(2)), judgeFour(t, entered, entered).View)

	for name, other := range map[string]message.Health{
		"another view":  {View: 3, Target: 3},
		"leaving":       {View: 2, Target: 3},
		"not there yet": {View: 1, Target: 2},
		"another epoch": {Epoch: 1, View: 2, Target: 2},
	} {
		require.Nil(t, judgeFour(t, entered, other).View, name)
	}
}

// The margin is lowered only by a weak quorum of working members, and the note names exactly those (spec S4).
func TestMarginNeedsAWeakQuorum(t *testing.T) {
	all, fewer, isolated := message.Health{Margin: 1}, message.Health{}, message.Health{Margin: -1}
	changing := message.Health{Target: 1}

	got := judgeFour(t, all, all, all, changing)
	require.EqualValues(t, 1, got.Margin)
	require.Empty(t, got.Notes)
	require.Equal(t, "it is changing to view 1", got.Members[3].Reason)

	got = judgeFour(t, all, all, fewer, fewer)
	require.Zero(t, got.Margin)
	require.Contains(t, strings.Join(got.Notes, " "), "hear from less: 2, 3.")

	got = judgeFour(t, isolated, isolated)
	require.EqualValues(t, -1, got.Margin, "isolated members wait for the others")
}

// A member that does not work has been subtracted from the margin, and its report does not count again.
func TestMarginIgnoresFailedMembers(t *testing.T) {
	seen := map[transport.Peer]*Observation{}
	for i, margin := range []int64{-1, 0, 0, 1, 1, 1, 1} {
		seen[key(i)] = &Observation{Connected: true, Health: &message.Health{Margin: margin}}
	}

	require.EqualValues(t, 1, Judge(newCluster(t, 7), seen).Margin)
}

// A list of another epoch names other members. Avoided and failed members together may exceed f (spec V10).
func TestAvoidedAmongFailures(t *testing.T) {
	const warning = "more than f"
	var plain, avoiding message.Health
	avoiding.Avoided.Add(0)
	ofOtherEpoch := avoiding
	ofOtherEpoch.Epoch = 1
	notes := func(answers ...message.Health) string { return strings.Join(judgeFour(t, answers...).Notes, " ") }

	require.Empty(t, judgeFour(t, ofOtherEpoch, plain, plain, plain).Avoided)
	require.Contains(t, notes(avoiding, plain, plain), warning)
	require.NotContains(t, notes(avoiding, plain, plain, plain), warning)
	require.NotContains(t, notes(plain, plain), warning)
}

// A mute voter is named, and changes nothing that the overview says about the cluster or the others (spec S4).
func TestMuteVoterIsNamed(t *testing.T) {
	voting, mute := message.Health{Margin: 1}, message.Health{Margin: 1, Mute: true}
	want := judgeFour(t, voting, voting, voting, voting)
	want.Members[2].Report.Mute = true

	got := judgeFour(t, voting, voting, mute, voting)

	require.Len(t, got.Notes, 1)
	require.Contains(t, got.Notes[0], "Replica 2 does not vote fully")
	want.Notes = got.Notes
	require.Equal(t, want, got)
}

// Waiting does not help a member that has failed.
func TestOnlyWorkingVotersAreNamedAsMute(t *testing.T) {
	got := judgeFour(t, message.Health{Mute: true, Learner: true}, message.Health{}, message.Health{}, message.Health{})

	require.Empty(t, got.Notes)
}
