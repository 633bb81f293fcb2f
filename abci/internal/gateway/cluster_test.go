package gateway

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/cometbft/cometbft/abci/example/kvstore"
	abcitypes "github.com/cometbft/cometbft/abci/types"
	rpchttp "github.com/cometbft/cometbft/rpc/client/http"
	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/abci"
	"github.com/twothirds-bft/twothirds/abci/internal/testnet"
	"github.com/twothirds-bft/twothirds/internal/loopback"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// background calls run until the test ends or stop is called, and checks that it then returns nil.
func background(t *testing.T, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- run(ctx) }()
	stop = sync.OnceFunc(func() { cancel(); assert.NoError(t, <-done) })
	t.Cleanup(stop)
	return stop
}

func eventually(t *testing.T, check func(*assert.CollectT)) {
	t.Helper()
	require.EventuallyWithT(t, check, 2*time.Minute, 50*time.Millisecond)
}

// Five replicas run kvstore, which then removes the validator that has most of the power. Before that, f+1 is more than
// the other four have together, so they can confirm an answer only if the gateway has followed the change.
func TestCluster(t *testing.T) {
	const n = 5
	ports, err := loopback.Listen(2*n + 1)
	require.NoError(t, err)
	var addresses []string
	for _, l := range ports {
		addresses = append(addresses, l.Addr().String())
	}
	net, err := testnet.Write(filepath.Join(t.TempDir(), "net"), twothirds.Testnet{Addresses: addresses[:n], Powers: []uint64{1, 1, 1, 1, 10}, Interval: 16})
	require.NoError(t, err)
	ports.Close()
	log, ctx := slog.New(slog.NewTextHandler(t.Output(), nil)), t.Context()
	cfg := Config{Listen: addresses[2*n], Genesis: net.EngineGenesis(), Replicas: make(map[message.ReplicaID]string), Logger: log}
	var stopLast func()
	var nodes sync.Map
	for i := range n {
		replica := abci.Config{Application: kvstore.NewInMemoryApplication(), GenesisFile: net.Genesis(), RPC: addresses[n+i], EmptyInterval: 200 * time.Millisecond}
		replica.Engine.Logger, cfg.Replicas[message.ReplicaID(i)] = log.With("replica", i), replica.RPC
		stopLast = background(t, func(ctx context.Context) error {
			return abci.Run(ctx, net.Node(i), replica, func(node *abci.Node) { nodes.Store(i, node) })
		})
	}
	background(t, func(ctx context.Context) error { return Run(ctx, cfg) })
	client, err := rpchttp.New("http://"+cfg.Listen, "/websocket")
	require.NoError(t, err)

	attempts := 0
	useAllRoutes := func(t *assert.CollectT) { // a slow machine may make an attempt time out
		attempts++
		key := fmt.Sprint("key", attempts)
		committed, err := client.BroadcastTxCommit(ctx, types.Tx(key+"=value"))
		require.NoError(t, err)
		require.NotEmpty(t, committed.TxResult.Events)
		answer, err := client.ABCIQuery(ctx, "", []byte(key))
		require.NoError(t, err)
		require.Equal(t, "value", string(answer.Response.Value))
		found, err := client.Tx(ctx, committed.Hash, true)
		require.NoError(t, err)
		block, err := client.Block(ctx, &committed.Height)
		require.NoError(t, err)
		require.NoError(t, found.Proof.Validate(block.Block.DataHash))
		latest, err := client.Block(ctx, nil)
		require.NoError(t, err)
		info, err := client.ABCIInfo(ctx)
		require.NoError(t, err)
		status, err := client.Status(ctx)
		require.NoError(t, err)
		require.GreaterOrEqual(t, min(latest.Block.Height, info.Response.LastBlockHeight, status.SyncInfo.LatestBlockHeight), committed.Height)
		require.Equal(t, block.Block.ChainID, status.NodeInfo.Network)
		refused, err := client.BroadcastTxAsync(ctx, types.Tx("malformed"))
		require.NoError(t, err)
		require.Equal(t, kvstore.CodeTypeInvalidTxFormat, refused.Code)
		_, err = client.Health(ctx)
		require.NoError(t, err)
	}
	eventually(t, useAllRoutes)

	genesis, _, err := twothirds.ReadGenesis(net.EngineGenesis())
	require.NoError(t, err)
	removal := kvstore.MakeValSetChangeTx(abcitypes.Ed25519ValidatorUpdate(genesis.Founders()[n-1].Key[:], 0).PubKey, 0)
	var first *abci.Node
	eventually(t, func(t *assert.CollectT) {
		node, ok := nodes.Load(0)
		require.True(t, ok)
		first = node.(*abci.Node)
	})
	_, err = first.Submit(ctx, removal)
	require.NoError(t, err)
	eventually(t, func(t *assert.CollectT) {
		for i := range n - 1 {
			node, ok := nodes.Load(i)
			require.True(t, ok && !node.(*abci.Node).Replica().Members().Votes(n-1))
		}
	})
	stopLast()
	eventually(t, useAllRoutes)
}
