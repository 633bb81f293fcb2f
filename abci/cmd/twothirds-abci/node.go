package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	dbm "github.com/cometbft/cometbft-db"
	"github.com/cometbft/cometbft/abci/example/kvstore"
	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/abci"
	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/abci/internal/home"
	"github.com/twothirds-bft/twothirds/internal/base/limits"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/pbft"
)

const nodeHelp = `Run one replica of an ABCI application until it is interrupted.

--app is the address of the application's ABCI socket, as tcp://HOST:PORT or unix://PATH. The replica waits until
the application listens, and exits if the connection is lost. Restart the two together. The values kvstore and
persistent_kvstore run CometBFT's example in this process; the second keeps its data in kvstore.db beside node.toml.

--dev runs a chain of one validator, which tolerates no fault. It creates its files at the first start, and has
CometBFT's defaults: --app ` + appAddress + ` and --rpc ` + clientAddress + `.

The replica serves /status, /livez, /readyz and /metrics at the admin address in node.toml. SIGHUP reloads
client_keys, client_keys_dir, allow_any_client, backup_keys, max_clients and avoid. The flags for logging take
precedence over log_format and log_level in node.toml.

'twothirds-abci testnet' creates a log for each member. Any other replica needs --bootstrap at its first start, and
never again. A replica that has lost its log must be replaced (docs/members.md). Until then, start it once with
--learn: it serves clients, but never votes again.`

// nodeFlags are the flags of the command node.
type nodeFlags struct {
	file, app, dev string
	index          bool
	cfg            abci.Config
	logging        cli.LogFlags
	hosts          cli.Hosts
}

func nodeCommand() *cobra.Command {
	var n nodeFlags
	cmd := &cobra.Command{
		Use:        "node",
		SuggestFor: []string{"start", "run"}, // CometBFT's names
		Short:      "Run one replica of an ABCI application",
		Long:       nodeHelp,
		Example: "  twothirds-abci node --dev --app kvstore\n" +
			"  twothirds-abci node --config net/replica0/node.toml --genesis net/genesis.json --app tcp://127.0.0.1:26658 --rpc 127.0.0.1:26657",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return n.run(cmd) },
	}
	f := cmd.Flags()
	f.StringVar(&n.file, "config", "", "path of the replica's node.toml (required without --dev)")
	f.StringVar(&n.cfg.GenesisFile, "genesis", "", "path of CometBFT's genesis.json, which must be equal on all replicas (required without --dev)")
	f.StringVar(&n.app, "app", "", "tcp://HOST:PORT, unix://PATH, kvstore or persistent_kvstore (required without --dev)")
	f.StringVar(&n.dev, "dev", "", "for development, run a chain of one validator, whose files are created and kept in this `directory`")
	f.Lookup("dev").NoOptDefVal = "twothirds-abci-dev"
	f.StringVar(&n.cfg.RPC, "rpc", "", "HOST:PORT at which to serve CometBFT's JSON-RPC routes (default without --dev: none)")
	f.IntVar(&n.cfg.RPCConnections, "rpc-connections", 0, "maximum number of connections to --rpc (default 900)")
	f.BoolVar(&n.index, "index", true, "index transactions on disk, for searches by events; turn it off with --index=false")
	f.Int64Var(&n.cfg.SnapshotInterval, "snapshot-interval", 0, "heights between the application's snapshots, equal on all replicas; log compaction needs it")
	f.DurationVar(&n.cfg.EmptyInterval, "empty-interval", time.Second, "time after which an idle chain gets an empty height; 0 = never")
	f.DurationVar(&n.cfg.MinInterval, "min-interval", 0,
		"least time between heights, like CometBFT's timeout_commit, equal on all validators; 0 = none (default: a Cosmos SDK chain's year / blocks_per_year)")
	f.IntVar(&n.cfg.MempoolTxs, "mempool-txs", 0, "maximum number of transactions in the mempool (default 5000)")
	f.IntVar(&n.cfg.MempoolBytes, "mempool-bytes", 0, "maximum size of the mempool (default 67108864)")
	f.BoolVar(&n.cfg.SkipRecheck, "skip-recheck", false, "do not call CheckTx again for transactions that remain in the mempool after a height")
	f.StringVar(&n.cfg.Dir, "dir", "", "directory of the adapter's journal (default: abci beside node.toml)")
	f.BoolVar(&n.cfg.Engine.Bootstrap, "bootstrap", false, "create the log; only for a replica that has never run")
	f.BoolVar(&n.cfg.Engine.Learn, "learn", false, "rejoin as a learner after losing the log; the replica never votes again")
	n.hosts.Add(cmd)
	n.logging.Add(cmd)
	cmd.PreRun = func(cmd *cobra.Command, _ []string) {
		if !f.Changed("dev") {
			markRequired(cmd, "config", "genesis", "app")
		}
	}
	cmd.MarkFlagsMutuallyExclusive("dev", "config")
	cmd.MarkFlagsMutuallyExclusive("dev", "genesis")
	cmd.MarkFlagsMutuallyExclusive("bootstrap", "learn")
	cmd.AddCommand(cli.ReloadCommand("twothirds-abci"))
	return cmd
}

