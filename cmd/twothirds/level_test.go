package main

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A founder's first start needs a level in the genesis. Whatever follows the founding does not (spec F1).
func TestFounderNeedsALevel(t *testing.T) {
	longtest.Slow(t)
	t.Chdir(t.TempDir())
	says(t, 0, "testnet --out net --level 0 --spares 1")
	id := clusterOf(t, "net")
	for i := 1; i < 4; i++ {
		require.NoError(t, os.RemoveAll(fmt.Sprintf("net/replica%d/log", i)))
	}
	says(t, 0, "log init net/replica3/node.toml")
	edit(t, "net/genesis.toml", "level = 0", "")
	require.Equal(t, id, clusterOf(t, "net"))

	advice := []string{fmt.Sprintf("new cluster, write level = %d", message.FoundingLevel), "has run with this file, write level = 0"}
	says(t, 2, "log init net/replica1/node.toml", advice...)
	says(t, 2, "node --bootstrap --config net/replica1/node.toml", advice...)
	require.NoDirExists(t, "net/replica1/log")

	says(t, 0, "node --check --bootstrap --config net/replica0/node.toml") // it has its log
	says(t, 0, "node --check --bootstrap --config net/replica4/node.toml") // it joins
	says(t, 0, "log init --learn net/replica2/node.toml")

	cluster, err := setup.ReadCluster("net/genesis.toml")
	require.NoError(t, err)
	saveChange(t, cluster, cluster.Genesis.Members)
	says(t, 0, "log init net/replica1/node.toml")
}
