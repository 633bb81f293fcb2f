// Package node joins the parts of the adapter for one start of a replica: the machine that executes heights, the
// mempool with its proposer, and the follower that turns validator updates into changes of members. It reads no files
// and opens no connections, so a simulation can run it in virtual time.
package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"

	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/abci/internal/chain"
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
	// Reconfigure submits a change of members that a quorum has signed, as client.Client.Reconfigure does without force.
	Reconfigure func(ctx context.Context, r *pbft.Replica, change *message.Change) error

	SnapshotInterval int64         // see chain.Config
	EmptyInterval    time.Duration // see mempool.Proposer
	Mempool          mempool.Config
	Wall             clock.Wall // the default is the system's clock, trusted even if no time service sets it
	Logger           *slog.Logger
}

// Node is the adapter of one replica. After Open, pass Configure's result to pbft.Start, and the replica to Serve. The
// other methods are safe for concurrent use, and may be called before Serve.
type Node struct {
	cfg      Config
	journal  *journal.Journal
	machine  *chain.Machine
	pool     *mempool.Pool
	follower *follower

	ctx     context.Context // ends when the node stops
	stop    context.CancelCauseFunc
	workers sync.WaitGroup
}

// Open opens the journal.
func Open(cfg Config) (*Node, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	if cfg.Wall == nil {
		cfg.Wall = clock.SystemWall{Bound: 100 * time.Millisecond, Vouched: true}
	}
	j, err := journal.Open(cfg.Journal)
	if errors.Is(err, storage.ErrCorrupt) {
		err = &chain.DiscardError{Problem: err.Error(), Journal: cfg.Journal.String()}
	}
	if err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, journal: j, follower: &follower{cfg: cfg}}
	n.pool = mempool.New(cfg.Mempool, cfg.App, func() *chain.View { return n.machine.View() })
	n.machine, err = chain.Open(chain.Config{
		App: cfg.App, Journal: j, Genesis: cfg.Genesis, Cluster: cfg.Cluster, Logger: cfg.Logger, Self: cfg.Key.Public(),
		SnapshotInterval: cfg.SnapshotInterval, AroundCommit: n.pool.AroundCommit, OnSignature: n.follower.collect,
	})
	if err != nil {
		return nil, errors.Join(err, j.Close())
	}
	n.ctx, n.stop = context.WithCancelCause(context.Background())
	return n, nil
}

// Configure returns the engine's configuration with the adapter as its application.
func (n *Node) Configure(cfg pbft.Config) (pbft.Config, error) {
	if cfg.KeepBytes > 0 && n.cfg.SnapshotInterval == 0 {
		return cfg, fmt.Errorf("keep is %d bytes, but log compaction needs the application's snapshots; set the snapshot interval, or keep = 0 in node.toml", cfg.KeepBytes)
	}
	cfg.Application = n.machine.Application()
	if cfg.Program == "" && n.cfg.App.External() {
		info, err := n.cfg.App.Info()
		if err != nil {
			return cfg, err
		}
		cfg.Program = fmt.Sprintf("ABCI application %.100q, app version %d", info.Version, info.AppVersion)
	}
	return cfg, nil
}

