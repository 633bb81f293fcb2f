// Package adapter runs an ABCI application on twothirds as a benchmarks.System. As in package cometbft, all replicas
// share one process, communicate over loopback and keep their logs on disk, and a client calls one replica directly.
package adapter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cometbft/cometbft/crypto/ed25519"
	cmtjson "github.com/cometbft/cometbft/libs/json"
	"github.com/cometbft/cometbft/types"
	"golang.org/x/sync/errgroup"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/abci"
	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/compare/kvstore"
	"github.com/twothirds-bft/twothirds/benchmarks/compare/ledger"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
)

// Name is the name of the system in results.
const Name = "twothirds-kvstore"

// opBytes is the largest operation that a genesis.toml can allow.
const opBytes = 255 << 10

// joinLimit is longer than a term.
const joinLimit = 2 * time.Minute

// System is a cluster. Its replicas are numbered from 0.
type System struct {
	regions.Standstill // without a relay, so pausing is unsupported

	replicas  []*replica
	byzantine *replica // or nil
	index     bool
}

// replica is a call of abci.Run.
type replica struct {
	node   atomic.Pointer[abci.Node]
	ledger *ledger.Ledger
	killed atomic.Bool
	cancel context.CancelFunc
	done   chan struct{}
	err    error // is set before done is closed

	height  atomic.Int64                  // of a recently acknowledged transaction
	resumed atomic.Pointer[chan struct{}] // is closed at the end of the last pause; see indexLag
}

// Start runs n replicas, with their files below dir, and returns once all of them vote. It ignores a fault unless IsByzantine.
func Start(ctx context.Context, newApp kvstore.NewApp, n int, dir, fault string, index bool) (*System, error) {
	dir = filepath.Join(dir, "cluster")
	genesis := filepath.Join(dir, "genesis.json")
	if err := write(dir, genesis, n); err != nil {
		return nil, err
	}
	ports, err := loopback.Listen(n)
	if err != nil {
		return nil, err
	}
	ports.Close()
	s := &System{index: index}
	var starting errgroup.Group
	for i := range n {
		r := &replica{ledger: ledger.New(), done: make(chan struct{})}
		// The mempool has the same settings as CometBFT's.
		cfg := abci.Config{Application: newApp(i, r.ledger.Add), GenesisFile: genesis, MempoolTxs: 200_000, MempoolBytes: 1 << 30, SkipRecheck: true}
		cfg.Engine.Logger = slog.New(slog.DiscardHandler)
		cfg.NoIndex = !index
		if index {
			cfg.RPC = ports[i].Addr().String()
		}
		if i > 0 && i == n-1 && IsByzantine(fault) {
			s.byzantine = r
			corrupt(&cfg, fault, s.replicas[0].ledger)
		}
		s.replicas = append(s.replicas, r)
		starting.Go(func() error {
			if err := r.start(ctx, filepath.Join(dir, fmt.Sprintf("replica%d", i), "node.toml"), cfg); err != nil {
				r.killed.Store(true)
				return fmt.Errorf("adapter: replica %d: %w", i, err)
			}
			return nil
		})
	}
	if err := starting.Wait(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if err := s.awaitVoters(ctx); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if s.byzantine != nil && fault == Flooding {
		s.byzantine.flood(ctx)
	}
	return s, nil
}

// awaitVoters waits until every replica has joined and votes. One that joins after the others have decided a block is mute
// until the next view, which begins within a term (spec R6).
func (s *System) awaitVoters(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, joinLimit)
	defer cancel()
	for i, r := range s.replicas {
		for !r.votes() {
			if ctx.Err() != nil {
				return fmt.Errorf("adapter: wait until replica %d votes: %w", i, ctx.Err())
			}
			time.Sleep(poll)
		}
	}
	return nil
}

func (r *replica) votes() bool {
	status := r.node.Load().Replica().Status()
	return status.Executed > 0 && !status.Mute
}

