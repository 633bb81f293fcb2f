package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func dispersing(byzantine ...sim.Liar) sim.Scenario {
	return sim.Scenario{Dispersal: true, Byzantine: byzantine}
}

// Most blocks are dispersed, and they are decoded in every kind of cluster.
func TestDispersal(t *testing.T) {
	longtest.Only(t)
	marks := sim.Play(dispersing()).Marks
	require.Greater(t, marks["body dispersed"], 2*marks["body not dispersed"])
	require.Greater(t, marks["piece forwarded"], 2*marks["body dispersed"])
	require.Greater(t, marks["body decoded"], 2*marks["body dispersed"])

	search(t, including("dispersal"), "body decoded after a view change", "body decoded after a restart", "body decoded with unequal powers")
	search(t, including("dispersal", "members"), "body decoded after a change of members", "body decoded by an observer")
}

// A scenario without the key sends no piece, even under a load for which the core asks for dispersal.
func TestDispersalOnlyOnRequest(t *testing.T) {
	sc := dispersing()
	sc.OpSize, sc.Burst = 32<<10, true
	require.Positive(t, sim.Play(sc).Marks["dispersal chosen by the core"])
	sc.Dispersal = false
	require.Nil(t, sim.Play(sc, sim.WithTrace(func(e sim.Event) {
		require.False(t, e.Kind == sim.EventSend && e.Msg.Kind() == message.KindPiece)
	})).Failure)
}

// Whatever one relay does, the other backups decode every body, and keep the primary.
func TestByzantineRelays(t *testing.T) {
	for _, b := range liar.Dispersing {
		r := sim.Play(dispersing(sim.Liar{Replica: 3, Behaviour: b.Name}))
		require.Nil(t, r.Failure, b.Name)
		require.Zero(t, r.Views, b.Name)
		require.Positive(t, r.Marks["body dispersed"], b.Name)
		require.Equal(t, 3*r.Marks["body dispersed"], r.Marks["body decoded"], b.Name)
	}
}

// A primary is caught if it attacks the pieces, or the bodies in them.
func TestByzantineDispersers(t *testing.T) {
	for behaviour, mark := range map[string]string{
		"invalid-pieces": "pieces give no valid body", "many-roots": "pieces have different roots",
		"compose(equivocate,in-pieces)": "pieces have different roots", "compose(bad-payload,in-pieces)": "evidence kept",
	} {
		r := sim.Play(dispersing(sim.Liar{Behaviour: behaviour}))
		require.Nil(t, r.Failure, behaviour)
		require.Positive(t, r.Marks[mark], behaviour)
		require.Positive(t, r.Views, behaviour)
	}
}

// Faults are counted by voting power.
func TestHeavyReplicas(t *testing.T) {
	sc := sim.Scenario{Replicas: 5, Heavy: []int{3, 4}, Lost: []int{0, 1}}
	require.Nil(t, sim.Play(sc).Failure)
	sc.Lost = []int{0, 4}
	require.ErrorContains(t, sc.Validate(), "more than f = 2")
}
