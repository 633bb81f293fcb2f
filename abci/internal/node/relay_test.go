package node

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/journal"
)

func TestRelayNeedsItsHeightAndTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := configOf(t, 0, abci.BaseApplication{})
		cfg.Genesis.Turns = false
		n, err := Open(cfg)
		require.NoError(t, err)
		defer n.Close()
		n.tick(1)
		patient := within(t, 2*time.Second)
		_, err = n.Relay(patient, 1, nil)
		require.NoError(t, patient.Err(), "a caller cannot make a large request wait for long")
		require.ErrorIs(t, err, context.DeadlineExceeded)
		_, err = n.Relay(within(t, time.Second), 0, nil)
		require.ErrorContains(t, err, "do not take turns")
		_, after := n.history(journal.Hash{})
		require.Zero(t, after, "a chain without heights has executed nothing")
	})
}
