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
	"github.com/twothirds-bft/twothirds/abci/internal/testnet"
	"github.com/twothirds-bft/twothirds/internal/loopback"
)

// cluster is the files of a cluster, and the address at which its first replica serves JSON-RPC.
type cluster struct {
	testnet.Net

	rpc string
}

// newCluster gives the first of four replicas a power, with which it may be a quorum by itself.
func newCluster(t *testing.T, power uint64) cluster {
	ports, err := loopback.Listen(5)
	require.NoError(t, err)
	defer ports.Close()
	var addresses []string
	for _, l := range ports {
		addresses = append(addresses, l.Addr().String())
	}
	net, err := testnet.Write(filepath.Join(t.TempDir(), "net"), twothirds.Testnet{Addresses: addresses[1:], Powers: []uint64{power}})
	require.NoError(t, err)
	return cluster{net, addresses[0]}
}

// run runs the first replica until the test ends or stop is called.
func (c cluster) run(t *testing.T, cfg abci.Config) (stop func() error) {
	ctx, cancel := context.WithCancel(t.Context())
	cfg.GenesisFile, cfg.RPC, cfg.EmptyInterval, cfg.Engine.Logger = c.Genesis(), c.rpc, -1, slog.New(slog.NewTextHandler(t.Output(), nil))
	done := make(chan error, 1)
	go func() { done <- abci.Run(ctx, c.Node(0), cfg, nil) }()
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
	c, ctx := newCluster(t, 10), t.Context()
	stop := c.run(t, abci.Config{Application: kvstore.NewInMemoryApplication()})
	c.await(t, "/block?height=1", `"last_block_id":{"hash":""`)
	client, err := rpchttp.New("http://"+c.rpc, "/websocket")
	require.NoError(t, err)
	_, err = client.Health(ctx)
	require.NoError(t, err)
	before, err := client.ABCIInfo(ctx)
	require.NoError(t, err)

	tx := types.Tx("a=1")
	committed, err := client.BroadcastTxCommit(ctx, tx)
	require.NoError(t, err)
	require.Equal(t, before.Response.LastBlockHeight+1, committed.Height)
	require.NotEmpty(t, committed.TxResult.Events)
	answer, err := client.ABCIQuery(ctx, "", []byte("a"))
	require.NoError(t, err)
	require.Equal(t, "1", string(answer.Response.Value))

	block, err := client.Block(ctx, nil)
	require.NoError(t, err)
	first, err := client.Block(ctx, new(int64(1)))
	require.NoError(t, err)
	require.NoError(t, block.Block.Header.ValidateBasic())
	require.Equal(t, types.Txs{tx}, block.Block.Txs)
	require.Equal(t, first.BlockID, block.Block.LastBlockID)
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
		`/broadcast_tx_sync?tx="a=1"`:                             "tx already exists in cache",
		`/broadcast_tx_sync?tx="malformed"`:                       `"code":2`,
		"/broadcast_tx_async?tx=0x" + strings.Repeat("00", 1<<18): "tx too large",
		"/tx?hash=0x" + strings.Repeat("00", 32):                  "not found",
		"/block?height=99":                                        "must be less than or equal to the current blockchain height",
		"/health?min_height=99":                                   "has not been committed",
	} {
		assert.Contains(t, c.get(uri), want)
	}
	_, err = client.Validators(ctx, nil, nil, nil)
	require.ErrorContains(t, err, `"validators" is not supported`)
	require.NoError(t, stop())
}

// One replica of four has no quorum, and says so.
func TestWithoutQuorum(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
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
	c, reply := newCluster(t, 10), make(chan string, 1)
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
	c := newCluster(t, 10)
	cfg := abci.Config{Address: "unix://" + filepath.Join(t.TempDir(), "s"), GenesisFile: c.Genesis(), RPC: c.rpc}
	c.run(t, cfg)
	c.await(t, "/status", "it waits for its application")
	require.ErrorContains(t, abci.Run(t.Context(), c.Node(0), cfg, nil), "address already in use")
}
