package abci_test

import (
	"bufio"
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cometbft/cometbft/abci/types"
	cmtproto "github.com/cometbft/cometbft/proto/tendermint/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci"
	"github.com/twothirds-bft/twothirds/abci/internal/testnet"
	"github.com/twothirds-bft/twothirds/pbft"
)

// faultyApp has one fault, and counts its Commits.
type faultyApp struct {
	types.BaseApplication

	info     types.ResponseInfo
	infoErr  error
	init     types.ResponseInitChain
	finalize types.ResponseFinalizeBlock
	panics   bool // in PrepareProposal
	commits  int
}

func (a *faultyApp) Info(context.Context, *types.RequestInfo) (*types.ResponseInfo, error) {
	return &a.info, a.infoErr
}

func (a *faultyApp) InitChain(context.Context, *types.RequestInitChain) (*types.ResponseInitChain, error) {
	return &a.init, nil
}

func (a *faultyApp) PrepareProposal(context.Context, *types.RequestPrepareProposal) (*types.ResponsePrepareProposal, error) {
	if a.panics {
		panic("nil map")
	}
	return new(types.ResponsePrepareProposal), nil
}

func (a *faultyApp) FinalizeBlock(context.Context, *types.RequestFinalizeBlock) (*types.ResponseFinalizeBlock, error) {
	return &a.finalize, nil
}

func (a *faultyApp) Commit(context.Context, *types.RequestCommit) (*types.ResponseCommit, error) {
	a.commits++
	return new(types.ResponseCommit), nil
}

// firstError runs a replica for each configuration until one of them returns, and returns its error.
func firstError(ctx context.Context, cluster testnet.Net, configs ...abci.Config) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	errs := make(chan error, len(configs))
	for i, cfg := range configs {
		cfg.GenesisFile, cfg.Engine.Logger = cluster.Genesis(), slog.New(slog.DiscardHandler)
		wg.Go(func() { errs <- abci.Run(ctx, cluster.Node(i), cfg, nil) })
	}
	return <-errs
}

func TestRunRefusesSettings(t *testing.T) {
	for _, c := range []struct{ file, old, edited, want string }{
		{"genesis.json", `"vote_extensions_enable_height": "0"`, `"vote_extensions_enable_height": "7"`, "genesis.json: vote_extensions_enable_height is 7.*set it to 0"},
		{"genesis.json", `"power": "`, `"power": "7`, `validators are .*\(power 71\).*genesis.toml.*\(power 1\).*give both the same keys and powers`},
		{"genesis.toml", "unsigned = false", "unsigned = true", "genesis.toml sets unsigned.*create a cluster without that setting"},
		{"replica0/node.toml", "\nkeep = ", "\nkeep = \"1GiB\" # ", "keep is 1073741824 bytes.*set the snapshot interval"},
		{"config.toml", "", "[mempool]\ntype = \"app\"\n", `config.toml.*"app"`},
	} {
		cluster := newNet(t, 4)
		file := filepath.Join(string(cluster), c.file)
		text, _ := os.ReadFile(file)
		require.Contains(t, string(text), c.old)
		require.NoError(t, os.WriteFile(file, []byte(strings.Replace(string(text), c.old, c.edited, 1)), 0o600))
		err := firstError(patient(t), cluster, abci.Config{Application: new(faultyApp)})
		require.Error(t, err)
		require.Regexp(t, c.want, err.Error())
	}
}

// A chain whose genesis does not select turns switches to them by itself, and replays both parts of its history.
func TestChainWithoutTurnsSwitches(t *testing.T) {
	cluster := newNet(t, 1)
	text, err := os.ReadFile(cluster.Genesis())
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(cluster.Genesis(), []byte(strings.Replace(string(text), "twothirds_turns", "unknown", 1)), 0o600))
	r := start(t, cluster, 0, abci.Config{Application: new(types.BaseApplication)})
	require.NotNil(t, r.Node, r.err)
	require.Eventually(t, func() bool { // only turns allow this size
		_, err := r.Submit(patient(t), make([]byte, 300<<10))
		return err == nil
	}, 2*time.Minute, 10*time.Millisecond)
	require.NoError(t, r.stop())

	r = start(t, cluster, 0, abci.Config{Application: new(types.BaseApplication), Dir: t.TempDir()})
	require.NotNil(t, r.Node, r.err)
	require.Eventually(t, func() bool {
		_, err := r.Submit(patient(t), make([]byte, 301<<10))
		return err == nil
	}, 2*time.Minute, 10*time.Millisecond)
}

func TestValidate(t *testing.T) {
	app := new(faultyApp)
	for want, cfg := range map[string]abci.Config{
		"either Application or Address": {Application: app, Address: "tcp://127.0.0.1:26658", GenesisFile: "g"},
		"set GenesisFile":               {Application: app},
		"must not be negative":          {Application: app, GenesisFile: "g", MempoolTxs: -1},
		"write tcp://HOST:PORT":         {Address: "grpc://127.0.0.1:26658", GenesisFile: "g"},
	} {
		require.ErrorIs(t, cfg.Validate(), pbft.ErrConfig, want)
		require.ErrorContains(t, cfg.Validate(), want)
	}
}

