//go:build linux

package acceptance

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/cometbft/cometbft/abci/example/kvstore"
	"github.com/cometbft/cometbft/abci/types"
	e2eapp "github.com/cometbft/cometbft/test/e2e/app"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci"
	"github.com/twothirds-bft/twothirds/abci/internal/grammar"
	"github.com/twothirds-bft/twothirds/abci/internal/testnet"
)

// replicaEnv makes the test binary run the replica that its value describes in JSON.
const replicaEnv = "TWOTHIRDS_ACCEPTANCE_REPLICA"

// embedded describes a replica that calls abci.Run with an application in its own process.
type embedded struct {
	E2E           *e2eapp.Config // if it is nil, the application is the persistent kvstore
	EmptyInterval time.Duration

	Net testnet.Net
	ID  int
	RPC string
}

// command returns the command that runs one replica of a cluster.
func (e embedded) command(c *cluster, id int) *exec.Cmd {
	e.Net, e.ID, e.RPC = c.net, id, c.rpc[id]
	text, err := json.Marshal(e)
	require.NoError(c.t, err)
	self, err := os.Executable()
	require.NoError(c.t, err)
	cmd := exec.Command(self)
	cmd.Env = append(os.Environ(), replicaEnv+"="+string(text))
	return cmd
}

// appDir returns the directory of an embedded application's data.
func appDir(net testnet.Net, id int) string { return filepath.Join(net.Dir(id), "app") }

func runReplica(text string) error {
	var e embedded
	if err := json.Unmarshal([]byte(text), &e); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	w := &watched{id: e.ID, dir: e.Net.Dir(e.ID), persistInterval: 1}
	cfg := abci.Config{Application: w, GenesisFile: e.Net.Genesis(), RPC: e.RPC, EmptyInterval: e.EmptyInterval}
	if e.E2E == nil {
		w.recorded = grammar.Record(kvstore.NewPersistentApplication(appDir(e.Net, e.ID)))
	} else {
		e.E2E.Dir = appDir(e.Net, e.ID)
		app, err := e2eapp.NewApplication(e.E2E)
		if err != nil {
			return err
		}
		w.recorded, w.persistInterval, cfg.SnapshotInterval = grammar.Record(app), int64(e.E2E.PersistInterval), int64(e.E2E.SnapshotInterval)
	}
	err := abci.Run(ctx, e.Net.Node(e.ID), cfg, nil)
	return cmp.Or(w.Err(), err)
}

// point is a place at which a replica kills itself.
type point string

const (
	afterFinalize point = "after-FinalizeBlock" // the journal does not have the height yet
	beforeCommit  point = "before-Commit"       // only the journal has it
	afterCommit   point = "after-Commit"        // the application has it too, unless it delays persistence
)

// crash is a transaction that makes some replicas kill themselves when they execute it.
type crash struct {
	At      point
	Victims []int
	Times   int64 // each victim dies so often, and then passes the point
}

const crashPrefix = "crash "

func (c crash) key() string { return fmt.Sprintf("%s%s of %v", crashPrefix, c.At, c.Victims) }

// value is in hex, because kvstore gives a colon a meaning.
func (c crash) value() string {
	text, _ := json.Marshal(c) // it cannot fail
	return fmt.Sprintf("%x", text)
}

// deaths returns how often a crash has killed the replica with this directory.
func (c crash) deaths(dir string) int64 {
	info, err := os.Stat(filepath.Join(dir, c.key()))
	if err != nil {
		return 0
	}
	return info.Size()
}

type recorded interface {
	types.Application
	Err() error
}

// watched passes all calls to an application. It stops the replica once they violate ABCI's grammar, and carries out
// crashes.
type watched struct {
	recorded

	id              int
	dir             string
	persistInterval int64

	height int64
	due    crash
}

func (w *watched) FinalizeBlock(ctx context.Context, req *types.RequestFinalizeBlock) (*types.ResponseFinalizeBlock, error) {
	for _, tx := range req.Txs {
		if key, value, _ := bytes.Cut(tx, []byte("=")); bytes.HasPrefix(key, []byte(crashPrefix)) {
			_, err := fmt.Sscanf(string(value), "%x", &value)
			exitOn(errors.Join(err, json.Unmarshal(value, &w.due)))
		}
	}
	w.height = req.Height
	defer w.pass(afterFinalize)
	return w.recorded.FinalizeBlock(ctx, req)
}

func (w *watched) Commit(ctx context.Context, req *types.RequestCommit) (*types.ResponseCommit, error) {
	w.pass(beforeCommit)
	defer w.pass(afterCommit)
	return w.recorded.Commit(ctx, req)
}

const appliedChunk = "applied a chunk of the application's snapshot"

func (w *watched) ApplySnapshotChunk(ctx context.Context, req *types.RequestApplySnapshotChunk) (*types.ResponseApplySnapshotChunk, error) {
	defer slog.Info(appliedChunk, "index", req.Index)
	return w.recorded.ApplySnapshotChunk(ctx, req)
}

// pass kills the process if a crash is due at a point. If the application delays persistence, the crash waits for the
// height at which the most is lost.
func (w *watched) pass(at point) {
	exitOn(w.Err())
	if w.due.At != at || !slices.Contains(w.due.Victims, w.id) || (w.height+1)%w.persistInterval != 0 {
		return
	}
	if deaths := w.due.deaths(w.dir); deaths < w.due.Times {
		exitOn(os.WriteFile(filepath.Join(w.dir, w.due.key()), make([]byte, deaths+1), 0o600))
		exitOn(syscall.Kill(os.Getpid(), syscall.SIGKILL))
		select {}
	}
}
