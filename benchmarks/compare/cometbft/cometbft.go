// Package cometbft runs a CometBFT network as a benchmarks.System. Its full nodes share one process, have a built-in
// application, communicate over SecretConnections on loopback, and keep their databases and logs on disk.
//
// The setup favours CometBFT in three ways. A client runs in its node's process and needs no RPC. It trusts that one
// node, whereas a twothirds client waits for f+1 replies. It is notified as soon as the node executes the block, or
// commits it if Settings.NewApp is set.
package cometbft

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	db "github.com/cometbft/cometbft-db"
	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/config"
	"github.com/cometbft/cometbft/crypto/ed25519"
	"github.com/cometbft/cometbft/libs/log"
	"github.com/cometbft/cometbft/node"
	"github.com/cometbft/cometbft/p2p"
	"github.com/cometbft/cometbft/privval"
	"github.com/cometbft/cometbft/proxy"
	"github.com/cometbft/cometbft/types"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/compare/ledger"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
)

// startTimeout is the time allowed for all nodes to join consensus. Each first spends 5 s in block sync.
const startTimeout = 60 * time.Second

// errStopped is returned to the callers of a node that was killed.
var errStopped = errors.New("cometbft: the node was stopped")

// System is a network. Its nodes are numbered from 0.
type System struct {
	regions.Standstill

	settings Settings
	genesis  *types.GenesisDoc
	nodes    []*member

	mu   sync.Mutex
	down map[int]bool
}

// member is one node.
type member struct {
	*node.Node
	index     int
	app       *app
	validator *validator
}

var (
	_ benchmarks.System  = (*System)(nil)
	_ benchmarks.Faulty  = (*System)(nil)
	_ benchmarks.Counted = (*System)(nil)
)