func TestRunStopsBeforeCommit(t *testing.T) {
	extensions := &cmtproto.ConsensusParams{Abci: &cmtproto.ABCIParams{VoteExtensionsEnableHeight: 7}}
	stranger := []types.ValidatorUpdate{types.Ed25519ValidatorUpdate(make([]byte, 32), 7)}
	for name, c := range map[string]struct {
		app  faultyApp
		want string
	}{
		"Info fails":       {faultyApp{infoErr: errors.New("disk full")}, "Info: disk full"},
		"foreign data":     {faultyApp{info: types.ResponseInfo{LastBlockHeight: 7}}, "reports height 7, but the journal ends at height 0.*set aside its data"},
		"other validators": {faultyApp{init: types.ResponseInitChain{Validators: stranger}}, `after InitChain.*\(power 7\).*give both the same keys`},
		"panic":            {faultyApp{panics: true}, "PrepareProposal: the application panicked: nil map"},
		"vote extensions":  {faultyApp{finalize: types.ResponseFinalizeBlock{ConsensusParamUpdates: extensions}}, "height 1: stopped before Commit: vote_extensions_enable_height is 7.*set it to 0"},
	} {
		t.Run(name, func(t *testing.T) {
			apps, configs := slices.Repeat([]faultyApp{c.app}, 4), make([]abci.Config, 4)
			for i := range apps {
				configs[i].Application = &apps[i]
			}
			err := firstError(patient(t), newNet(t, 4), configs...)
			require.ErrorIs(t, err, pbft.ErrApplication)
			require.Regexp(t, c.want, err.Error())
			for i := range apps {
				require.Zero(t, apps[i].commits)
			}
		})
	}
}

// mockServer answers Flush, and other requests as answer says. If that returns nil, the connection hangs.
func mockServer(t *testing.T, answer func(*types.Request) *types.Response) (address string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	serve := func(conn net.Conn) {
		defer conn.Close()
		r, hangs := bufio.NewReader(conn), false
		for req := new(types.Request); types.ReadMessage(r, req) == nil; {
			res := types.ToResponseFlush()
			if req.GetFlush() == nil {
				res = answer(req)
			}
			if hangs = hangs || res == nil; !hangs {
				_ = types.WriteMessage(res, conn)
			}
		}
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go serve(conn)
		}
	}()
	return "tcp://" + l.Addr().String()
}

// olderABCI answers as CometBFT 0.37 does, which lacks FinalizeBlock.
func olderABCI(req *types.Request) *types.Response {
	switch req.Value.(type) {
	case *types.Request_Echo:
		return types.ToResponseEcho(req.GetEcho().Message)
	case *types.Request_Info:
		return types.ToResponseInfo(new(types.ResponseInfo))
	case *types.Request_InitChain:
		return types.ToResponseInitChain(new(types.ResponseInitChain))
	case *types.Request_PrepareProposal:
		return types.ToResponsePrepareProposal(new(types.ResponsePrepareProposal))
	case *types.Request_ProcessProposal:
		return types.ToResponseProcessProposal(&types.ResponseProcessProposal{Status: types.ResponseProcessProposal_ACCEPT})
	}
	return types.ToResponseException("Unknown request")
}

func TestRunRefusesOtherProtocols(t *testing.T) {
	for want, answer := range map[string]func(*types.Request) *types.Response{
		"ABCI version is below 2.0; port it":      olderABCI,
		"does not answer like an ABCI 2.0 server": func(*types.Request) *types.Response { return new(types.Response) },
	} {
		err := firstError(patient(t), newNet(t, 4), slices.Repeat([]abci.Config{{Address: mockServer(t, answer)}}, 4)...)
		require.ErrorContains(t, err, want)
		require.ErrorIs(t, err, pbft.ErrApplication)
	}
}

func TestRunEndsWhileTheApplicationHangsAtTheStart(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	address := mockServer(t, func(req *types.Request) *types.Response {
		if req.GetInfo() == nil {
			return olderABCI(req)
		}
		cancel()
		return nil
	})
	err := firstError(ctx, newNet(t, 4), abci.Config{Address: address})
	require.ErrorIs(t, err, context.Canceled)
	require.NotErrorIs(t, err, pbft.ErrApplication)
}

func TestSubmitRefusesATransactionThatNoHeightHolds(t *testing.T) {
	var r *replica
	for i, cluster := 0, newNet(t, 4); i < 4; i++ {
		r = start(t, cluster, i, abci.Config{Application: types.BaseApplication{}})
		require.NotNil(t, r.Node, r.err)
	}
	_, err := r.Submit(patient(t), make([]byte, 32<<20))
	require.ErrorContains(t, err, "it takes 33554437 bytes, and a height has at most")
	require.NotErrorIs(t, err, abci.ErrUnknownOutcome)
	result, err := r.Submit(patient(t), make([]byte, 1<<20))
	require.NoError(t, err)
	require.True(t, result.Tx.IsOK())
}
