package replicasim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	backupfile "github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/offline"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
)

// Milestones of the schedules with restores.
const (
	reachRestore       = "(restore)"
	reachRestoreState  = "(restore of a snapshot)"
	reachRestoreEpochs = "(restore after a change of members)"
	reachRestoreNested = "(restore of a backup that contains a backup)"
)

// restoreSeeds is the size of the sample of schedules with restores.
const restoreSeeds = 20

var appKinds = []appKind{appVolatile, appSnapshotter, appFreezer, appDurable, appDurableSnapshotter}

// TestRestores runs schedules in which the cluster is twice backed up, destroyed and restored onto new keys, with
// crashes in the first start. All other faults and checks go on in the restored clusters, and the history of the
// clients spans all three (spec K6, K7, K8).
func TestRestores(t *testing.T) {
	longtest.Slow(t)
	count := *seedsFlag
	if count == 0 {
		count = longtest.Pick[uint64](2, restoreSeeds)
	}
	all := &report{reached: map[string]int{}}
	t.Cleanup(func() {
		t.Log(all.reached)
		for _, what := range []string{reachRestoreState, reachRestoreEpochs, reachRestoreNested, reachCrashInStart, reachStateTransfer} {
			require.True(t, count < restoreSeeds || all.reached[what] > 0, "no schedule has reached %s", what)
		}
	})
	for seed := *firstFlag; seed < *firstFlag+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			s := drawStore(seed, generateRestores(seed))
			r := run(t, s)
			passed(t, s, r)
			for what := range r.reached {
				all.reach(what)
			}
		})
	}
}

// generateRestores returns a schedule with two restores. Consecutive seeds go through all kinds of application.
func generateRestores(seed uint64) schedule {
	for try := seed << 10; ; try++ {
		if s := generate(try, seed%3 == 0); s.config.App == appKinds[seed%uint64(len(appKinds))] && !s.config.Lossy && s.config.Replicas == 4 {
			s.config.Restores = []int{len(s.actions) / 2, len(s.actions) * 3 / 4}
			return s
		}
	}
}

// ancestry is what a restored cluster has from the one that was backed up.
type ancestry struct {
	*backupfile.Founding

	file    []byte
	entries []entry // of the old cluster's state
	fixed   bool    // its application was fixed, so the backup may lead to other marks
}

// restore lets the cluster settle, saves a backup from its disks and founds a new cluster on that.
func (c *cluster) restore() *cluster {
	c.perform(action{Do: "settle"})
	if c.failed() {
		return c
	}
	// After damage to all snapshots, the only certified state may be in memory until the scrub has replaced them.
	if !c.await(settleTime, func() bool { return c.converged() && c.count((*node).provesState) > 0 }) {
		c.fail("snapshot repair", "no disk has a certified snapshot that its log continues:\n%s", c.describe())
		return c
	}
	from := c.save()
	if c.failed() {
		return c
	}
	c.close()
	c.logf("the operator restores a backup up to block %d, with %d blocks", from.Last.Seq, from.Blocks)
	for what, reached := range map[string]bool{
		reachRestore: true, reachRestoreState: from.Snapshot != nil && !from.Inherited,
		reachRestoreEpochs: from.Epochs.Epoch() > 0, reachRestoreNested: from.Inherited,
	} {
		if reached {
			c.reach(what)
		}
	}
	cfg := c.config
	cfg.Seed += 1 << 32 // for new keys
	next := newCluster(cfg, c.report, from)
	next.inherit(c)
	rng := rand.New(rand.NewPCG(cfg.Seed, 0))
	next.arm(&crash{power: rng.IntN(2) == 0}, action{On: rng.Perm(cfg.Replicas)[:1+rng.IntN(cfg.Replicas)], N: 1 + rng.IntN(150)})
	next.tend()
	next.connectClients()
	return next
}

// provesState reports whether a correct replica's log begins at the root or at a whole, certified snapshot.
func (n *node) provesState() bool {
	first, cert := n.firstBlock(), n.newestCertificate()
	if !n.cluster.config.App.snapshots() || first <= 1 {
		return !n.byzantine
	}
	return !n.byzantine && cert != nil && slices.Contains(n.wholeSnapshots(first), cert.Seq)
}

