package abci

import (
	"fmt"
	"time"

	"github.com/cometbft/cometbft/abci/types"

	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/pbft"
)

// Config configures a replica that runs an ABCI application. GenesisFile and one of Application and Address are
// required. For all other fields the zero value selects the default.
type Config struct {
	// Application is an application in this process. It gets one call at a time. The caller closes it after Run.
	Application types.Application
	// Address is where an application in another process listens, as tcp://HOST:PORT or unix://PATH. Run waits until it
	// does. The connection is neither authenticated nor encrypted.
	Address string
	// GenesisFile is CometBFT's genesis.json. It must be equal on all replicas. The validators in it, or those that
	// InitChain returns, must be the members in genesis.toml, with the same powers. Run fails if CometBFT's config.toml
	// is beside it and selects the application-side mempool.
	GenesisFile string

	// RPC is the HOST:PORT at which the replica serves CometBFT's JSON-RPC routes. The default is not to serve them.
	RPC string
	// RPCHosts lists the host names, without ports, that a proxy passes on. If RPC is on loopback, it refuses web pages, and
	// all other names than these and those of loopback.
	RPCHosts []string
	// RPCConnections bounds the connections to RPC. The default is 900. Each connection takes up to two file descriptors.
	// A program that calls Run must lower max_clients to leave room for them.
	RPCConnections int
	// NoIndex turns off the index on disk with which RPC searches transactions by events, and finds old ones by hash.
	NoIndex bool

	// SnapshotInterval says that the application makes a snapshot at each height that is a multiple of it. It must be
	// equal on all replicas. Log compaction and state transfer need it.
	SnapshotInterval int64
	// EmptyInterval is the time after which an idle chain gets an empty height. The default is one second. If it is
	// negative, only the first height is proposed without transactions.
	EmptyInterval time.Duration
	// MinInterval is the least time from one height to the next proposal, like CometBFT's timeout_commit. Give all
	// validators the same value. It applies once they take turns, and a faulty one can skip it in its own turns
	// (docs/protocol/abci-turns.md). For a Cosmos SDK chain, the default is a year divided by blocks_per_year in
	// GenesisFile, or one second if that has none. For other chains, and if MinInterval is negative, heights follow each
	// other as fast as transactions arrive.
	MinInterval time.Duration

	// MempoolTxs and MempoolBytes bound the mempool. The defaults are 5000 transactions and 64 MiB.
	MempoolTxs, MempoolBytes int
	// SkipRecheck turns off the calls of CheckTx for the transactions that remain in the mempool after a height.
	SkipRecheck bool

	// Dir is the directory for the adapter's journal. It belongs with the replica's log and the application's data. The
	// default is "abci" beside node.toml.
	Dir string
	// Engine supplies what node.toml does not, such as Bootstrap and Logger. See twothirds.Start. Leave Application and
	// Scratch empty.
	Engine pbft.Config
}

// Validate returns the first mistake in cfg, wrapped in pbft.ErrConfig. It reads no file.
func (cfg *Config) Validate() error {
	var problem string
	switch {
	case (cfg.Application == nil) == (cfg.Address == ""):
		problem = "set either Application or Address"
	case cfg.GenesisFile == "":
		problem = "set GenesisFile to CometBFT's genesis.json"
	case cfg.SnapshotInterval < 0 || cfg.MempoolTxs < 0 || cfg.MempoolBytes < 0 || cfg.RPCConnections < 0:
		problem = "the snapshot interval and the limits of the mempool and of RPC connections must not be negative"
	case cfg.Engine.Application != nil || cfg.Engine.Scratch != nil:
		problem = "leave Engine.Application and Engine.Scratch empty, because the adapter is the engine's application"
	case cfg.Address != "" && appconn.CheckAddress(cfg.Address) != nil:
		problem = appconn.CheckAddress(cfg.Address).Error()
	default:
		return nil
	}
	return fmt.Errorf("%w: %s", pbft.ErrConfig, problem)
}

func (cfg *Config) emptyInterval() time.Duration {
	if cfg.EmptyInterval == 0 {
		return time.Second
	}
	return max(cfg.EmptyInterval, 0)
}
