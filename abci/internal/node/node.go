// Package node assembles the ABCI adapter of one replica from its parts. These are the machine that executes heights,
// the mempool with its proposer, the reporter that claims turns and confirms heights, and the follower that turns
// validator updates into changes of members. With a journal in memory, the package reads no files and opens no
// connections, so a simulation can run it in virtual time.
package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/abci/internal/backfill"
	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/index"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/agreed"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
)

// Config configures a Node. The fields up to Reconfigure are required.
type Config struct {
	App     *appconn.Conn // the caller closes it
	Journal journal.Storage
	Genesis *chain.Genesis
	Cluster message.Genesis
	Key     crypto.Signer
	// Reconfigure submits a change of members that a quorum has signed, as client.Client.Reconfigure does without
	// force.
	Reconfigure func(ctx context.Context, r *pbft.Replica, change *message.Change) error
	// Dial is as in backfill.Fetcher. It is required if any member compacts its log.
	Dial func() (backfill.Client, message.PublicKey, error)

	SnapshotInterval int64         // see chain.Config
	Again            uint64        // see chain.Config
	EmptyInterval    time.Duration // see mempool.Proposer
	NoIndex          bool          // turns off the index of transactions
	Mempool          mempool.Config
	Wall             clock.Wall // the default is the system's clock, trusted even if no time service sets it
	Logger           *slog.Logger
}

// Node is the adapter of one replica. After Open, pass Configure's result to pbft.Start, and the replica to Serve. The
// other methods are safe for concurrent use, and may be called before Serve.
type Node struct {
	cfg      Config
	journal  *journal.Journal
	index    *index.Index // or nil
	machine  *chain.Machine
	pool     *mempool.Pool
	follower *follower
	origin   origin
	peers    *peers
	program  string        // see pbft.Config
	asking   chan struct{} // holds a token while a query is in progress
	leaving  atomic.Bool
	changed  chan struct{} // wakes the reporter
	left     chan struct{} // see reporter

	ctx     context.Context // ends when the node stops
	stop    context.CancelCauseFunc
	workers sync.WaitGroup
}

// Open asks the application for its version, and opens the journal.
func Open(cfg Config) (*Node, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	if cfg.Wall == nil {
		cfg.Wall = clock.SystemWall{Bound: 100 * time.Millisecond, Vouched: true}
	}
	info, err := cfg.App.Info()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", pbft.ErrApplication, err)
	}
	j, err := journal.Open(cfg.Journal)
	if errors.Is(err, storage.ErrCorrupt) {
		err = &chain.DiscardError{Problem: err.Error(), Journal: cfg.Journal.String()}
	}
	if err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, journal: j, follower: &follower{key: cfg.Key, log: cfg.Logger}, asking: make(chan struct{}, 1)}
	n.changed, n.left = make(chan struct{}, 1), make(chan struct{})
	n.origin = newOrigin(cfg.Genesis, info)
	if cfg.App.External() {
		n.program = fmt.Sprintf("ABCI application %.100q, app version %d", info.Version, info.AppVersion)
	}
	cfg.Mempool.Hold, cfg.Mempool.Succeeded = n.hold, n.journal.Succeeded
	cfg.Mempool.Confirm = n.await
	n.pool = mempool.New(cfg.Mempool, cfg.App, func() *chain.View { return n.machine.View() })
	n.ctx, n.stop = context.WithCancelCause(context.Background())
	n.peers = newPeers(n)
	n.index = newIndex(n)
	n.machine, err = chain.Open(chain.Config{
		App: cfg.App, Journal: j, Genesis: cfg.Genesis, Cluster: cfg.Cluster, Logger: cfg.Logger, Self: cfg.Key.Public(), Again: cfg.Again, Peers: n.peers,
		SnapshotInterval: cfg.SnapshotInterval, AroundCommit: n.pool.AroundCommit, OnSignature: n.follower.collect, Stopped: n.ctx.Done(),
	})
	if err != nil {
		n.stop(err)
		return nil, errors.Join(err, j.Close())
	}
	return n, nil
}

