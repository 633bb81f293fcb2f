package history_test

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The checkpoints of the backup on which a cluster was founded are compared too (spec K11).
func TestRestoredCluster(t *testing.T) {
	longtest.Slow(t)
	t.Chdir(t.TempDir())
	require.NoError(t, setuptest.Write("net", 1))
	var receipt []byte
	serve(t, 1, func(do func(user, payload string) *cert.Proof) {
		receipt = do("alice", "tea=green").Bytes()
		for i := range 40 {
			do("carol", fmt.Sprint("count=", i))
		}
	})
	save(t, "whole.backup", true)
	whole, err := os.ReadFile("whole.backup")
	require.NoError(t, err)
	old, err := setup.ReadCluster("net/genesis.toml")
	require.NoError(t, err)
	r := &setup.Restore{Open: func(string) io.Reader { return bytes.NewReader(whole) }}
	r.Founding, err = backup.Found(bytes.NewReader(whole), old.Epochs.Cluster())
	require.NoError(t, err)
	restored := setup.Testnet{Dir: "restored", Interval: 16, Level: message.NewestLevel(), Restore: r, Listen: []configfile.Address{"127.0.0.1:27811"}} // never started
	require.NoError(t, restored.Write())

	runState(t, right, 0, "history", "restored/replica0")
	runState(t, rules("!", ""), 1, fromBackup...)
	runState(t, rules("!", ""), 1, "history", "restored/replica0")

	// Only the original backup and genesis tell a genuine receipt from a forged one.
	for status, content := range [][]byte{receipt, bytes.Replace(receipt, []byte("green"), []byte("black"), 1)} {
		require.NoError(t, os.WriteFile("receipt", content, 0o600))
		_, report := runState(t, right, 1, "history", "restored/replica0", "--receipt", "receipt")
		require.Contains(t, report, fmt.Sprintf("of cluster %v, which ends at block", old.Epochs.Cluster()))
		require.NotContains(t, report, "invalid")
		runState(t, right, status, append(fromBackup, "--receipt", "receipt")...)
	}
	require.NoError(t, os.WriteFile("receipt", receipt[:10], 0o600))
	_, report := runState(t, right, 1, "history", "restored/replica0", "--receipt", "receipt")
	require.Contains(t, report, "is invalid")
	require.NoError(t, setuptest.Write("other", 1))
	require.NoError(t, os.WriteFile("receipt", receipt, 0o600))
	_, report = runState(t, right, 1, "history", "whole.backup", "--genesis", "other/genesis.toml", "--receipt", "receipt")
	require.Contains(t, report, "is invalid")
}
