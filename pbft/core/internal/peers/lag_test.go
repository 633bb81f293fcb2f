package peers

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// sampleStatus lets a period pass, in which c decides up to the same block as member 2, which then sends its status.
func (c *replica) sampleStatus(m *message.Status) {
	c.Now = c.Now.Add(2 * c.unit())
	c.host.RunTo(m.Decided)
	c.peers[2].Answered = c.Now
	c.OnStatus(2, m)
}

// sampleTip is like sampleStatus, for a member 2 that has the checkpoint that was stable when the period began.
func (c *replica) sampleTip(decided, tip message.Seq) {
	c.sampleStatus(&message.Status{Tip: tip, Decided: decided, Stable: c.Low().Seq})
}

// A rest is only for a voter that lags at about the cluster's pace, which is 100 blocks in a period here (spec B6, S5).
func TestWhichVoterNeedsARest(t *testing.T) {
	for name, tc := range map[string]struct {
		behind, pace message.Seq
		unstable     message.Seq // by how much its stable checkpoint lags
		want         bool
	}{
		"it keeps up":           {behind: 100, pace: 100},
		"it stays behind":       {behind: 101, pace: 100, want: true},
		"it lacks a checkpoint": {pace: 100, unstable: 128, want: true},
		"it gains slowly":       {behind: 900, pace: 130, want: true},
		"it gains quickly":      {behind: 900, pace: 140},
		"it loses slowly":       {behind: 900, pace: 55, want: true},
		"it loses quickly":      {behind: 900, pace: 45},
	} {
		c := newReplica(t, parttest.Options{N: 4, Self: 0})
		c.host.RunTo(900)

		for k := range message.Seq(4) {
			c.sampleStatus(&message.Status{Tip: 1000 - tc.behind + tc.pace*k, Decided: 1000 + 100*k, Stable: c.Low().Seq - tc.unstable})
		}

		require.Equal(t, tc.want, c.VoterNeedsRest(), name)
		c.Now = c.Now.Add(2 * c.Timeout())
		require.False(t, c.VoterNeedsRest(), "%s, and has fallen silent", name)
	}
}

// The blocks that were decided while a voter was offline do not make it look too slow for help (spec S5).
func TestAbsenceDoesNotCountAsPace(t *testing.T) {
	c := newReplica(t, parttest.Options{N: 4, Self: 0})
	c.sampleTip(100, 99)
	c.Now = c.Now.Add(60 * clock.Second)

	c.sampleTip(6000, 99)
	c.sampleTip(6100, 199)

	require.True(t, c.VoterNeedsRest())
}

// A peer that lacks many bodies gets pieces again only when it is close, whatever it has decided (spec P4).
func TestLaggingPeerGetsNoPieces(t *testing.T) {
	c := newReplica(t, parttest.Options{N: 7, Self: 1})
	wants := func(decided, tip message.Seq) bool {
		c.sampleTip(decided, tip)
		return c.WantsPiece(2, 1)
	}

	require.True(t, wants(200, 200))
	require.True(t, wants(208, 200))
	require.True(t, wants(209, 200), "it lacked only eight blocks at the previous sample")
	require.False(t, wants(340, 200))
	require.False(t, wants(360, 200))
	require.False(t, wants(380, 350))
	require.True(t, wants(400, 380))
	require.True(t, wants(520, 380))
	require.True(t, wants(655, 380), "it has two intervals to close the gap")
	require.False(t, wants(656, 380))
}

// On fast links, a timeout's worth of blocks would fill the peer's window before it had closed the gap (spec P4, S5).
func TestPiecesResumeOnlyWithinAnS3Interval(t *testing.T) {
	c := newReplica(t, parttest.Options{N: 4, Self: 1})
	c.peers[2].Least = msec
	c.sampleTip(1000, 0)
	c.sampleTip(1000, 0)

	for range 20 {
		c.Now = c.Now.Add(100 * msec)
		c.host.RunTo(c.Decided().Seq + 20)
		c.OnStatus(2, &message.Status{Tip: c.Decided().Seq - 60})
		require.False(t, c.WantsPiece(2, 1))
	}
}
