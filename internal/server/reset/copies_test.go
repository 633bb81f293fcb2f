package reset_test

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/reset"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/offline"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	patient    = "--timeout=1m"
	otherBlock = "differs from this cluster's"
)

// advance runs a stopped cluster until member 3 has passed a block. It ends between two checkpoints.
func (c cluster) advance(beyond message.Seq) (last message.Seq) {
	c.start()
	defer c.stop()
	c[3].writeUntil(func() bool {
		last = c[3].replica.Load().Status().Executed
		return last > beyond && last%4 == 1
	})
	return last
}

// takeDatabase replaces a member's database by a copy of another.
func (m *member) takeDatabase(dir string) {
	require.NoError(m.t, os.RemoveAll(m.path("log.app")))
	require.NoError(m.t, os.CopyFS(m.path("log.app"), os.DirFS(dir)))
}

// restored returns a cluster that is founded on a backup of a stopped member, at the same addresses.
func (m *member) restored(interval uint64) (c cluster) {
	t, n := m.t, m.node()
	var file bytes.Buffer
	_, err := offline.Save(t.Context(), &file, offline.Config{
		Genesis: &n.Genesis, Epochs: n.Epochs, Logs: []offline.Log{{Dir: m.path("log")}}, Partial: true, Progress: t.Logf, Warn: t.Logf,
	})
	require.NoError(t, err)
	open := func(string) io.Reader { return bytes.NewReader(file.Bytes()) }
	founding, err := backup.Found(open(""), n.Epochs.Cluster())
	require.NoError(t, err)
	net := setup.Testnet{Dir: filepath.Join(t.TempDir(), "restored"), Interval: interval, Restore: &setup.Restore{Founding: founding, Open: open}}
	for i, old := range n.Genesis.Members {
		net.Listen = append(net.Listen, configfile.Address(n.AddressOf(old.Key)))
		c = append(c, &member{t: t, dir: filepath.Join(net.Dir, fmt.Sprint("replica", i))})
	}
	require.NoError(t, net.Write())
	return c
}

func TestWholeLogsCountOnlyWithTheFirstRules(t *testing.T) {
	longtest.Slow(t)
	c := newCluster(t, false)
	c.advance(4)
	c[:3].start()
	m := c[3]

	m.oldest, m.newest = 1, 1
	m.requireRefusal("before version 1")

	m.oldest = 0
	require.NoError(t, os.RemoveAll(m.path("log")))
	require.Contains(t, m.reset(0, patient), "or all blocks")
}

func TestSnapshotOfALaterVersionStays(t *testing.T) {
	longtest.Slow(t)
	c := writeCluster(t, true)
	for _, m := range c {
		m.newest = 1
	}
	c.start()
	c[3].writeUntil(func() bool { return c[3].replica.Load().Status().Versions.Played == 1 })
	c.stop()
	c.compact(t)
	c[:3].start()
	m := c[3]

	m.oldest, m.newest = 2, 2
	m.requireRefusal("before version 2", "--keep-snapshots")

	m.oldest, m.newest = 1, 1
	require.Contains(t, m.reset(0, patient), "stays")
	left, err := filepath.Glob(m.path("log/files/snapshot-*"))
	require.NoError(t, err)
	require.Len(t, left, 1)
	require.Contains(t, m.reset(0), "nothing to set aside")
	c.requireVote()
}

func TestLongerChainIsNoCopyOfAnotherHistory(t *testing.T) {
	longtest.Slow(t)
	other := newCluster(t, false)
	last := other.advance(4)
	c := newCluster(t, false)
	c.advance(last + 8)
	m := c[3]
	m.takeDatabase(other[3].path("log.app"))

	m.requireRefusal(otherBlock)

	require.NoError(t, os.RemoveAll(m.path("log")))
	c[:3].start()
	m.requireRefusal(lastCopy)
}

func TestBackupIsNoCopyOfALaterState(t *testing.T) {
	longtest.Slow(t)
	old := newCluster(t, false)
	last := old.advance(4)
	m := old[3].restored(128)[0]
	m.takeDatabase(old[3].path("log.app"))

	m.oldest, m.newest = 1, 1
	m.requireRefusal("before version 1")

	m.oldest = 0
	require.Contains(t, m.reset(0), "The log can rebuild")

	old.advance(last + 8)
	m.takeDatabase(old[3].path("log.app"))
	m.requireRefusal(otherBlock, "--keep-snapshots")
}

func TestStartPassesOverABackupOfADroppedVersion(t *testing.T) {
	longtest.Slow(t)
	old := newCluster(t, false)
	old.advance(4)
	c := old[3].restored(4)
	for _, m := range c {
		m.newest = 1
	}
	m := c[3]
	c.start()
	m.writeUntil(func() bool { return m.replica.Load().Status().Versions.Played == 1 })
	begun := m.replica.Load().Status().Executed
	m.writeUntil(func() bool { return m.replica.Load().Status().Executed > begun+16 })
	m.stop()

	m.oldest = 1
	m.reset(0, "--force")

	c.requireVote()
}

func TestProgramThatOpensOnlyInAReplicaIsReset(t *testing.T) {
	m := newCluster(t, false)[0]
	m.start()
	m.stop()
	program := cli.Program{Open: func(string) (pbft.Config, error) { panic("no hook has run") }}
	var out strings.Builder

	err := reset.Run(t.Context(), &out, m.node(), reset.Options{OldestVersion: program.OldestVersion})

	require.NoError(t, err)
	require.Regexp(t, "Warning: .*no hook has run", out.String())
	require.NoDirExists(t, m.path("log.app/db"))
}
