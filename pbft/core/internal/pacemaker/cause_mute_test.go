package pacemaker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec R2: a backup that has claimed to be mute may withdraw the claim just before the view ends for it.
func TestCauseWithoutTheMuteBackup(t *testing.T) {
	c := newTimedBackup(t)
	c.term.overstayed = true

	c.Actions.Leave(1, &message.Leave{View: 1})

	require.Equal(t, CauseSlow, c.Left()[0].Cause)
}
