package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// .ci/released.archives has the real programs and their data.
func TestRewrittenExampleRefusesAnOlderGenesis(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "net")
	require.NoError(t, setuptest.Write(dir, 1))
	n, err := setup.ReadNode(filepath.Join(dir, "replica0", "node.toml"))
	require.NoError(t, err)
	n.Genesis.Level = message.BudgetLevel
	require.NoError(t, RefuseReleasedData(n), "this program is no example")
	ordinary := rewrittenExample
	t.Cleanup(func() { rewrittenExample = ordinary })
	rewrittenExample = func() string { return "tally" }

	err = RefuseReleasedData(n)
	require.ErrorContains(t, err, "'go run ./examples/released/tally-0.9'")
	require.ErrorContains(t, err, "'go run ./examples/released/tally'")

	require.NoError(t, os.WriteFile(filepath.Join(string(n.Settings.Log), exampleMark), nil, 0o600))
	err = RefuseReleasedData(n)
	require.ErrorContains(t, err, "'go run ./examples/released/tally-0.9'")
	require.NotContains(t, err.Error(), "'go run ./examples/released/tally'")

	n.Genesis.Level = message.FoundingLevel
	require.NoError(t, RefuseReleasedData(n))
}
