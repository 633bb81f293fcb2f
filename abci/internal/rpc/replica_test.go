package rpc_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cometbft/cometbft/abci/example/kvstore"
	abcitypes "github.com/cometbft/cometbft/abci/types"
	rpchttp "github.com/cometbft/cometbft/rpc/client/http"
	ctypes "github.com/cometbft/cometbft/rpc/core/types"
	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/abci"
	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
	"github.com/twothirds-bft/twothirds/abci/internal/testnet"
)

// cluster is the files of a cluster, and one of its replicas with the address at which that serves JSON-RPC.
type cluster struct {
	testnet.Net

	id      int
	rpc     string
	running func(*abci.Node) // may be nil
}

// newCluster gives the first of four replicas a power, with which it may be a quorum by itself.
func newCluster(t *testing.T, power uint64, engine twothirds.Testnet) cluster {
	engine.Addresses, engine.Powers = rpc.FreeAddresses(t, 4), []uint64{power}
	net, err := testnet.Write(filepath.Join(t.TempDir(), "net"), engine)
	require.NoError(t, err)
	return cluster{Net: net, rpc: rpc.FreeAddresses(t, 1)[0]}
}

// run runs the replica until the test ends or stop is called.
func (c cluster) run(t *testing.T, cfg abci.Config) (stop func() error) {
	ctx, cancel := context.WithCancel(t.Context())
	cfg.GenesisFile, cfg.RPC, cfg.EmptyInterval, cfg.Engine.Logger = c.Genesis(), c.rpc, -1, slog.New(slog.NewTextHandler(t.Output(), nil))
	done := make(chan error, 1)
	go func() { done <- abci.Run(ctx, c.Node(c.id), cfg, c.running) }()
	stop = sync.OnceValue(func() error { cancel(); return <-done })
	t.Cleanup(func() { _ = stop() })
	return stop
}

// get returns the reply to a URI, or the error.
func (c cluster) get(uri string) string {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	res, err := client.Get("http://" + c.rpc + uri)
	if err != nil {
		return err.Error()
	}
	defer res.Body.Close()
	text, _ := io.ReadAll(res.Body)
	return string(text)
}

func (c cluster) await(t *testing.T, uri, want string) {
	t.Helper()
	require.EventuallyWithT(t, func(t *assert.CollectT) { assert.Contains(t, c.get(uri), want) }, 2*time.Minute, 20*time.Millisecond)
}

func TestRoutes(t *testing.T) {
	t.Parallel()
	c, ctx := newCluster(t, 10, twothirds.Testnet{}), t.Context()
	stop := c.run(t, abci.Config{Application: kvstore.NewInMemoryApplication()})
	c.await(t, "/block?height=1", `"last_block_id":{"hash":""`)
	client, err := rpchttp.New("http://"+c.rpc, "/websocket")
	require.NoError(t, err)
	_, err = client.Health(ctx)
	require.NoError(t, err)

	var tx types.Tx
	var before *ctypes.ResultABCIInfo
	var committed *ctypes.ResultBroadcastTxCommit
	var value string
	require.EventuallyWithT(t, func(t *assert.CollectT) { // a slow machine may make an attempt time out
		require.Contains(t, c.get("/status"), `"mempool_txs":"0"`)
		value += "1"
		tx = types.Tx("a=" + value)
		before, err = client.ABCIInfo(ctx)
		require.NoError(t, err)
		committed, err = client.BroadcastTxCommit(ctx, tx)
		require.NoError(t, err)
	}, 2*time.Minute, 20*time.Millisecond)
	require.Equal(t, before.Response.LastBlockHeight+1, committed.Height)
	require.NotEmpty(t, committed.TxResult.Events)
	answer, err := client.ABCIQuery(ctx, "", []byte("a"))
	require.NoError(t, err)
	require.Equal(t, value, string(answer.Response.Value))

	block, err := client.Block(ctx, nil)
	require.NoError(t, err)
	first, err := client.Block(ctx, new(int64(1)))
	require.NoError(t, err)
	require.NoError(t, block.Block.Header.ValidateBasic())
	require.Equal(t, types.Txs{tx}, block.Block.Txs)
	previous, err := client.Block(ctx, new(committed.Height-1))
	require.NoError(t, err)
	require.Equal(t, previous.BlockID, block.Block.LastBlockID)
	require.EqualValues(t, before.Response.LastBlockAppHash, block.Block.AppHash, "a header has the app hash before its block")
	require.NotEmpty(t, block.Block.LastResultsHash)
	require.Empty(t, block.Block.LastCommit.Signatures)

	found, err := client.Tx(ctx, committed.Hash, true)
	require.NoError(t, err)
	require.Equal(t, committed.TxResult, found.TxResult)
	require.NoError(t, found.Proof.Validate(block.Block.DataHash))

	status, err := client.Status(ctx)
	require.NoError(t, err)
	require.Equal(t, "0.38.0", status.NodeInfo.Version)
	require.Equal(t, block.Block.ChainID, status.NodeInfo.Network)
	require.Equal(t, block.Block.ProposerAddress, status.ValidatorInfo.PubKey.Address())
	require.EqualValues(t, 10, status.ValidatorInfo.VotingPower)
	require.Equal(t, ctypes.SyncInfo{
		LatestBlockHeight: committed.Height, LatestBlockHash: block.BlockID.Hash, LatestAppHash: block.Block.AppHash, LatestBlockTime: block.Block.Time,
		EarliestBlockHeight: 1, EarliestBlockHash: first.BlockID.Hash, EarliestAppHash: first.Block.AppHash, EarliestBlockTime: first.Block.Time,
		CatchingUp: status.SyncInfo.CatchingUp,
	}, status.SyncInfo)

	batch := client.NewBatch()
	synced, _ := batch.BroadcastTxSync(ctx, types.Tx("b=2"))
	async, _ := batch.BroadcastTxAsync(ctx, types.Tx("c=3"))
	refused, _ := batch.BroadcastTxCommit(ctx, types.Tx("malformed"))
	_, err = batch.Send(ctx)
	require.NoError(t, err)
	require.NotZero(t, refused.CheckTx.Code)
	require.Zero(t, refused.Height)
	c.await(t, fmt.Sprintf("/tx?hash=0x%s", synced.Hash), `"tx":"Yj0y"`)
	c.await(t, fmt.Sprintf("/tx?hash=0x%s", async.Hash), `"tx":"Yz0z"`)

	for uri, want := range map[string]string{
		`/broadcast_tx_sync?tx="a=` + value + `"`: "tx already exists in cache",
		`/broadcast_tx_sync?tx="malformed"`:       `"code":2`,
		"/tx?hash=0x" + strings.Repeat("00", 32):  "not found",
		"/block?height=99":                        "must be less than or equal to the current blockchain height",
		"/health?min_height=99":                   "has not been committed",
	} {
		assert.Contains(t, c.get(uri), want)
	}
	_, err = client.Commit(ctx, nil)
	require.ErrorContains(t, err, `"commit" is not supported`)
	require.NoError(t, stop())
}