// Serve recovers the application and starts the goroutines that need the replica. It returns at once.
func (n *Node) Serve(r *pbft.Replica) {
	n.machine.Clock().Start(r, agreed.Config{Wall: n.cfg.Wall, Logger: n.cfg.Logger})
	self := n.cfg.Key.Public()
	proposer := &mempool.Proposer{
		Pool: n.pool, Hold: n.hold, Submit: r.Submit, EmptyInterval: n.cfg.EmptyInterval,
		Prepare: func(txs [][]byte) (int64, [][]byte, error) { return n.machine.Prepare(self, txs) },
	}
	n.workers.Go(func() {
		err := n.machine.CatchUp()
		if err == nil {
			err = proposer.Run(n.ctx)
		}
		if err != nil {
			n.stop(fmt.Errorf("%w: %w", pbft.ErrApplication, err))
		}
	})
	n.workers.Go(func() { n.pool.Run(n.ctx) })
	n.workers.Go(func() { n.follower.run(n.ctx, r, n.machine.View, n.behind) })
	n.workers.Go(func() {
		select {
		case <-n.cfg.App.Lost():
			n.stop(fmt.Errorf("%w: %w", pbft.ErrApplication, n.cfg.App.Err()))
		case <-r.Done():
			n.stop(mempool.ErrStopped)
		case <-n.ctx.Done():
		}
	})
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

// Close ends the node's goroutines, fails the transactions in its mempool, and closes the journal. Close the replica
// first. It waits for calls of the application that are in progress.
func (n *Node) Close() error {
	n.stop(mempool.ErrStopped)
	n.workers.Wait()
	n.pool.Close()
	return n.journal.Close()
}

// lagMax is how far the agreed time may be behind this replica's clock before it stops proposing. Normally the lag is
// about a second.
const lagMax = 5 * time.Second

// behind returns why this replica's view of the chain may be out of date, or nil.
func (n *Node) behind() error {
	if !n.machine.View().Ready {
		return chain.ErrNotReady
	}
	now, err := n.cfg.Wall.Now()
	if err != nil {
		return err
	}
	if agreedTime := n.machine.Clock().Now(); now.Earliest.Sub(agreedTime) > lagMax {
		return fmt.Errorf("the agreed time, %s, is more than %v behind its clock; it is catching up, lacks a quorum, or the members' clocks differ",
			agreedTime.Format(time.RFC3339), lagMax)
	}
	return nil
}

// hold returns why this replica must not propose now, or nil.
func (n *Node) hold() error {
	if err := n.behind(); err != nil {
		return err
	}
	if n.machine.View().Current.Power(n.cfg.Key.Public()) == 0 {
		return mempool.ErrNotValidator
	}
	if begins := n.cfg.Genesis.Doc.GenesisTime; n.machine.Clock().Now().Before(begins) {
		return fmt.Errorf("the chain begins at its genesis_time, %s", begins.Format(time.RFC3339))
	}
	return nil
}

// readyPoll is how often a call that arrives during a start looks whether the node is ready.
const readyPoll = 20 * time.Millisecond

func (n *Node) awaitReady(ctx context.Context) error {
	for n.ctx.Err() == nil {
		if n.machine.View().Ready {
			return nil
		}
		select {
		case <-time.After(readyPoll):
		case <-n.ctx.Done():
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", chain.ErrNotReady, context.Cause(ctx))
		}
	}
	return mempool.ErrStopped
}

// Broadcast queues a transaction for CheckTx, once the node is ready. The caller must not modify tx afterwards.
func (n *Node) Broadcast(ctx context.Context, tx []byte) (*mempool.Tx, error) {
	if err := n.awaitReady(ctx); err != nil {
		return nil, err
	}
	if n.machine.View().Current.Power(n.cfg.Key.Public()) == 0 {
		return nil, mempool.ErrNotValidator
	}
	return n.pool.Add(ctx, tx)
}

// Query calls the application's Query between two heights, once the node is ready.
func (n *Node) Query(ctx context.Context, req *abci.RequestQuery) (*abci.ResponseQuery, error) {
	if err := n.awaitReady(ctx); err != nil {
		return nil, err
	}
	return n.machine.Query(req)
}

// Info calls the application's Info between two heights, once the node is ready.
func (n *Node) Info(ctx context.Context) (*abci.ResponseInfo, error) {
	if err := n.awaitReady(ctx); err != nil {
		return nil, err
	}
	return n.machine.Info()
}

// Height returns a committed height. The error matches journal.ErrNoHeight if the replica does not have it.
func (n *Node) Height(height int64) (*journal.Height, error) {
	if last := n.machine.View().Height; height > last {
		return nil, fmt.Errorf("%w: height %d must be less than or equal to the current blockchain height %d", journal.ErrNoHeight, height, last)
	}
	return n.journal.Height(height)
}

// Tx returns the committed height that contains a recent transaction, and the transaction's index in it. The error
// matches journal.ErrNoTx if the replica does not know it.
func (n *Node) Tx(hash journal.Hash) (*journal.Height, int, error) {
	return n.journal.Tx(hash, n.machine.View().Height)
}

// Status describes a node at one moment.
type Status struct {
	*chain.View

	ChainID  string
	Self     message.PublicKey
	Earliest int64 // the first height that Height returns, or 0
	Mempool  int   // transactions

	Behind  error // why the replica's view may be out of date, or nil
	Held    error // why the replica proposes nothing, or nil
	Members error // how the engine's voters differ from the validators, or nil
}

// Status never waits for the application.
func (n *Node) Status() Status {
	first, _ := n.journal.Range()
	view := n.machine.View()
	return Status{
		View: view, ChainID: n.cfg.Genesis.Doc.ChainID, Self: n.cfg.Key.Public(), Earliest: min(first, view.Height), Mempool: n.pool.Len(),
		Behind: n.behind(), Held: n.hold(), Members: n.follower.difference(),
	}
}
