package story

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A Byzantine replica may also send a code that the protocol does not define.
func TestReplyCodes(t *testing.T) {
	var s Story
	for code := range message.ReplyPostponed + 1 {
		require.NotContains(t, s.describeMessage(&message.Reply{Code: code}), "code")
	}
	require.Equal(t, "code 255", s.describeMessage(&message.Reply{Code: 255}))
}

func TestUnequalPowers(t *testing.T) {
	require.Equal(t, []string{"5 replicas; quorums count the votes of [3 4] twice"}, members(&sim.Scenario{Replicas: 5, Heavy: []int{3, 4}}))
}

// Generated runs can be written in every format, whatever their features. Every second run is made to fail.
func TestGeneratedTimelines(t *testing.T) {
	longtest.Only(t)
	for seed := range uint64(40) {
		var with []sim.Option
		if seed%2 == 1 {
			with = append(with, sim.WithInvariant(stop{at: clock.Second}))
		}

		s := New(sim.Generate(sim.Seed(seed), sim.Options{}), with...)

		for _, write := range []func(io.Writer) error{s.Text, s.HTML, s.JSONLines, s.ShiViz} {
			require.NoError(t, write(io.Discard), "seed %d", seed)
		}
	}
}