func (n *nodeFlags) run(cmd *cobra.Command) error {
	if err := notNegative(cmd, "rpc-connections", "snapshot-interval", "empty-interval", "min-interval", "mempool-txs", "mempool-bytes"); err != nil {
		return usage(err)
	}
	hangups, stop := cli.Hangups(n.dev != "")
	defer stop()
	if cmd.Flags().Changed("dev") {
		if err := n.develop(cmd.OutOrStdout()); err != nil {
			return err
		}
	}
	files, err := n.readFiles()
	if err != nil {
		return usage(err)
	}
	cfg := n.cfg
	cfg.NoIndex = !n.index
	cfg.RPCHosts = n.hosts
	if cmd.Flags().Changed("min-interval") {
		cfg.MinInterval = cmp.Or(cfg.MinInterval, -1)
	}
	cfg.EmptyInterval = cmp.Or(cfg.EmptyInterval, -1)
	cfg.Engine.Logger = n.logging.Queued(cmd)
	release := limits.SetAside(fitNode(&cfg, limits.Descriptors()))
	defer release()
	switch n.app {
	case "kvstore":
		cfg.Application = kvstore.NewInMemoryApplication()
	case "persistent_kvstore":
		db, err := dbm.NewGoLevelDB("kvstore", files.Dir)
		if err != nil {
			return failed(fmt.Errorf("open %s: %w; check whether this replica is already running", filepath.Join(files.Dir, "kvstore.db"), err))
		}
		defer db.Close()
		cfg.Application = kvstore.NewApplication(db)
	default:
		cfg.Address = n.app
		if appconn.CheckAddress(n.app) != nil {
			return usage(fmt.Errorf("--app %q: expected tcp://HOST:PORT, unix://PATH, kvstore or persistent_kvstore; gRPC is not supported", n.app))
		}
	}
	return runNode(n.hosts.Context(cmd.Context()), n.file, cfg, hangups)
}

// readFiles finds the mistakes in the configuration files before anything starts, and takes the settings for logging
// that the flags leave open.
func (n *nodeFlags) readFiles() (*twothirds.Node, error) {
	files, err := twothirds.ReadNode(n.file)
	if err != nil {
		return nil, err
	}
	var says struct {
		Format string `toml:"log_format"`
		Level  string `toml:"log_level"`
	}
	if err := home.ReadTOML(n.file, &says); err != nil {
		return nil, fmt.Errorf("%s: %w", n.file, err)
	}
	n.logging.Merge(&says.Format, &says.Level)
	if files.Key == nil {
		return nil, fmt.Errorf("%s names no key file; set key, or pass a signer to abci.Run in a program of your own", n.file)
	}
	if files.KeepBytes > 0 && n.cfg.SnapshotInterval == 0 {
		return nil, fmt.Errorf("%s sets keep, but log compaction needs the application's snapshots; pass --snapshot-interval, or set keep = 0", n.file)
	}
	_, err = home.ReadGenesis(n.cfg.GenesisFile)
	return files, err
}

// runNode runs a replica until ctx ends.
func runNode(ctx context.Context, file string, cfg abci.Config, hangups <-chan os.Signal) error {
	var replica atomic.Pointer[pbft.Replica]
	go reloadOnHangup(hangups, &replica, cfg.Engine.Logger)
	err := abci.Run(ctx, file, cfg, func(n *abci.Node) { replica.Store(n.Replica()) })
	switch {
	case errors.Is(err, pbft.ErrRemoved):
		return failed(fmt.Errorf("the replica of %s has been removed from the cluster and cannot run again; "+
			"disable its service, destroy all copies of its key, and delete its log, its journal and the application's data", file))
	case err == nil, ctx.Err() != nil && (replica.Load() == nil || errors.Is(err, context.Canceled)): // an interrupted start is no failure
		cfg.Engine.Logger.Info("replica closed")
		return nil
	}
	return failed(err)
}

// reloadOnHangup reloads the settings for clients on each SIGHUP, until the channel is closed.
func reloadOnHangup(hangups <-chan os.Signal, replica *atomic.Pointer[pbft.Replica], log *slog.Logger) {
	for range hangups {
		if r := replica.Load(); r != nil && r.Err() == nil {
			_ = twothirds.Reload(r) // it logs the outcome
		} else {
			log.Warn("cannot reload while the replica starts; send SIGHUP again later")
		}
	}
}
