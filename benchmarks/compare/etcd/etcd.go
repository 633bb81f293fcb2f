// Package etcd runs an etcd/raft cluster as a benchmarks.System. It uses the transport and the log of twothirds, so the
// comparison isolates the protocol and shows the cost of Byzantine fault tolerance. Clients send to the leader over the
// same transport and trust its reply.
package etcd

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/compare/ledger"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/storage/wal"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/tcp"
)

const (
	clientsMax   = 8192
	startTimeout = 30 * time.Second
)

// System is a cluster. Its nodes are numbered from 0, and their raft IDs from 1.
type System struct {
	regions.Standstill

	peers  []transport.Peer
	addrs  []string // listen addresses
	places *regions.Places
	nodes  []*node
	reign  atomic.Pointer[reign] // the leader as known to clients

	mu   sync.Mutex
	down map[int]bool
}

var (
	_ benchmarks.System  = (*System)(nil)
	_ benchmarks.Faulty  = (*System)(nil)
	_ benchmarks.Counted = (*System)(nil)
)

// Start runs n nodes, with their logs below dir, and returns once node 0 is the leader.
func Start(ctx context.Context, n int, dir string) (*System, error) { return StartIn(ctx, nil, n, dir) }

// StartIn is like Start, but places nodes and clients in regions. places may be nil.
func StartIn(ctx context.Context, places *regions.Places, n int, dir string) (*System, error) {
	s := &System{places: places, down: make(map[int]bool)}
	s.reign.Store(&reign{over: make(chan struct{})})
	if places != nil {
		s.Relay = regions.NewRelay(places)
	}
	keys, listeners := make([]ed25519.PrivateKey, n), make([]net.Listener, n)
	for i := range n {
		public, key, err := ed25519.GenerateKey(nil)
		if err != nil {
			return nil, err
		}
		if listeners[i], err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return nil, err
		}
		keys[i] = key
		s.peers = append(s.peers, transport.Peer(public))
		s.addrs = append(s.addrs, listeners[i].Addr().String())
	}
	for i := range n {
		node, err := s.newNode(i, keys[i], listeners[i], filepath.Join(dir, fmt.Sprintf("node%d", i)))
		if err != nil {
			return nil, errors.Join(fmt.Errorf("etcd: node %d: %w", i, err), s.Close())
		}
		s.nodes = append(s.nodes, node)
	}
	if err := s.elect(ctx); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// members returns the addresses of the nodes. If there is a relay, open translates them to relay addresses.
func (s *System) members(who int, open func(*regions.Relay, int, []string) ([]string, error)) (map[transport.Peer]string, error) {
	addrs := s.addrs
	if s.Relay != nil {
		var err error
		if addrs, err = open(s.Relay, who, addrs); err != nil {
			return nil, err
		}
	}
	members := make(map[transport.Peer]string)
	for i, p := range s.peers {
		members[p] = addrs[i]
	}
	return members, nil
}

// newNode creates and starts a node that knows the membership from the beginning.
func (s *System) newNode(i int, key ed25519.PrivateKey, listener net.Listener, dir string) (*node, error) {
	conf := new(raftpb.ConfState)
	for id := range s.peers {
		conf.Voters = append(conf.Voters, uint64(id+1))
	}
	members, err := s.members(i, (*regions.Relay).Replica)
	if err != nil {
		return nil, err
	}
	n := &node{
		crown:  s.crown,
		ledger: ledger.New(), peers: s.peers, waiting: make(map[uint64]origin), memory: memory{raft.NewMemoryStorage()},
		wake: make(chan struct{}, 1), quit: make(chan struct{}), done: make(chan struct{}),
	}
	first := uint64(1) // as raft recommends, the membership comes from a snapshot at the first index
	meta := &raftpb.SnapshotMetadata{ConfState: conf, Index: &first, Term: &first}
	if err := n.memory.ApplySnapshot(&raftpb.Snapshot{Metadata: meta}); err != nil {
		return nil, err
	}
	n.applied, n.compacted = first, first
	log, err := wal.Create(dir, wal.Options{})
	if err != nil {
		return nil, err
	}
	n.disk.Log = log
	if n.raft, err = raft.NewRawNode(raftConfig(uint64(i+1), n.memory)); err != nil {
		return nil, err
	}
	n.links, err = tcp.New(tcp.Config{
		Members: members, Handler: n.receive, Limits: transport.Limits{ClientsMax: clientsMax},
		Key: key, Listener: listener,
	})
	if err != nil {
		return nil, err
	}
	go n.run()
	return n, nil
}

