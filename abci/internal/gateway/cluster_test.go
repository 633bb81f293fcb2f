package gateway

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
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
	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
	"github.com/twothirds-bft/twothirds/abci/internal/testnet"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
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

// newNet creates a cluster with the given powers, and returns further free addresses.
func newNet(t *testing.T, powers []uint64, further int) (testnet.Net, []string) {
	ports, err := loopback.Listen(further + len(powers))
	require.NoError(t, err)
	defer ports.Close()
	var addresses []string
	for _, l := range ports {
		addresses = append(addresses, l.Addr().String())
	}
	net, err := testnet.Write(filepath.Join(t.TempDir(), "net"), twothirds.Testnet{Addresses: addresses[further:], Powers: powers, Interval: 16})
	require.NoError(t, err)
	return net, addresses[:further]
}

// Five replicas run kvstore, which then removes the validator that has most of the power. Before that, f+1 is more than
// the other four have together, so they can confirm an answer only if the gateway has followed the change.
func TestCluster(t *testing.T) {
	t.Parallel()
	const n = 5
	net, addresses := newNet(t, []uint64{1, 1, 1, 1, 10}, n+1)
	log, ctx := slog.New(slog.NewTextHandler(t.Output(), nil)), t.Context()
	cfg := Config{Listen: addresses[n], Genesis: net.EngineGenesis(), Replicas: make(map[message.ReplicaID]string), Logger: log}
	var stopLast func()
	var nodes sync.Map
	for i := range n {
		replica := abci.Config{Application: kvstore.NewInMemoryApplication(), GenesisFile: net.Genesis(), RPC: addresses[i], EmptyInterval: 200 * time.Millisecond}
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

// recorder has no replay protection. Every transaction fails, so that the cache of successes hides no repetition.
type recorder struct {
	abcitypes.BaseApplication

	proposes bool
	mu       sync.Mutex
	executed []string
}

func (a *recorder) all() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.executed)
}

func (a *recorder) CheckTx(_ context.Context, req *abcitypes.RequestCheckTx) (*abcitypes.ResponseCheckTx, error) {
	if slices.Contains(a.all(), "revoke "+string(req.Tx)) {
		return &abcitypes.ResponseCheckTx{Code: 2, Log: "revoked"}, nil
	}
	return &abcitypes.ResponseCheckTx{}, nil
}

func (a *recorder) PrepareProposal(_ context.Context, req *abcitypes.RequestPrepareProposal) (*abcitypes.ResponsePrepareProposal, error) {
	return &abcitypes.ResponsePrepareProposal{Txs: slices.DeleteFunc(req.Txs, func(tx []byte) bool { return !a.proposes || string(tx) == "victim" })}, nil
}

func (a *recorder) FinalizeBlock(_ context.Context, req *abcitypes.RequestFinalizeBlock) (*abcitypes.ResponseFinalizeBlock, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	res := new(abcitypes.ResponseFinalizeBlock)
	for _, tx := range req.Txs {
		a.executed, res.TxResults = append(a.executed, string(tx)), append(res.TxResults, &abcitypes.ExecTxResult{Code: 1})
	}
	return res, nil
}

