package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec D5: one member's status makes a replica expect no bodies, and a weak quorum's only those in its window.
func TestSupplyBelievesOnlyAWeakQuorum(t *testing.T) {
	c := newSignedBackup(t)

	c.onStatus(1, &message.Status{Decided: 10_000})
	require.Equal(t, c.Supply().Received, c.Supply().Expected) //nolint:testifylint // Expected is the field under test

	c.onStatus(2, &message.Status{Decided: 10_000})
	require.Equal(t, c.env.High(), c.Supply().Expected) //nolint:testifylint // Expected is the field under test
}
