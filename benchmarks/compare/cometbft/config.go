package cometbft

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/cometbft/cometbft/config"

	"github.com/twothirds-bft/twothirds/benchmarks/compare/kvstore"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
)

// Settings selects a CometBFT configuration. The zero value uses CometBFT's defaults, as far as a cluster on one
// machine allows.
type Settings struct {
	// Name is the name of the system in results.
	Name string

	// Tuned applies every documented setting that improves throughput or latency.
	Tuned bool

	// Patient keeps the default timeouts when Tuned is set. A dead proposer then costs about 4 s on each of its turns.
	Patient bool

	// Places assigns nodes and clients to regions. It is nil without regions.
	Places *regions.Places

	// NoGossip disables mempool gossip, so each node proposes only its own clients' transactions.
	NoGossip bool

	// Eager makes a tuned node look more often for what its peers are missing, which trades CPU time for latency.
	Eager bool

	// Index keeps the default indexer when Tuned is set.
	Index bool

	// NewApp replaces the built-in application. Callers are then notified after Commit.
	NewApp kvstore.NewApp
}

// Variants returns the settings that can be compared.
func Variants() []Settings {
	return []Settings{
		{Name: "cometbft", Tuned: true},
		{Name: "cometbft-nogossip", Tuned: true, NoGossip: true},
		{Name: "cometbft-patient", Tuned: true, Patient: true},
		{Name: "cometbft-nogossip-patient", Tuned: true, Patient: true, NoGossip: true},
		{Name: "cometbft-shipped"},
		{Name: "cometbft-shipped-nogossip", NoGossip: true},
	}
}

const (
	// emptyInterval is the time after which a node proposes an empty block. Without gossip, this passes the turn to the
	// nodes that have transactions.
	emptyInterval = 5 * time.Millisecond

	// gossipSleep is how often a node checks what its peers are missing. The default is 100 ms; 1 ms and 20 ms are no
	// faster than this value.
	gossipSleep = 5 * time.Millisecond

	// gossipPeers is the number of peers to which a node gossips transactions at a time. The default is all. With four
	// nodes, one peer reduces the CPU time per request by a sixth.
	gossipPeers = 1

	// Tuned timeouts for a proposal and for outstanding votes. Each grows by its own value with every failed round.
	// Without faults they have no measurable cost.
	proposeTimeout = 200 * time.Millisecond
	voteTimeout    = 20 * time.Millisecond
)

// config returns the configuration of node i, which has its own directory.
func (s Settings) config(dir string, i int, listen, peers string) *config.Config {
	c := config.DefaultConfig().SetRoot(filepath.Join(dir, fmt.Sprintf("node%d", i)))
	c.Moniker = fmt.Sprintf("node%d", i)
	c.RPC.ListenAddress = "" // clients are in-process, so the RPC server is not measured
	c.RPC.PprofListenAddress = ""
	c.P2P.ListenAddress = listen
	c.P2P.PersistentPeers = peers
	c.P2P.AddrBookStrict = false  // loopback addresses
	c.P2P.AllowDuplicateIP = true // all nodes share one IP address
	c.P2P.PexReactor = false      // all peers are configured
	c.Mempool.Broadcast = !s.NoGossip
	if s.Tuned {
		s.tune(c)
	}
	return c
}

// tune changes the settings that cost throughput or latency and are not needed for safety or durability.
func (s Settings) tune(c *config.Config) {
	c.Consensus.TimeoutCommit = 0
	c.Consensus.SkipTimeoutCommit = true
	c.Consensus.PeerGossipSleepDuration = gossipSleep
	if s.Eager {
		c.Consensus.PeerGossipSleepDuration = time.Millisecond
	}
	if !s.Patient {
		trip := time.Duration(0)
		if s.Places != nil {
			trip = 2 * s.Places.Farthest()
		}
		propose, vote := proposeTimeout+2*trip, voteTimeout+trip
		c.Consensus.TimeoutPropose, c.Consensus.TimeoutProposeDelta = propose, propose
		c.Consensus.TimeoutPrevote, c.Consensus.TimeoutPrevoteDelta = vote, vote
		c.Consensus.TimeoutPrecommit, c.Consensus.TimeoutPrecommitDelta = vote, vote
	}
	c.Consensus.CreateEmptyBlocks = false
	if s.NoGossip {
		c.Consensus.CreateEmptyBlocksInterval = emptyInterval
	}
	c.P2P.FlushThrottleTimeout = time.Millisecond
	c.P2P.MaxPacketMsgPayloadSize = 64 << 10
	c.P2P.SendRate = 1 << 30
	c.P2P.RecvRate = 1 << 30
	c.Mempool.Size = 200_000
	c.Mempool.CacheSize = 400_000
	c.Mempool.Recheck = false
	if s.NewApp == nil { // under the kvstore's light load, a transaction must reach the proposer at once
		c.Mempool.ExperimentalMaxGossipConnectionsToPersistentPeers = gossipPeers
	}
	if !s.Index {
		c.TxIndex.Indexer = "null"
	}
	c.Storage.DiscardABCIResponses = true
}
