package rpc_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/cometbft/cometbft/abci/example/kvstore"
	cmt "github.com/cometbft/cometbft/abci/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/abci"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// A replica without the index leaves its files as they are.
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
			dir := filepath.Join(c.Dir(0), "abci", "journal")
			require.DirExists(t, filepath.Join(dir, "index.db"))
			require.NoError(t, os.RemoveAll(dir))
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

// repeater begins each height with the transaction "pay", which succeeds only in the first, and adds many others.
type repeater struct{ cmt.BaseApplication }

const repeaterTxs = 16_000

func (repeater) PrepareProposal(_ context.Context, req *cmt.RequestPrepareProposal) (*cmt.ResponsePrepareProposal, error) {
	txs := append([][]byte{[]byte("pay")}, req.Txs...)
	for i := range repeaterTxs {
		txs = append(txs, fmt.Append(nil, req.Height, i))
	}
	return &cmt.ResponsePrepareProposal{Txs: txs}, nil
}

func (a repeater) FinalizeBlock(ctx context.Context, req *cmt.RequestFinalizeBlock) (*cmt.ResponseFinalizeBlock, error) {
	res, err := a.BaseApplication.FinalizeBlock(ctx, req)
	if req.Height > 1 {
		res.TxResults[0].Code = 1
	}
	return res, err
}

func TestLateRepeatHidesNoSuccess(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	c, nodes := newCluster(t, 10, twothirds.Testnet{}), make(chan *abci.Node, 1)
	c.running = func(n *abci.Node) { nodes <- n }
	stop := c.run(t, abci.Config{Application: repeater{}})
	c.await(t, "/status", "indexed_through")
	n := <-nodes
	for i := range journal.TxsIndexed/repeaterTxs + 1 {
		_, err := n.Submit(t.Context(), fmt.Append(nil, i))
		require.NoError(t, err)
	}
	require.NoError(t, stop())

	c.run(t, abci.Config{Application: repeater{}})
	c.await(t, "/status", "indexed_through")
	require.Contains(t, c.get(fmt.Sprintf("/tx?hash=0x%X", sha256.Sum256([]byte("pay")))), `"height":"1",`)
}