// elect waits until all links are up, and makes the first node the leader.
func (s *System) elect(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	asked := false
	for {
		switch {
		case !s.linked():
		case !asked:
			asked = true
			s.nodes[0].push(func(in *inbox) { in.campaign = true })
		case s.agreed():
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("etcd: no leader was elected: %w", ctx.Err())
		case <-time.After(5 * time.Millisecond):
		}
	}
}

func (s *System) linked() bool {
	for _, n := range s.nodes {
		for _, l := range n.links.Links() {
			if !l.Connected {
				return false
			}
		}
	}
	return true
}

func (s *System) agreed() bool {
	for _, n := range s.nodes {
		if lead := n.leader.Load(); lead == 0 || lead != s.nodes[0].leader.Load() {
			return false
		}
	}
	return true
}

// Name implements benchmarks.System.
func (s *System) Name() string {
	if s.places != nil {
		return fmt.Sprintf("etcd/n=%d", len(s.nodes)) + s.places.Name()
	}
	return "etcd"
}

// Class implements benchmarks.System: all nodes are in one process, with the clients.
func (s *System) Class() string { return "B" }

// About implements benchmarks.System.
func (s *System) About() []string {
	n := len(s.nodes)
	about := []string{
		fmt.Sprintf("etcd raft v3.7.0, %d nodes, tolerates %d crashes and no Byzantine faults; clients over the network, each trusts the leader", n, s.Tolerates()),
		"encrypts: all links, TLS 1.3 (this project's transport/tcp), clients' as well",
		"syncs: one fdatasync per Ready with entries, at a quorum of nodes before the reply (this project's storage/wal)",
		"signs: nothing",
		"reads: at the leader by ReadIndex, without a lease; one is in flight at a time and serves all reads that waited for it",
		fmt.Sprintf("settings: each loop iteration proposes all waiting requests, one entry each; messages up to %d KiB, %d in flight; the leader sends before it syncs",
			sizePerMsgMax>>10, inflightMax),
	}
	if s.places != nil {
		about = append(about, "regions: as for twothirds; operations in flight during a leader change fail")
	}
	return about
}

// running returns the nodes that were not killed.
func (s *System) running() []*node {
	s.mu.Lock()
	defer s.mu.Unlock()
	var up []*node
	for i, n := range s.nodes {
		if !s.down[i] {
			up = append(up, n)
		}
	}
	return up
}

// Check implements benchmarks.System.
func (s *System) Check(ctx context.Context, acknowledged, submitted uint64) error {
	var ledgers []*ledger.Ledger
	for _, n := range s.running() {
		if failed := n.failure.Load(); failed != nil {
			return *failed
		}
		ledgers = append(ledgers, n.ledger)
	}
	return ledger.Agree(ctx, ledgers, acknowledged, submitted)
}

// Counters implements benchmarks.Counted. Log bytes are those of the records, without their framing.
func (s *System) Counters() benchmarks.Counters {
	var c benchmarks.Counters
	for _, n := range s.nodes {
		ops, batches := n.ledger.Counts()
		c.Executed += ops
		c.Blocks += batches
		c.Syncs += n.syncs.Load()
		c.OrderedReads += n.orderedReads.Load()
		c.LogBytes += n.bytes.Load()
		for _, l := range n.links.Links() {
			if l.Role == transport.Member {
				c.WireBytes += l.BytesOut
			} else {
				c.ClientBytes += l.BytesIn + l.BytesOut
			}
		}
	}
	return c
}

// Close implements benchmarks.System. It does not delete the logs.
func (s *System) Close() error {
	var errs []error
	for i, n := range s.nodes {
		if s.markDown(i) {
			errs = append(errs, n.stop())
		}
	}
	if s.Relay != nil {
		errs = append(errs, s.Relay.Close())
	}
	return errors.Join(errs...)
}