// save kills all replicas and makes a backup from their disks.
func (c *cluster) save() *ancestry {
	from := &ancestry{fixed: c.again > 0}
	cfg := offline.Config{Genesis: &c.genesis, Accept: c.accepted, Progress: func(string, ...any) {}, Warn: c.logf}
	for _, n := range c.nodes {
		if p := n.running(); p != nil {
			p.kill()
			<-p.ended
			if !n.byzantine {
				from.entries, cfg.Logs = p.app.state().entries, append(cfg.Logs, offline.Log{Dir: logDir, FS: n.disk})
			}
		}
	}
	var file bytes.Buffer
	_, err := offline.Save(context.Background(), &file, cfg)
	if errors.Is(err, offline.ErrUnproven) { // the operator follows the error, and no decided block is missing
		cfg.Partial = true
		file.Reset()
		_, err = offline.Save(context.Background(), &file, cfg)
	}
	from.file = file.Bytes()
	if err == nil {
		from.Founding, err = backupfile.Found(&file, c.history.Cluster())
	}
	if err != nil {
		c.fail("backup", "%v", err)
	}
	return from
}

// inherit takes over what the checks and the operator know of the cluster that was backed up.
func (c *cluster) inherit(old *cluster) {
	maps.Copy(c.clientKeys, old.clientKeys)
	c.clients.calls, c.clients.returned = old.clients.history(), old.clients.returned
	c.version, c.unfixable, c.strangers = old.version, old.unfixable, old.strangers
	if m := c.ancestry.Snapshot; m != nil && c.ancestry.fixed {
		c.unfixable = max(c.unfixable, m.Point.Seq)
	}
	c.watches.cursors, c.watches.events = old.watches.cursors, old.watches.upTo(c.genesis.Origin.Block)
	c.miscomputed.Store(old.miscomputed.Load())
	for seq, epoch := range old.blockEpochs.Range {
		if seq.(message.Seq) <= c.genesis.Origin.Block {
			c.blockEpochs.Store(seq, epoch)
		}
	}
	for _, n := range c.nodes {
		n.program = program{version: old.version}
	}
}

// installBackup does what 'twothirds backup restore' does for a replica that has asked for it.
func (n *node) installBackup(log storage.Files) error {
	if !n.wantsBackup {
		return nil
	}
	err := n.cluster.ancestry.Install(log, bytes.NewReader(n.cluster.ancestry.file))
	n.wantsBackup = err != nil
	return err
}

// adviseOnBackup deals with the errors about the backup on which the cluster was founded.
func (n *node) adviseOnBackup(err error) bool {
	c := n.cluster
	switch {
	case c.ancestry == nil:
	case errors.Is(err, pbft.ErrConfig) && strings.Contains(err.Error(), "twothirds backup restore"):
		n.wantsBackup = true
		_, missing := recovery.OpenOrigin(diskFiles{node: n}, c.genesis.Origin)
		return missing != nil || n.everDamaged
	case errors.Is(err, pbft.ErrApplication) && strings.Contains(err.Error(), "set again = 1"):
		c.deployAgain(1)
		return c.ancestry.fixed
	}
	return false
}

// checkAncestry checks that the old blocks were executed exactly as in the old cluster.
func (c *cluster) checkAncestry(n *node, s state) {
	if c.ancestry == nil {
		return
	}
	old := c.ancestry.entries
	same := func(a, b entry) bool {
		if c.ancestry.fixed {
			a.Mark = b.Mark
		}
		return a == b
	}
	if len(s.entries) < len(old) || !slices.EqualFunc(s.entries[:len(old)], old, same) {
		c.fail("restore", "the history of %v does not begin with that of the old cluster", n)
	} else if len(old) > 0 && len(s.entries) > len(old) && s.entries[len(old)].Version < old[len(old)-1].Version {
		c.fail("restore", "the version of %v has fallen in the restore", n)
	}
}
