package replicasim

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	backupfile "github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/online"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// addBackups lets the operator save a backup during some schedules, and another at their end.
func addBackups(seed uint64, actions []action) []action {
	rng := rand.New(rand.NewPCG(seed, 1))
	if rng.IntN(5) > 0 {
		return actions
	}
	return append(slices.Insert(actions, rng.IntN(len(actions)), action{Do: "save-backup"}), action{Do: "check-backup"})
}

type savedFile struct{ bytes.Buffer }

func (f *savedFile) Reset() error {
	f.Buffer.Reset()
	return nil
}

// saveConfig returns what the operator saves a backup with: a new key, and the newest epoch.
func (c *cluster) saveConfig() online.Config {
	members := c.addresses(c.history)
	c.strangers++
	key := c.key(firstStrangerKey + c.strangers).Public()
	return online.Config{
		Genesis: new(c.genesis), Epochs: c.history, Timeout: 10 * time.Second, After: time.After, Progress: func(string, ...any) {},
		Connect: func(h transport.Handler) (transport.Endpoint, error) {
			e, err := c.network.JoinClient(key, transport.Config{Members: members, Override: c.overrideOf, Handler: h})
			return saverEndpoint{e, c}, err
		},
	}
}

// download saves a backup in the background. Faults may make it fail. If it succeeds, the file must verify and have
// every block that a correct replica had executed before (spec K3).
func (c *cluster) download() *atomic.Pointer[error] {
	var executed message.Seq
	for _, n := range c.nodes {
		if p := n.running(); p != nil && p.replica != nil && !n.byzantine {
			executed = max(executed, p.replica.Status().Applied)
		}
	}
	ctx, cfg, result := c.ctx, c.saveConfig(), new(atomic.Pointer[error])
	c.clients.workers.Go(func() {
		var file savedFile
		_, err := online.Save(ctx, &file, cfg)
		if err == nil {
			if s, err := backupfile.Verify(&file, cfg.Epochs.Cluster()); err != nil || s.Decided < executed {
				c.fail("backup", "block %d was executed before the backup began, which reaches block %d: %v", executed, s.Decided, err)
			}
		}
		result.Store(&err)
		c.signal()
	})
	return result
}

// saveBackup saves a backup while the next actions are performed.
func saveBackup(c *cluster, _ action) bool {
	c.download()
	return true
}

// checkBackup settles the cluster, from which a backup must then succeed if the application can make a snapshot.
func checkBackup(c *cluster, a action) bool {
	if settle(c, a) && c.failed() {
		return false
	}
	if c.again > 0 && c.count((*node).cannotBeSaved) > 0 { // snapshots of earlier generations are not offered (spec C6)
		return false
	}
	var err *error
	for range 10 { // lost snapshots take a while to be replaced (spec C8)
		result := c.download()
		if c.await(time.Hour, func() bool { err = result.Load(); return err != nil }) && *err == nil {
			return true
		}
		c.pass(2 * time.Minute)
	}
	if err != nil {
		c.fail("backup", "%v\n%s", *err, c.describe())
	}
	return true
}
