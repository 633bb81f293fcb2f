package replicasim

import (
	"bytes"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	backupfile "github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/online"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	memlog "github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/memory"
)

// The goals of a saboteur.
const (
	goalPreventBackup = "prevent-backup"
	goalForgeBackup   = "forge-backup"
)

// saveLimit is how long a backup may take beside a saboteur.
const saveLimit = 2 * time.Minute

// drawSabotage draws a schedule in which the operator saves backups beside a saboteur. A forger needs past epochs.
func drawSabotage(g *generator) []action {
	c := &g.config
	c.App, c.Flush = pick(g, appSnapshotter, appSnapshotter, appFreezer, appDurableSnapshotter, appVolatile), 1
	c.Interval, c.Level, c.Byzantine = pick(g, 2, 2, 4), message.NewestLevel(), one(g)
	if c.App.snapshots() {
		c.Keep = pick[int64](g, 1<<10, 16<<10, 1<<20, 1<<20)
	}
	actions := []action{{Do: "load", N: 4 + g.IntN(24)}}
	if c.Changes = c.Goal == goalForgeBackup || g.percent(20); c.Changes {
		change := pick(g, action{Do: "add-voters", N: 2}, action{Do: "replace", On: []int{(c.Byzantine[0] + 1) % c.Replicas}}, action{Do: "replace-all"})
		if change.Do == "replace-all" {
			c.Byzantine = []int{c.Replicas + g.IntN(4)}
		}
		actions = append(actions, change, action{Do: "await-change"})
	}
	if c.Goal == goalPreventBackup && c.App.snapshots() {
		actions = append(actions, action{Do: "solicit", N: 4 + g.IntN(20), Ms: g.IntN(3)})
	}
	for range 2 {
		actions = append(actions, action{Do: "attack-backup"}, action{Do: pick(g, "load", "traffic"), N: g.IntN(12)})
	}
	return append(actions, action{Do: "attack-backup"})
}

// saverEndpoint delays a backup's queries to correct members, so that the saboteur is the first to answer.
type saverEndpoint struct {
	*memory.Endpoint
	cluster *cluster
}

func (e saverEndpoint) Send(to transport.Peer, f transport.Frame) bool {
	if e.cluster.machine(to).byzantine {
		return e.Endpoint.Send(to, f)
	}
	return sendLate[*message.FetchBackup](e.Endpoint, to, f, int64(time.Millisecond))
}

// attackBackup saves a backup with the newest epoch known, while the saboteur pursues its goal. The first try must
// succeed within saveLimit, and must restore to a state of the cluster that has all acknowledged operations.
func attackBackup(c *cluster, _ action) bool {
	if !c.await(settleTime, func() bool { return c.changed() && (!c.served() || c.converged()) }) {
		return false
	}
	c.saboteur.plot(c.history, c.config.Goal == goalForgeBackup)
	var (
		file   savedFile
		result atomic.Pointer[error]
	)
	calls, cfg, began := c.clients.history(), c.saveConfig(), time.Now()
	c.clients.workers.Go(func() {
		_, err := online.Save(c.ctx, &file, cfg)
		result.Store(&err)
		c.signal()
	})
	switch done := c.await(saveLimit, func() bool { return result.Load() != nil }); {
	case !done:
		c.fail("backup in time", "the backup has not ended after %v:\n%s", saveLimit, c.describe())
	case *result.Load() != nil:
		c.fail("backup prevented", "%v\n%s", *result.Load(), c.describe())
	default:
		c.logf("the backup has taken %v", time.Since(began))
		c.checkRestored(file.Bytes(), calls)
	}
	return true
}

// checkRestored compares the state that a backup restores to with the correct replicas, and with the calls that had
// returned before it began.
func (c *cluster) checkRestored(file []byte, calls []call) {
	got, err := c.restoreAlone(file)
	if err != nil {
		c.fail("backup forged", "the backup was saved, but does not restore: %v", err)
		return
	}
	c.await(settleTime, func() bool { return c.served() && c.converged() })
	correct := c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return !n.byzantine })]
	if want := correct.running().app.state().entries; len(got) > len(want) || !slices.Equal(got, want[:len(got)]) {
		c.fail("backup forged", "the backup restores to a history that %v does not have: %+v", correct, got)
	}
	for _, call := range calls {
		if call.order > 0 && call.err == nil && !slices.ContainsFunc(got, func(e entry) bool { return bytes.Equal(e.bytes(), call.result) }) {
			c.fail("backup forged", "operation %d was acknowledged before the backup began, which lacks it", call.id)
		}
	}
}

// restoreAlone founds a cluster of one member on a backup, and returns the history with which that starts.
func (c *cluster) restoreAlone(file []byte) ([]entry, error) {
	founding, err := backupfile.Found(bytes.NewReader(file), c.history.Cluster())
	if err != nil {
		return nil, err
	}
	key, log := c.key(operatorKey), memlog.New()
	if err := founding.Install(log, bytes.NewReader(file)); err != nil {
		return nil, err
	}
	cfg := pbft.Config{
		Genesis: c.genesis, Key: key, Log: log, Bootstrap: true, AllowFewer: true, Logger: c.logger(), Workers: 1,
		Connect: func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			return memory.NewNetwork().Join(key.Public(), transport.Config{Members: map[transport.Peer]string{key.Public(): ""}, Handler: h, OnUp: up})
		},
	}
	cfg.Genesis.Origin, cfg.Genesis.Members = founding.Origin, []message.Member{{Key: key.Public(), Power: 1}}
	var a *app
	a, cfg.Application = newApp(c, program{}, nil, &database{})
	r, err := pbft.Start(cfg)
	if err != nil {
		return nil, err
	}
	return a.state().entries, r.Close()
}

// TestSabotagedBackups runs a sample of the schedules that TestSeeds generates with -goals -goal backup.
func TestSabotagedBackups(t *testing.T) {
	longtest.Slow(t)
	for seed := range longtest.Pick[uint64](2, 30) {
		t.Run(fmt.Sprint(seed+1), func(t *testing.T) {
			t.Parallel()
			s := generateGoal(seed+1, "backup")
			passed(t, s, run(t, s))
		})
	}
}
