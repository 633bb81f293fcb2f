package setup

import (
	"cmp"
	"errors"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/server/record"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
)

// resolve merges node.toml into a program's configuration, and validates the result. A start runs that result and
// --check prints it, so they cannot disagree. resolve does not write, lock, listen or wait.
func (n *Node) resolve(cfg pbft.Config) (pbft.Config, error) {
	if err := n.identify(&cfg); err != nil {
		return cfg, err
	}
	if cfg.Bootstrap {
		if err := n.checkLevelIsChosen(cfg.Log); err != nil {
			return cfg, err
		}
	}
	n.merge(&cfg)
	if err := n.validate(cfg); err != nil {
		return cfg, &configfile.Error{File: n.File, What: err.Error(), Cause: err}
	}
	return cfg, nil
}

// merge takes from the file what the program has left open. A key that it reads also needs a line in asFile.
func (n *Node) merge(cfg *pbft.Config) {
	f := &n.Settings
	cfg.Genesis, cfg.Epochs = n.Genesis, n.Epochs.Certs()
	cfg.Self, cfg.Key = message.ReplicaID(f.Self), n.signer

	cfg.Window = cmp.Or(cfg.Window, f.Window, int(min(64, n.Genesis.Interval)))
	cfg.TimeoutMin = cmp.Or(cfg.TimeoutMin, f.timeoutMin())
	cfg.Term = cmp.Or(cfg.Term, f.Term, 60*cfg.TimeoutMin)
	if _, ok := cfg.Application.(pbft.Snapshotter); ok {
		cfg.KeepBytes = cmp.Or(cfg.KeepBytes, int64(f.Keep))
	}
	if cfg.Avoid == nil {
		cfg.Avoid = n.avoided()
	}
	if cfg.Wall == nil {
		cfg.Wall = clock.SystemWall{Vouched: n.trustsClock()}
	}

	cfg.SkipSnapshotTest = cfg.SkipSnapshotTest || f.SkipTest
	cfg.UpgradeWithoutOthers = cfg.UpgradeWithoutOthers || f.Alone
	cfg.AllowFewer = cfg.AllowFewer || f.AllowFewer
	cfg.NoDispersal = cfg.NoDispersal || f.NoDispersal

	cfg.Again = max(cfg.Again, f.Again)
	cfg.AcceptResults = cmp.Or(cfg.AcceptResults, message.Seq(f.NewResults))
	cfg.AcceptSnapshot = cmp.Or(cfg.AcceptSnapshot, message.Seq(f.Accept))
	trusted, _ := ParseRoot(f.Trust) // ReadNode has checked it
	cfg.TrustSnapshot = cmp.Or(cfg.TrustSnapshot, trusted)
}

// trustsClock reports whether the clock needs no synchronization. Members that all run on this machine share it.
func (n *Node) trustsClock() bool {
	for _, address := range n.Members {
		if !configfile.Address(address).Loopback() {
			return n.Settings.TrustClock || record.Enabled() // a harness does not set the key in its replicas' files
		}
	}
	return true
}

// validate applies the rules of package pbft, with stand-ins for what exists only later in a start.
func (n *Node) validate(cfg pbft.Config) error {
	if cfg.Connect == nil {
		if err := n.Settings.AdminSettings().CheckApart(configfile.Address(n.Address())); err != nil {
			return err
		}
		// A joining replica may not know its address yet. Members at loopback addresses would give it one of those.
		address := n.Address()
		if n.Joining() {
			address = cmp.Or(address, string(n.Settings.Join))
		}
		if err := n.Clients().checkExposure(address); err != nil {
			return err
		}
		cfg.Connect = func(transport.Handler, func(transport.Peer)) (transport.Endpoint, error) {
			return nil, errors.ErrUnsupported
		}
	}
	if cfg.Log == nil {
		cfg.Log = memory.New()
	}
	if n.Joining() { // it has no id yet, and does not know all members
		founder := n.Genesis.Members[0]
		cfg.Self, cfg.Key, cfg.Avoid = founder.ID, publicOnly{key: founder.Key}, nil
	}
	return cfg.Validate()
}

// publicOnly stands in for a signer in a configuration that is validated and never started.
type publicOnly struct {
	crypto.Signer

	key crypto.PublicKey
}

// Public implements crypto.Signer.
func (p publicOnly) Public() crypto.PublicKey { return p.key }
