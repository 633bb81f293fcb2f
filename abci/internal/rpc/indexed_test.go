package rpc_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/cometbft/cometbft/abci/example/kvstore"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/abci"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// A replica without the index leaves its files as release 0.6 does.
func TestIndexGoesWithTheJournal(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c, nodes := newCluster(t, 10, twothirds.Testnet{}), make(chan *abci.Node, 1)
	c.running = func(n *abci.Node) { nodes <- n }
	const search = `/tx_search?query="app.key='ada'"`
	for i, step := range []string{"off", "on", "off", "on", "set aside", "again"} {
		cfg := abci.Config{Application: kvstore.NewInMemoryApplication(), NoIndex: step == "off"}
		if step == "again" {
			cfg.Engine.Again = 1
		}
		if step == "set aside" || step == "again" {
			journal := filepath.Join(c.Dir(0), "abci", "journal")
			require.DirExists(t, filepath.Join(journal, "index.db"))
			require.NoError(t, os.RemoveAll(journal))
		}
		stop := c.run(t, cfg)
		c.await(t, "/block", "block_id")
		_, err := (<-nodes).Submit(t.Context(), fmt.Append(nil, "ada=", i))
		require.NoError(t, err)

		if cfg.NoIndex {
			require.Contains(t, c.get(search), "--index=false")
		} else {
			c.await(t, search, "total_count")
			require.Contains(t, c.get(search), fmt.Sprintf(`"total_count":"%d"`, i+1), step)
			require.Contains(t, c.get("/status"), `"indexed_from":"1"`)
		}
		require.NoError(t, stop())
	}
}
