package setup

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// Joining reports whether the replica's key is not known to have become a member yet. Settings.Self is then unreliable.
func (n *Node) Joining() bool {
	_, known := n.Find(n.Public)
	return !known
}

// Removed reports whether the replica is known to be a member no longer.
func (n *Node) Removed() bool {
	return !n.Joining() && n.Epochs.Members().IndexOfKey(n.Public) < 0
}

// learnFromDisk adds the certificates in the log directory to the history. The log may be missing or in use.
func (n *Node) learnFromDisk() {
	r, err := wal.NewReader(string(n.Settings.Log), wal.Options{SkipDamaged: true})
	if err == nil {
		learnFromLog(&n.Cluster, r.State)
	}
}

// learnFromLog ignores a log that is damaged or of another cluster, because package pbft reports that in more detail.
func learnFromLog(c *Cluster, state func(slot uint8) []byte) {
	if certs, err := logstore.ReadEpochs(state); err == nil {
		_ = c.Learn(certs)
	}
}

// update replaces what the node knows about its cluster, which a reload reads.
func (n *Node) update(c Cluster) error {
	n.gate.reloading.Lock()
	defer n.gate.reloading.Unlock()
	n.Cluster = c
	return n.checkSelf()
}

// identify chooses the signer, and completes the history with what the program knows.
func (n *Node) identify(cfg *pbft.Config) error {
	if err := n.useSigner(cfg.Key); err != nil {
		return err
	}
	c := n.Cluster
	_ = c.ReloadOverrides() // for a restart within the process; the endpoint logs a file that has become invalid
	if err := c.Learn(cfg.Epochs); err != nil {
		return fmt.Errorf("%w: Epochs: %w", pbft.ErrConfig, err)
	}
	if !missing(cfg.Log) {
		learnFromLog(&c, cfg.Log.State)
	}
	if err := n.update(c); err != nil {
		return err
	}
	if n.Removed() {
		return pbft.ErrRemoved
	}
	return nil
}

// enter waits until the replica's key is a member.
func (n *Node) enter(cfg *pbft.Config) error {
	if err := n.identify(cfg); err != nil || !n.Joining() {
		return err
	}
	c := n.Cluster
	if err := n.join(cfg, &c); err != nil {
		return err
	}
	if err := n.update(c); err != nil {
		return err
	}
	return n.identify(cfg) // the wait may have taken days
}

// join fetches certificates until one lists the replica's key. It connects with that key, which members accept from
// then on even if they restrict their clients.
func (n *Node) join(cfg *pbft.Config, c *Cluster) error {
	if has, _ := hasLog(string(n.Settings.Log)); cfg.Log == nil && !has && !cfg.Bootstrap && !cfg.Learn {
		return fmt.Errorf("%w in %s", storage.ErrNotExist, n.Settings.Log)
	}
	key, log := n.Public, cmp.Or(cfg.Logger, slog.Default())
	log.Info("waiting until this key is a member; that needs 'twothirds member apply', with a plan from member add, replace or successor",
		"key", crypto.FormatPublic(key), "join", n.Settings.Join)
	return c.Fetch(cmp.Or(cfg.Context, context.Background()), Fetch{
		Key: n.signer, Via: string(n.Settings.Join), Members: true, Log: log,
		Until:   func(*message.Epochs) bool { _, known := c.Find(key); return known },
		Waiting: func(why string) { log.Info("not a member yet", "status", why) },
	})
}

// checkSelf detects a key that belongs to another member, before this process binds that member's address. If the file
// does not set self, the key determines it.
func (n *Node) checkSelf() error {
	switch id, known := n.Find(n.Public); {
	case known && n.explicitSelf && id != message.ReplicaID(n.Settings.Self):
		return &configfile.Error{File: n.File, What: fmt.Sprintf("self is %d, but the key belongs to replica %d; correct self or key", n.Settings.Self, id)}
	case known:
		n.Settings.Self = uint32(id)
	case n.Settings.Join == "":
		return &configfile.Error{File: n.File, What: "the key does not belong to any member; check that key and genesis are from the same cluster, " +
			"or if this replica is added to a running cluster, set join to the address of a member; " +
			"if it succeeds a member that has lost its log, run " + n.successorCommand()}
	}
	return nil
}
