package abci

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/home"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/abci/internal/node"
	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
)

// Run runs the replica that a node.toml describes, with an ABCI application, until ctx ends. It then stops the replica
// gracefully and returns nil. It returns an error if the replica cannot start, if ctx ends during a start, or if the
// replica fails. A failure of the application or of the connection to it matches pbft.ErrApplication.
//
// A stop waits a limited time for an application that hangs. If a call of an application in this process still runs
// then, the error says so. A start cannot interrupt such a call.
//
// Run restarts the replica after a state transfer, with the same application. If running is not nil, Run calls it after
// each start and waits for it.
func Run(ctx context.Context, nodeFile string, cfg Config, running func(*Node)) error {
	x, err := newRunner(nodeFile, cfg)
	if err != nil {
		return err
	}
	if cfg.RPC != "" {
		l, err := rpc.Listen(cfg.RPC)
		if err != nil {
			return err
		}
		// The server stops after the node, which first gives each waiting transaction its outcome.
		defer rpc.Serve(l, rpc.NewReplica(l.Addr().String(), x.current.Load), cfg.RPCConnections, x.adapter.Logger, cfg.RPCHosts...).Close()
	}
	if x.adapter.App, err = connect(ctx, cfg, x.adapter.Logger); err != nil {
		return err
	}
	err = x.run(ctx, nodeFile, running)
	x.adapter.App.Close() // first, so that no goroutine waits for an application that hangs
	return errors.Join(x.explain(err), x.closeNode())
}

func connect(ctx context.Context, cfg Config, log *slog.Logger) (*appconn.Conn, error) {
	if cfg.Application != nil {
		return appconn.InProcess(cfg.Application), nil
	}
	conn, err := appconn.Dial(ctx, cfg.Address, log)
	if err != nil && ctx.Err() == nil {
		err = fmt.Errorf("%w: %w", pbft.ErrApplication, err)
	}
	return conn, err
}

// run runs the replica until ctx ends, or the replica or its node fails.
func (x *runner) run(ctx context.Context, nodeFile string, running func(*Node)) error {
	caller := ctx
	ctx, stop := context.WithCancelCause(context.WithoutCancel(caller))
	defer stop(nil)
	leave := func() {
		if n := x.current.Load(); n != nil {
			n.Leave()
		}
		stop(context.Cause(caller))
	}
	if caller.Err() != nil {
		leave()
	}
	defer context.AfterFunc(caller, leave)()
	// A start that waits for the application can only be ended by closing the connection.
	disarm := func() bool { return false }
	defer func() { disarm() }()
	err := twothirds.Run(ctx, nodeFile, func() (pbft.Config, error) {
		disarm()
		disarm = context.AfterFunc(ctx, x.adapter.App.Close)
		cfg, err := x.configure()
		n := x.current.Load()
		if err == nil {
			disarm()
			disarm = context.AfterFunc(ctx, func() { n.Interrupt(); x.adapter.App.Close() })
		}
		return cfg, err
	}, func(r *pbft.Replica) {
		disarm()
		x.dialer.last = r
		n := x.current.Load()
		n.Serve(r)
		go func() {
			<-n.Done()
			if n.Err() != nil {
				stop(n.Err())
			}
		}()
		if running != nil {
			running(&Node{n, r})
		}
	})
	if n := x.current.Load(); n != nil && err == nil {
		err = n.Err()
	}
	if errors.Is(err, appconn.ErrClosed) || errors.Is(err, chain.ErrInterrupted) {
		return fmt.Errorf("the start of the replica was interrupted: %w", context.Cause(ctx))
	}
	return err
}

// runner holds what lasts from one start of the replica to the next.
type runner struct {
	adapter node.Config
	engine  pbft.Config
	dialer  *dialer
	current atomic.Pointer[node.Node]
}

func newRunner(nodeFile string, cfg Config) (*runner, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	files, err := twothirds.ReadNode(nodeFile)
	if err != nil {
		return nil, err
	}
	genesis, err := home.ReadGenesis(cfg.GenesisFile)
	if err != nil {
		return nil, err
	}
	key := cfg.Engine.Key
	if files.Key != nil {
		key = files.Key
	}
	if key == nil {
		return nil, fmt.Errorf("%w: %s names no key file, so set Engine.Key", pbft.ErrConfig, nodeFile)
	}
	minInterval, err := cfg.minInterval(genesis.Doc.AppState)
	if err != nil {
		return nil, err
	}
	dir, log := cmp.Or(cfg.Dir, filepath.Join(files.Dir, "abci")), cmp.Or(cfg.Engine.Logger, slog.Default())
	d := &dialer{files: files, keyFile: filepath.Join(dir, "client.pem"), log: log}
	x := &runner{dialer: d, engine: cfg.Engine, adapter: node.Config{
		Journal: journal.Dir(filepath.Join(dir, "journal")), Genesis: genesis, Cluster: files.Genesis, Key: key, Logger: log,
		Reconfigure: d.reconfigure, Dial: d.forBackfill, NoIndex: cfg.NoIndex,
		SnapshotInterval: cfg.SnapshotInterval, EmptyInterval: cfg.emptyInterval(),
		Mempool: mempool.Config{TxsMax: cfg.MempoolTxs, BytesMax: cfg.MempoolBytes, SkipRecheck: cfg.SkipRecheck, MinInterval: minInterval},
	}}
	x.adapter.Again = max(cfg.Engine.Again, files.Again)
	x.engine.KeepBytes = cmp.Or(x.engine.KeepBytes, files.KeepBytes)
	return x, nil
}

// configure replaces the node of the last start by a new one.
func (x *runner) configure() (pbft.Config, error) {
	if err := x.closeNode(); err != nil {
		return pbft.Config{}, err
	}
	n, err := node.Open(x.adapter)
	if err != nil {
		return pbft.Config{}, err
	}
	x.current.Store(n)
	if _, err := x.dialer.key(); err != nil { // operators can then allow the key before it is needed
		return pbft.Config{}, err
	}
	cfg, err := n.Configure(x.engine)
	cfg.Application = withMetrics(cfg.Application, n)
	return cfg, err
}

func (x *runner) closeNode() error {
	if n := x.current.Swap(nil); n != nil {
		return n.Close()
	}
	return nil
}

// explain adds what the engine's advice means for an ABCI application.
func (x *runner) explain(err error) error {
	switch {
	case errors.As(err, new(*chain.DiscardError)):
	case errors.Is(err, pbft.ErrDiscardState), errors.Is(err, pbft.ErrApplicationAhead):
		return fmt.Errorf("%w\nThe application's state consists of its own data and the journal %v", err, x.adapter.Journal)
	case errors.As(err, new(*core.DivergedError)), errors.As(err, new(*core.NondeterministicError)):
		return fmt.Errorf("%w\nThe state covers the app hash, the transactions' results and genesis.json, whose hash here is %X. "+
			"Compare the replicas' genesis files and the versions of their applications, and check that each has its own copy of the application. "+
			"If you move the application's data aside, also move the journal %v", err, x.adapter.Genesis.Hash, x.adapter.Journal)
	case errors.As(err, new(*pbft.RewrittenError)):
		return fmt.Errorf("%w\nThe application's storage consists of its own data and the journal %v", err, x.adapter.Journal)
	}
	return err
}
