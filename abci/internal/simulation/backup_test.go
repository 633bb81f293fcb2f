package simulation

import (
	"bytes"
	"maps"
	"testing"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/online"
	"github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
)

// A cluster is backed up, destroyed, and restored with the same keys, because the validators are those of the backup.
// Its replicas crash while they execute the backup, and it then suffers the usual faults (spec K7).
func TestBackup(t *testing.T) {
	run(t, seeds(longtest.Pick[uint64](1, 2)), func(c *cluster) {
		c.changes = false
		stop := make(chan struct{})
		c.workers.Go(func() { c.load(stop) })
		c.pass(3*time.Second + c.duration(5*time.Second))
		if c.plan.IntN(2) == 0 {
			c.finishUpgrade()
		}
		close(stop)
		c.settle()
		c.attack = pick(c.plan, c.attack, justInTime) // the backup may then end between the parts of a proposal
		endAttack := c.beginAttack()
		c.pass(time.Second)
		err := c.restoreBackup()
		endAttack()
		if err != nil {
			c.fail("the backup: %v", err)
			return
		}
		for _, m := range c.machines[:founders] {
			c.arm(m, pick(c.plan, inRestore, "after Commit", "after FinalizeBlock", "after blocks sync"), 4)
		}
		c.pass(time.Second)
		c.suffer()
	})
}

type backupFile struct{ bytes.Buffer }

func (f *backupFile) Reset() error { f.Buffer.Reset(); return nil }

// restoreBackup does what 'twothirds backup save' and 'twothirds backup restore' do.
func (c *cluster) restoreBackup() error {
	c.mu.Lock()
	fates, agreed := maps.Clone(c.fates), maps.Clone(c.agreed) // whatever happens from now on may be lost
	c.mu.Unlock()
	var file backupFile
	history := c.machines[0].serving.Load().replica.Door().Epochs()
	_, err := online.Save(c.ctx, &file, online.Config{
		Genesis: &c.genesis, Epochs: history, Timeout: patience, After: time.After, Progress: func(string, ...any) {},
		Connect: func(h transport.Handler) (transport.Endpoint, error) {
			return c.network.JoinClient(c.key(300).Public(), transport.Config{Members: peers(c.genesis.Members), Handler: h})
		},
	})
	if err != nil {
		return err
	}
	founding, err := backup.Found(bytes.NewReader(file.Bytes()), history.Cluster())
	if err != nil {
		return err
	}
	c.close()
	c.logf("the operator restores a backup up to block %d", founding.Last.Seq)
	c.genesis.Origin, c.fates, c.agreed = founding.Origin, fates, agreed
	c.connect()
	for _, m := range c.machines[:founders] {
		m.emptyApplication()
		m.log, m.journal, m.bootstrapped = memory.New(), journal.Memory{}, false
		if err := founding.Install(m.log, bytes.NewReader(file.Bytes())); err != nil {
			return err
		}
		m.log.Crash(0)
	}
	return nil
}