// write creates the files of a cluster, and a genesis.json whose validators are its members.
func write(dir, genesis string, n int) error {
	ports, err := loopback.Listen(n)
	if err != nil {
		return err
	}
	defer ports.Close()
	net := twothirds.Testnet{OpBytes: opBytes, KeepBytes: -1}
	for _, l := range ports {
		net.Addresses = append(net.Addresses, l.Addr().String())
	}
	if err := net.Write(dir); err != nil {
		return err
	}
	cluster, _, err := twothirds.ReadGenesis(filepath.Join(dir, "genesis.toml"))
	if err != nil {
		return err
	}
	doc := types.GenesisDoc{ChainID: "compare", GenesisTime: time.Unix(0, 0), InitialHeight: 1, ConsensusParams: types.DefaultConsensusParams()}
	for _, m := range cluster.Founders() {
		key := ed25519.PubKey(m.Key[:])
		doc.Validators = append(doc.Validators, types.GenesisValidator{Address: key.Address(), PubKey: key, Power: int64(m.Power)})
	}
	text, err := cmtjson.Marshal(doc)
	if err != nil {
		return err
	}
	return os.WriteFile(genesis, append([]byte(`{"twothirds_turns":true,`), text[1:]...), 0o600)
}

// start returns once the replica runs or has failed.
func (r *replica) start(ctx context.Context, nodeFile string, cfg abci.Config) error {
	ctx, r.cancel = context.WithCancel(ctx)
	if !cfg.NoIndex {
		go r.boundLag(ctx, cfg.RPC)
	}
	started := make(chan struct{})
	go func() {
		defer close(r.done)
		defer r.cancel()
		r.err = abci.Run(ctx, nodeFile, cfg, func(n *abci.Node) {
			if r.node.Swap(n) == nil {
				close(started)
			}
		})
	}()
	select {
	case <-started:
		return nil
	case <-r.done:
		return r.err
	}
}

func (r *replica) stop() error {
	r.killed.Store(true)
	r.cancel()
	<-r.done
	return r.err
}

// running returns the replicas that were not killed.
func (s *System) running() []*replica {
	return slices.DeleteFunc(slices.Clone(s.replicas), func(r *replica) bool { return r.killed.Load() })
}

// Name implements benchmarks.System.
func (s *System) Name() string { return Name }

// Class implements benchmarks.System: all replicas are in one process, with the clients.
func (s *System) Class() string { return "B" }

// About implements benchmarks.System.
func (s *System) About() []string {
	return []string{
		"twothirds with the ABCI adapter; in-process clients without RPC, each trusting its own replica",
		"encrypts: TLS between replicas",
		"syncs: the engine's log, and the adapter's journal with each height and its results",
		fmt.Sprintf("settings: validators take turns; operations of at most %d bytes; no recheck; no compaction; recent transactions are indexed in memory", opBytes),
		fmt.Sprintf("settings: index on disk %v", s.index),
	}
}

// Dial implements benchmarks.System. Clients are spread evenly over the correct replicas that run.
func (s *System) Dial(_ context.Context, i int) (benchmarks.Caller, error) { return caller{s, i}, nil }

type caller struct {
	system *System
	index  int
}

// Do implements benchmarks.Caller.
func (c caller) Do(ctx context.Context, tx []byte) error {
	up := slices.DeleteFunc(c.system.running(), func(r *replica) bool { return r == c.system.byzantine })
	if len(up) == 0 {
		return errors.New("adapter: no replica is running")
	}
	r := up[c.index%len(up)]
	r.awaitIndex(ctx)
	result, err := r.node.Load().Submit(ctx, tx)
	r.height.Store(result.Height)
	if err == nil && (result.Tx == nil || result.Tx.IsErr()) {
		return fmt.Errorf("adapter: the application refused the transaction %q", tx)
	}
	return err
}

// Close implements benchmarks.Caller.
func (caller) Close() error { return nil }

// Check implements benchmarks.System.
func (s *System) Check(ctx context.Context, acknowledged, submitted uint64) error {
	var ledgers []*ledger.Ledger
	for _, r := range s.running() {
		ledgers = append(ledgers, r.ledger)
	}
	return ledger.Agree(ctx, ledgers, acknowledged, submitted)
}

// Counters implements benchmarks.Counted. It counts transactions and heights.
func (s *System) Counters() (c benchmarks.Counters) {
	for _, r := range s.replicas {
		txs, heights := r.ledger.Counts()
		c.Executed += txs
		c.Blocks += heights
	}
	return c
}

// Close implements benchmarks.System. It does not delete the files.
func (s *System) Close() (err error) {
	for _, r := range s.running() {
		err = errors.Join(err, r.stop())
	}
	return err
}