// One replica of four has no quorum, and says so.
func TestWithoutQuorum(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, twothirds.Testnet{})
	c.run(t, abci.Config{Application: kvstore.NewInMemoryApplication()})
	c.await(t, "/status", `"catching_up":true`)
	require.Contains(t, c.get("/status"), `"twothirds":{"proposals_held":"the replica is not ready`)
	require.Contains(t, c.get("/tx?hash=0x"+strings.Repeat("00", 32)), "the replica is not ready")
}

// rejecting never lets a transaction into a proposal.
type rejecting struct{ abcitypes.BaseApplication }

func (rejecting) PrepareProposal(context.Context, *abcitypes.RequestPrepareProposal) (*abcitypes.ResponsePrepareProposal, error) {
	return &abcitypes.ResponsePrepareProposal{}, nil
}

func TestStopAnswersWaitingClients(t *testing.T) {
	t.Parallel()
	c, reply := newCluster(t, 10, twothirds.Testnet{}), make(chan string, 1)
	stop := c.run(t, abci.Config{Application: &rejecting{}})
	c.await(t, "/block", "block_id")
	go func() { reply <- c.get(`/broadcast_tx_commit?tx="x"`) }()
	require.Eventually(t, func() bool { return len(reply) > 0 || strings.Contains(c.get("/status"), `"mempool_txs":"1"`) }, time.Minute, 10*time.Millisecond)
	require.NoError(t, stop())
	require.Regexp(t, "was dropped|the replica is stopping|outcome of the transaction is unknown", <-reply)
}

// The server listens while the replica waits for its application, so a second replica at the address fails at once.
func TestListensFirst(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 10, twothirds.Testnet{})
	cfg := abci.Config{Address: "unix://" + filepath.Join(t.TempDir(), "s"), GenesisFile: c.Genesis(), RPC: c.rpc}
	c.run(t, cfg)
	c.await(t, "/status", "it waits for its application")
	require.ErrorContains(t, abci.Run(t.Context(), c.Node(0), cfg, nil), "address already in use")
}

// The server stays up while its replica downloads a snapshot and restarts. It never denies a transaction below
// min_height, and afterwards has the same answers as the replica that has executed all blocks.
func TestStateTransfer(t *testing.T) {
	t.Parallel()
	source, nodes := newCluster(t, 10, twothirds.Testnet{Interval: 8, KeepBytes: 16 << 10}), make(chan *abci.Node, 1)
	source.running = func(n *abci.Node) { nodes <- n }
	source.run(t, abci.Config{Application: kvstore.NewInMemoryApplication(), SnapshotInterval: 1 << 30})
	source.await(t, "/block", "block_id")
	n, txs := <-nodes, 0
	first, err := n.Submit(t.Context(), []byte("a=1"))
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		txs++
		_, _ = n.Submit(t.Context(), fmt.Appendf(nil, "b=%04000d", txs))
		return n.Replica().Status().Room.First > 16
	}, 2*time.Minute, time.Millisecond)

	var starts atomic.Int64
	late := cluster{Net: source.Net, id: 1, rpc: rpc.FreeAddresses(t, 1)[0], running: func(*abci.Node) { starts.Add(1) }}
	late.run(t, abci.Config{Application: kvstore.NewInMemoryApplication(), SnapshotInterval: 1 << 30})
	late.await(t, "/health", "jsonrpc")
	uri := fmt.Sprintf("/tx?hash=0x%X&min_height=%d", types.Tx("a=1").Hash(), first.Height)
	var reply string
	require.Eventually(t, func() bool { reply = late.get(uri); return !strings.Contains(reply, `"code":-32000`) }, 2*time.Minute, 2*time.Millisecond)
	require.Contains(t, reply, `"tx":"YT0x"`)
	require.Eventually(t, func() bool { return starts.Load() > 1 }, 2*time.Minute, 2*time.Millisecond)
	for _, uri := range []string{uri, fmt.Sprint("/block?height=", first.Height)} {
		late.await(t, uri, source.get(uri))
	}
	late.await(t, `/tx_search?query="app.key='a'"`, `"total_count":"1"`)
	late.await(t, `/abci_query?data="a"`, `"value":"MQ=="`)
}