// Configure returns the engine's configuration with the adapter as its application.
func (n *Node) Configure(cfg pbft.Config) (pbft.Config, error) {
	if cfg.KeepBytes > 0 && n.cfg.SnapshotInterval == 0 {
		return cfg, fmt.Errorf("keep is %d bytes, but log compaction needs the application's snapshots; set the snapshot interval, or keep = 0 in node.toml", cfg.KeepBytes)
	}
	cfg.Application, cfg.Program = n.machine.Application(), cmp.Or(cfg.Program, n.program)
	cfg.SkipSnapshotTest = true // ABCI offers no second instance of the application
	return cfg, nil
}

// Serve recovers the application and starts the goroutines that need the replica. It returns at once.
func (n *Node) Serve(r *pbft.Replica) {
	n.peers.replica.Store(r)
	n.machine.Clock().Start(r, agreed.Config{Wall: n.cfg.Wall, Logger: n.cfg.Logger})
	self := n.cfg.Key.Public()
	proposer := &mempool.Proposer{
		Pool: n.pool, Self: self, OpBytes: n.cfg.Cluster.Limits().OpBytes, Changed: n.changed, Submit: r.Submit, EmptyInterval: n.cfg.EmptyInterval, Logger: n.cfg.Logger,
		Prepare: func(txs [][]byte) (int64, [][]byte, error) { return n.machine.Prepare(self, txs) },
	}
	n.workers.Go(func() {
		err := n.machine.CatchUp()
		if err == nil {
			err = proposer.Run(n.ctx)
		}
		if err != nil {
			n.fail(err)
		}
	})
	reporter := &reporter{
		self: self, view: n.machine.View, claims: proposer.Claims, wake: n.changed, submit: r.Submit, wall: n.cfg.Wall,
		leaves: func() bool { return n.leaving.Load() && !proposer.Busy() }, left: n.left, remaining: n.pool.Remaining,
	}
	n.workers.Go(func() { reporter.run(n.ctx) })
	n.workers.Go(func() { n.pool.Run(n.ctx) })
	n.workers.Go(func() { logHolds(n.ctx, n.cfg.Logger, n.hold) })
	if n.index != nil {
		n.workers.Go(func() { n.index.Run(n.ctx) })
	}
	n.follower.replica = r
	n.follower.reconfigure = func(ctx context.Context, change *message.Change) error { return n.cfg.Reconfigure(ctx, r, change) }
	n.workers.Go(func() { n.follower.run(n.ctx, n.machine.Confirmed, n.behind) })
	n.workers.Go(func() {
		select {
		case <-n.cfg.App.Lost():
			n.fail(n.cfg.App.Err())
		case <-r.Done():
			n.stop(mempool.ErrStopped)
		case <-n.ctx.Done():
		}
	})
}

// fail stops the node because of the application.
func (n *Node) fail(err error) {
	if p, ok := errors.AsType[*appconn.PanicError](err); ok {
		n.cfg.Logger.Error("the application panicked", "panic", p.Value, "stack", string(p.Stack))
	}
	n.stop(fmt.Errorf("%w: %w", pbft.ErrApplication, err))
}

// Done is closed when the node or its replica has stopped. The caller must then close both.
func (n *Node) Done() <-chan struct{} { return n.ctx.Done() }

// Err returns the failure that has stopped the node. It is nil if there is none, or if the replica has stopped first.
func (n *Node) Err() error {
	if err := context.Cause(n.ctx); !errors.Is(err, mempool.ErrStopped) {
		return err
	}
	return nil
}

// patience is how long Close waits for the application. The engine waits as long.
const patience = 10 * time.Second

// Close ends the node's goroutines, fails the transactions in its mempool, and closes the journal. Close the replica
// first, and call Close once. If a call of the application does not return within 10 seconds, the error matches
// pbft.ErrApplication, and that call still runs.
func (n *Node) Close() error {
	n.stop(mempool.ErrStopped)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		n.workers.Wait()
		n.pool.Close()
		n.asking <- struct{}{}
	}()
	var err error
	select {
	case <-ended:
	case <-time.After(patience):
		err = fmt.Errorf("%w: a call has not returned %v after the replica stopped; do not close the application while it runs", pbft.ErrApplication, patience)
		n.pool.Abandon(err)
	}
	return errors.Join(err, n.journal.Close())
}
