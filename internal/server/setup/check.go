package setup

import (
	"cmp"
	"log/slog"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/limits"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

// Effective has the settings with which a replica would run.
type Effective struct {
	NodeFile

	Unused []string // the keys that have no effect, because the program brings its own clock, logger, links or caches
}

// Check resolves the settings as a start with cfg would, and returns them or the error of that start. The replica may
// be running, but not with cfg.Application.
func (n *Node) Check(cfg pbft.Config) (Effective, error) {
	cfg, err := n.resolve(cfg)
	if err != nil {
		return Effective{}, err
	}
	if err := n.checkLog(&cfg); err != nil {
		return Effective{}, n.explain(err, cfg.Bootstrap, Flags)
	}
	f := n.asFile(&cfg)
	return Effective{f, unusedKeys(&cfg, int64(f.StateMemory))}, nil
}

// FileOnly returns, for Check, the configuration of a program that leaves every setting to the file.
func (n *Node) FileOnly() pbft.Config {
	cfg := pbft.Config{Application: unopened{}}
	if n.Key == nil {
		cfg.Key = publicOnly{key: n.Public}
	}
	return cfg
}

// unopened stands in for an application that cannot be opened without a start.
type unopened struct {
	pbft.Application
	pbft.Snapshotter
}

// checkLog checks that the log is this replica's and fits Bootstrap and Learn, and takes over its recovery generation.
// It ignores a log that is missing, unreadable or of another genesis, because founders check their files before they
// create or correct the log.
func (n *Node) checkLog(cfg *pbft.Config) error {
	state, err := n.logStates()
	log := slotsOnly{memory.New(), state}
	ofCluster := err == nil && logstore.OfCluster(log, n.Epochs.Cluster())
	if !ofCluster || n.Joining() {
		return nil
	}
	store, err := logstore.Open(log, logstore.Config{
		Cluster: n.Epochs.Cluster(), Self: cfg.Self, Bootstrap: cfg.Bootstrap, Learn: cfg.Learn, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return err
	}
	cfg.Again = max(cfg.Again, store.Again())
	return nil
}

// slotsOnly is an empty log with the slots of one on disk, which can be read without its lock.
type slotsOnly struct {
	*memory.Log

	state func(slot uint8) []byte
}

// State implements storage.Log.
func (l slotsOnly) State(slot uint8) []byte { return l.state(slot) }

// asFile expresses a resolved configuration in the keys of node.toml.
func (n *Node) asFile(cfg *pbft.Config) NodeFile {
	f := n.Settings
	f.Window, f.TimeoutMin, f.Term = cfg.Window, cfg.TimeoutMin, cfg.Term
	f.Keep, f.Avoid = configfile.Size(cfg.KeepBytes), cfg.Avoid
	f.Alone = cfg.UpgradeWithoutOthers
	f.AllowFewer, f.NoDispersal = cfg.AllowFewer, cfg.NoDispersal
	f.Again, f.Accept, f.NewResults = cfg.Again, uint64(cfg.AcceptSnapshot), uint64(cfg.AcceptResults)
	if !cfg.TrustSnapshot.IsZero() {
		f.Trust = cfg.TrustSnapshot.Hex()
	}
	wall, _ := cfg.Wall.(clock.SystemWall)
	f.TrustClock = wall.Vouched
	_, verifies := cfg.Application.(pbft.SnapshotVerifier)
	f.SkipTest = cfg.SkipSnapshotTest && !verifies

	// These have no field in pbft.Config.
	f.Listen = configfile.Address(n.Address())
	f.StateMemory = cmp.Or(f.StateMemory, configfile.Size(limits.StateBytes()>>20<<20))
	f.MaxClients = n.Clients().Limit
	logging := f.Logging().WithDefaults()
	f.LogFormat, f.LogLevel = logging.Format, logging.Level
	return f
}

// unusedKeys returns the keys in whose place the program has set something that a file cannot express.
func unusedKeys(cfg *pbft.Config, stateBytes int64) (keys []string) {
	if cfg.Connect != nil {
		keys = append(keys, "listen")
	}
	if !takesBudget(cfg.Application, stateBytes) {
		keys = append(keys, "state_memory")
	}
	if _, ok := cfg.Wall.(clock.SystemWall); !ok {
		keys = append(keys, "trust_clock")
	}
	if cfg.Logger != nil {
		keys = append(keys, "log_format", "log_level")
	}
	return keys
}

// takesBudget reports whether state_memory may apply to an application.
func takesBudget(app pbft.Application, bytes int64) bool {
	store, ok := StoreOf(app)
	if !ok {
		_, unknown := app.(unopened)
		return unknown
	}
	applies, _ := store.SetBudget(bytes) // an error concerns only the temporary database
	return applies
}