// Start runs n nodes, with their files below dir, and returns once all of them take part in consensus.
func Start(ctx context.Context, settings Settings, n int, dir string) (*System, error) {
	s := &System{settings: settings, down: make(map[int]bool)}
	if settings.Places != nil {
		s.Relay = regions.NewRelay(settings.Places)
	}
	ports, err := loopback.Listen(n) // nodes need each other's addresses before they listen
	if err != nil {
		return nil, err
	}
	defer ports.Close()
	configs, err := s.prepare(ports, dir)
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	for i, c := range configs {
		m, err := s.newMember(i, c)
		if err == nil {
			s.nodes = append(s.nodes, m)
			_ = ports[i].Close()
			err = m.Start()
		}
		if err != nil {
			return nil, errors.Join(fmt.Errorf("cometbft: node %d: %w", i, err), s.Close())
		}
	}
	if err := s.ready(ctx); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// prepare creates the keys, the genesis and each node's configuration. A node dials the nodes with lower numbers.
func (s *System) prepare(ports loopback.Ports, dir string) ([]*config.Config, error) {
	params := types.DefaultConsensusParams()
	s.genesis = &types.GenesisDoc{ChainID: "compare", GenesisTime: time.Now(), InitialHeight: 1, ConsensusParams: params}
	var configs []*config.Config
	var ids []p2p.ID
	addrs := make([]string, len(ports))
	for i, l := range ports {
		addrs[i] = l.Addr().String()
	}
	for i, address := range addrs {
		peers, err := s.peers(i, ids, addrs)
		if err != nil {
			return nil, err
		}
		c := s.settings.config(dir, i, "tcp://"+address, strings.Join(peers, ","))
		for _, sub := range []string{config.DefaultConfigDir, config.DefaultDataDir} {
			if err := os.MkdirAll(filepath.Join(c.RootDir, sub), 0o700); err != nil {
				return nil, err
			}
		}
		key := privval.GenFilePV(c.PrivValidatorKeyFile(), c.PrivValidatorStateFile())
		key.Save()
		id, err := p2p.LoadOrGenNodeKey(c.NodeKeyFile())
		if err != nil {
			return nil, err
		}
		public := key.Key.PubKey.(ed25519.PubKey)
		s.genesis.Validators = append(s.genesis.Validators, types.GenesisValidator{Address: public.Address(), PubKey: public, Power: 1, Name: c.Moniker})
		ids = append(ids, id.ID())
		configs = append(configs, c)
	}
	return configs, s.genesis.ValidateAndComplete()
}

// peers returns the addresses at which node i dials the nodes with these IDs.
func (s *System) peers(i int, ids []p2p.ID, addrs []string) (list []string, err error) {
	if s.Relay != nil {
		if addrs, err = s.Relay.Replica(i, addrs); err != nil {
			return nil, err
		}
	}
	for j, id := range ids {
		list = append(list, p2p.IDAddressString(id, addrs[j]))
	}
	return list, nil
}

func (s *System) newMember(i int, c *config.Config) (*member, error) {
	id, err := p2p.LoadNodeKey(c.NodeKeyFile())
	if err != nil {
		return nil, err
	}
	a := newApp(!s.settings.Tuned)
	var application abci.Application = a
	if s.settings.NewApp != nil {
		application = s.settings.NewApp(i, a.executed)
	}
	v := &validator{PrivValidator: privval.LoadFilePV(c.PrivValidatorKeyFile(), c.PrivValidatorStateFile())}
	n, err := node.NewNode(c, v, id,
		proxy.NewConnSyncLocalClientCreator(application), func() (*types.GenesisDoc, error) { return s.genesis, nil },
		keepOpen, node.DefaultMetricsProvider(c.Instrumentation), log.NewNopLogger())
	return &member{Node: n, index: i, app: a, validator: v}, err
}

// openDB is a database that stays open until the process exits. A stopping node closes its databases while peer
// goroutines still read from them, which would make them panic.
type openDB struct{ db.DB }

// Close does nothing.
func (openDB) Close() error { return nil }

// keepOpen is a config.DBProvider.
func keepOpen(c *config.DBContext) (db.DB, error) {
	d, err := config.DefaultDBProvider(c)
	return openDB{d}, err
}

// ready waits until every node has left block sync and is connected to all others.
func (s *System) ready(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for i, m := range s.nodes {
		for m.ConsensusReactor().WaitSync() || m.Switch().Peers().Size() < len(s.nodes)-1 {
			select {
			case <-ctx.Done():
				return fmt.Errorf("cometbft: node %d did not join consensus: %w", i, ctx.Err())
			case <-time.After(10 * time.Millisecond):
			}
		}
	}
	return nil
}

// Name implements benchmarks.System.
func (s *System) Name() string {
	if s.settings.Places != nil {
		return fmt.Sprintf("%s/n=%d", s.settings.Name, len(s.nodes)) + s.settings.Places.Name()
	}
	return s.settings.Name
}

// Class implements benchmarks.System: all nodes are in one process, with the clients.
func (s *System) Class() string { return "B" }

// About implements benchmarks.System.
func (s *System) About() []string {
	c := s.settings.config("", 0, "", "")
	m, k := c.Mempool, c.Consensus
	about := []string{
		"CometBFT v0.40.1, full nodes, in-process application and clients without RPC, each trusting its own node",
		"encrypts: SecretConnection (X25519, ChaCha20-Poly1305) between nodes",
		"syncs: consensus log, block store and state (" + c.DBBackend + "), the last signature of each validator (a file per signature)",
		"signs: proposal, prevote and precommit (Ed25519) of each block; requests are not signed",
		fmt.Sprintf("settings: tuned %v; mempool gossip %v, to %d peers at a time (0: all); timeouts propose %v, prevote %v, precommit %v, commit %v",
			s.settings.Tuned, m.Broadcast, m.ExperimentalMaxGossipConnectionsToPersistentPeers,
			k.TimeoutPropose, k.TimeoutPrevote, k.TimeoutPrecommit, k.TimeoutCommit),
		fmt.Sprintf("settings: empty blocks %v, gossip sleep %v, flush %v, application's state in headers %v",
			k.CreateEmptyBlocks, k.PeerGossipSleepDuration, c.P2P.FlushThrottleTimeout, !s.settings.Tuned || s.settings.NewApp != nil),
		"settings: indexer " + c.TxIndex.Indexer,
	}
	if s.settings.Places != nil {
		about = append(about, "regions: as for twothirds; a client uses the nearest node, and none of its bandwidth")
	}
	return about
}

// running returns the nodes that were not killed.
func (s *System) running() []*member {
	s.mu.Lock()
	defer s.mu.Unlock()
	var up []*member
	for i, m := range s.nodes {
		if !s.down[i] {
			up = append(up, m)
		}
	}
	return up
}

// Check implements benchmarks.System.
func (s *System) Check(ctx context.Context, acknowledged, submitted uint64) error {
	var ledgers []*ledger.Ledger
	for _, m := range s.running() {
		ledgers = append(ledgers, m.app.ledger)
	}
	return ledger.Agree(ctx, ledgers, acknowledged, submitted)
}

// Close implements benchmarks.System. It does not delete the files.
func (s *System) Close() error {
	var errs []error
	for i := range s.nodes {
		if s.markDown(i) {
			errs = append(errs, s.nodes[i].stop())
		}
	}
	if s.Relay != nil {
		errs = append(errs, s.Relay.Close())
	}
	return errors.Join(errs...)
}

func (m *member) stop() error {
	m.app.stop(errStopped)
	if !m.IsRunning() {
		return nil
	}
	err := m.Stop()
	m.Wait()
	return err
}
