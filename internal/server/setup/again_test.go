package setup_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// says is an application that returns the same result for every operation.
type says string

func (s says) Execute(b *pbft.Block) [][]byte {
	out := make([][]byte, len(b.Ops))
	for i := range out {
		out[i] = []byte(s)
	}
	return out
}

func (says) Digest() pbft.Digest { return pbft.Digest{} }

// After again is increased in every node.toml, each replica writes a file that lists the results that have changed
// (spec C6).
func TestAgain(t *testing.T) {
	longtest.Slow(t)
	dir := filepath.Join(t.TempDir(), "net")
	require.NoError(t, setuptest.Write(dir, 4))
	start := func(i int, answer string) (*pbft.Replica, error) {
		n, err := setup.ReadNode(filepath.Join(dir, fmt.Sprintf("replica%d", i), "node.toml"))
		require.NoError(t, err)
		return n.Start(pbft.Config{Application: says(answer), Program: answer, Logger: slog.New(slog.DiscardHandler)}, setup.Fields)
	}
	serve := func(answer string) {
		var replicas []*pbft.Replica
		for i := range 4 {
			r, err := start(i, answer)
			require.NoError(t, err)
			replicas = append(replicas, r)
		}
		result, err := replicas[0].Submit(t.Context(), []byte("how much?"))
		require.NoError(t, err)
		require.Equal(t, answer, string(result))
		for _, r := range replicas {
			require.NoError(t, r.Close())
		}
	}
	serve("one")
	_, err := start(0, "two")
	require.ErrorContains(t, err, "again = 1")
	for i := range 4 {
		path := filepath.Join(dir, fmt.Sprintf("replica%d", i), "node.toml")
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		for _, key := range []string{"again", "upgrade_without_others"} {
			require.NotContains(t, string(text), key, "a new file omits it")
		}
		require.NoError(t, os.WriteFile(path, append(text, "again = 1\n"...), 0o600))
	}
	serve("two")
	list, err := os.ReadFile(filepath.Join(dir, "replica0", "corrections-1.txt"))
	require.NoError(t, err)
	require.Equal(t, `block 2, operation 1 ("how much?"): clients were told "one", this program says "two"`+"\n", string(list))
}