// At first all validators censor. Then three restart, one after the other, and propose. Transactions arrive throughout.
func TestClusterExecutesOnceInOrder(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	const n = 4
	net, addresses := newNet(t, []uint64{1, 1, 1, 1}, n+1)
	log, ctx := slog.New(slog.NewTextHandler(t.Output(), nil)), t.Context()
	cfg := Config{Listen: addresses[n], Genesis: net.EngineGenesis(), Replicas: make(map[message.ReplicaID]string), Logger: log}
	var apps [n]*recorder
	var stops [n]func()
	start := func(i int, proposes bool) {
		apps[i] = &recorder{proposes: proposes}
		replica := abci.Config{Application: apps[i], GenesisFile: net.Genesis(), RPC: addresses[i]}
		replica.Engine.Logger = log.With("replica", i)
		stops[i] = background(t, func(ctx context.Context) error { return abci.Run(ctx, net.Node(i), replica, nil) })
	}
	for i := range n {
		cfg.Replicas[message.ReplicaID(i)] = addresses[i]
		start(i, false)
	}
	background(t, func(ctx context.Context) error { return Run(ctx, cfg) })
	client, err := rpchttp.New("http://"+cfg.Listen, "/websocket")
	require.NoError(t, err)
	eventually(t, func(t *assert.CollectT) { // it is never executed, so it may be sent again
		_, err := client.BroadcastTxSync(ctx, types.Tx("victim"))
		require.ErrorContains(t, err, mempool.ErrDuplicate.Error())
	})
	var want []string
	send := func(tx string) {
		want = append(want, tx)
		if _, err := client.BroadcastTxSync(ctx, types.Tx(tx)); err != nil {
			require.ErrorContains(t, err, "the gateway goes on offering it") // the machine is slow
		}
	}
	for i := range n {
		if i > 0 {
			stops[i]()
			start(i, true)
		}
		for k := range 50 {
			send(fmt.Sprint(i, k))
		}
	}
	for k := range 5 { // now that all run, each validator gets turns
		eventually(t, func(t *assert.CollectT) { require.GreaterOrEqual(t, len(apps[0].all()), len(want)) })
		for i := range 20 {
			send(fmt.Sprint("later", k, i))
		}
	}
	send("revoke victim")
	eventually(t, func(t *assert.CollectT) {
		_, err := client.TxSearch(ctx, fmt.Sprintf("tx.hash='%X'", hashOf("victim")), false, nil, nil, "")
		require.Regexp(t, "has failed after the gateway accepted it: .*revoked", err)
		require.Contains(t, apps[0].all(), "revoke victim")
	})
	require.Equal(t, want, apps[0].all())
}

// The first replica is a quorum by itself, and allows one client.
func TestRestrictedClients(t *testing.T) {
	t.Parallel()
	net, addresses := newNet(t, []uint64{10, 1, 1, 1}, 2)
	key, err := crypto.Generate(rand.Reader)
	require.NoError(t, err)
	settings, err := os.ReadFile(net.Node(0))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(net.Node(0), fmt.Appendf(nil, "client_keys = [%q]\n%s", crypto.FormatPublic(key.Public()), settings), 0o600))
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	replica := abci.Config{Application: kvstore.NewInMemoryApplication(), GenesisFile: net.Genesis(), RPC: addresses[0]}
	replica.Engine.Logger = log
	background(t, func(ctx context.Context) error { return abci.Run(ctx, net.Node(0), replica, nil) })
	cfg := Config{Listen: addresses[1], Genesis: net.EngineGenesis(), Replicas: map[message.ReplicaID]string{0: replica.RPC}, Logger: log}
	client, err := rpchttp.New("http://"+cfg.Listen, "/websocket")
	require.NoError(t, err)
	health := func() error { _, err := client.Health(t.Context()); return err }

	stop := background(t, func(ctx context.Context) error { return Run(ctx, cfg) })
	eventually(t, func(t *assert.CollectT) { assert.ErrorContains(t, health(), "the key in gateway.pem") })
	stop()
	require.NoError(t, crypto.SaveKey(filepath.Join(string(net), keyFile), key))
	background(t, func(ctx context.Context) error { return Run(ctx, cfg) })
	eventually(t, func(t *assert.CollectT) { assert.NoError(t, health()) })

	replicas, err := newReplicas(cfg.Replicas)
	require.NoError(t, err)
	status, err := callForClient[rpc.Status](t.Context(), replicas[0], encode("status", nil))
	require.NoError(t, err)
	require.NotEmpty(t, status.Adapter.Cluster, "the gateway has accepted this id")

	require.NoError(t, os.WriteFile(filepath.Join(string(net), keyFile), []byte("damaged"), 0o600))
	require.ErrorContains(t, Run(t.Context(), cfg), keyFile)
}
