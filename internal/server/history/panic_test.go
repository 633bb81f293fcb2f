package history_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

func TestHistoryReplaysAPanic(t *testing.T) {
	longtest.Slow(t)
	usual := right
	defer func() { right = usual }()
	right.Apply = func(*state.Tx, pbft.Op) ([]byte, error) { panic("a bug") }
	right.Migrate = func(tx *state.Tx) error {
		tx.AdoptEdition(1)
		return nil
	}
	t.Chdir(t.TempDir())
	require.NoError(t, setuptest.Write("net", 1))
	serve(t, 1, func(do func(user, payload string) *cert.Proof) { do("alice", "x") })
	save(t, "whole.backup", true)

	out, _ := runState(t, right, 0, "history", "--genesis", "net/genesis.toml", "whole.backup")

	require.Contains(t, out, state.ErrPanic.Error())
}
