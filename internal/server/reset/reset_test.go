package reset_test

import (
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/reset"
)

const lastCopy = "this may be the last copy"

// diverge lets the machine of member 3 miscount until its replica stops, and returns the output.
func (c cluster) diverge() string {
	c.passCheckpoints()
	c[3].skew.Store(1)
	c[3].writeUntil(c[3].hasEnded)
	c[3].skew.Store(0)
	return c[3].stop()
}

// damage overwrites the beginning of some files.
func damage(t *testing.T, pattern string) {
	paths, err := filepath.Glob(pattern)
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		copy(data, "damaged by the disk")
		require.NoError(t, os.WriteFile(path, data, 0o600))
	}
}

func TestDivergedReplicaRecoversFromItsLog(t *testing.T) {
	longtest.Only(t)
	c := newCluster(t, false)
	c[3].flags = []string{"--app-dir", c[3].path("elsewhere")}
	c.start()
	output := c.diverge()

	report := c[3].obey(output)

	require.Contains(t, output, "core: diverged")
	require.Contains(t, report, "The log can rebuild")
	c.requireVote()
	status, report := c[3].run(t.Context(), "state", "verify", c[3].path("elsewhere/reset-1"))
	require.Zero(t, status, report)
}

func TestDivergedReplicaRecoversFromItsPeersAfterAKill(t *testing.T) {
	longtest.Slow(t)
	c := newCluster(t, true)
	c.start()
	output := c.diverge()
	require.True(t, killAfter(t, 4, c[3].node(), reset.Options{Timeout: time.Minute}))
	c[3].start()
	require.Regexp(t, "a reset was interrupted.* state reset ", c[3].stop())

	report := c[3].obey(output)

	require.Contains(t, report, "have a certified snapshot")
	c.requireVote()
}

func TestRestartOfADivergedReplicaNamesTheSameCommand(t *testing.T) {
	longtest.Only(t)
	c := newCluster(t, false)
	c.start()
	c.diverge()
	c[3].start()
	c[0].writeUntil(c[3].hasEnded)

	c[3].obey(c[3].stop())

	require.NotRegexp(t, "atomic|keep-snapshots", c[3].stop())
	c.requireVote()
}

func TestDamagedDatabaseIsRebuilt(t *testing.T) {
	longtest.Only(t)
	for _, files := range []string{"*.sst", "MANIFEST-*"} {
		c := newCluster(t, true)
		c[3].start() // Pebble turns its log into a table
		c[3].stop()
		damage(t, c[3].path("log.app/db/"+files))
		c[3].start()
		await(t, c[3].hasEnded)

		report := c[3].obey(c[3].stop())

		require.Contains(t, report, "The log and the snapshots can rebuild")
		c[:3].start()
		c.requireVote()
		c.stop()
	}
}

func TestRunningReplicaIsRefused(t *testing.T) {
	m := newCluster(t, false)[0]
	m.start()

	output := m.reset(cli.ExitFailed, "--force")

	require.Contains(t, output, "Stop the replica")
	require.DirExists(t, m.path("log.app/db"))
	require.False(t, m.hasEnded())
}

func TestFourDivergedReplicasKeepTheirStates(t *testing.T) {
	longtest.Only(t)
	c := newCluster(t, true)
	c.start()
	c.passCheckpoints()
	c.awaitAll(c[0]) // a lagging member would diverge alone
	for i, m := range c {
		m.skew.Store(int64(i + 1))
	}
	for _, m := range c {
		m.writeUntil(m.hasEnded)
	}

	for _, m := range c {
		require.Contains(t, m.stop(), "again = 1")
		require.NotContains(t, m.stop(), "state reset")
		m.requireRefusal(lastCopy)
	}

	for _, m := range c {
		m.skew.Store(0)
		settings, err := os.ReadFile(m.path("node.toml"))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(m.path("node.toml"), append(settings, "again = 1\n"...), 0o600))
	}
	c.start()
	c.passCheckpoints()
}

func TestLastCopyIsKept(t *testing.T) {
	longtest.Slow(t)
	c := newCluster(t, true)
	m := c[3]

	c[0].start() // it may be the faulty one
	m.requireRefusal("add --keep-snapshots")

	damage(t, m.path("log/files/snapshot-*"))
	m.requireRefusal(lastCopy, "--keep-snapshots")

	before := contents(t, m.dir)
	require.True(t, killAfter(t, 4, m.node(), forced))
	m.reset(cli.ExitFailed, "--timeout=1ms")
	require.Equal(t, before, contents(t, m.dir), "a refusal also undoes an interrupted reset")

	require.Contains(t, m.reset(0, "--force"), "because of --force")
	require.Contains(t, m.reset(0), "nothing to set aside")
}

// Without a quorum, no snapshot can be certified, and the databases are all that is left.
func TestAllSnapshotsAreLost(t *testing.T) {
	longtest.Only(t)
	c := newCluster(t, true)
	for _, m := range c {
		require.NoError(t, os.RemoveAll(m.path("log/files")))
	}
	c[:2].start()

	c[3].requireRefusal(lastCopy)
	c[3].requireRefusal(lastCopy, "--keep-snapshots")
}

// A reset must not enable a replica to vote with an old copy of its log (spec R4), but a learner needs one.
func TestOldLogIsRefusedAndLostLogIsNot(t *testing.T) {
	longtest.Only(t)
	c := newCluster(t, true)
	m := c[3]
	require.NoError(t, os.CopyFS(m.path("old"), os.DirFS(m.path("log"))))
	c.start()
	c.passCheckpoints()
	m.stop()
	require.NoError(t, os.RemoveAll(m.path("log")))
	require.NoError(t, os.Rename(m.path("old"), m.path("log")))

	m.requireRefusal("older copy")

	require.NoError(t, os.RemoveAll(m.path("log")))
	m.reset(0)
	m.flags = []string{"--learn"}
	m.start()
	c.passCheckpoints()
}

// Such a replica does not start without further steps.
func TestReportSaysThatTheLogIsLost(t *testing.T) {
	m := newCluster(t, false)[0]
	m.start()
	m.stop()
	require.NoError(t, os.RemoveAll(m.path("log")))

	report := m.reset(0, "--force")

	require.Contains(t, report, "--learn")
	require.NotContains(t, report, "is unchanged")
}

func TestCheckRefusesAFileAsTheDirectory(t *testing.T) {
	m := newCluster(t, false)[0]
	for dir, want := range map[string]int{"key.pem": cli.ExitFailed, "key.pem/state": cli.ExitFailed, "new/state": 0, ".": 0} {
		m.flags = []string{"--app-dir", m.path(dir)}

		status, output := m.run(t.Context(), append(m.flags, "--config", m.path("node.toml"), "--check")...)
		m.start()

		require.Equal(t, want, status, output)
		require.Equal(t, want != 0, m.hasEnded(), "a start with %s", dir)
		m.stop()
	}
}

// One replica's log says nothing about the state of another, which may be the last copy of another cluster.
func TestDatabaseBesideAnotherLogIsRefused(t *testing.T) {
	c := newCluster(t, false)
	c[1].start()
	c[1].stop()

	c[0].requireRefusal("belongs to the log "+c[1].path("log"), "--app-dir", c[1].path("log.app"))

	require.DirExists(t, c[1].path("log.app/db"))
	require.Contains(t, c[0].reset(0, "--force", "--app-dir", c[1].path("log.app")), "reset-1 (db)")
}

func TestAnotherMembersLogIsRefusedDespiteForce(t *testing.T) {
	c := newCluster(t, false)
	c[1].start()
	c[1].stop()
	n := c[0].node()
	n.Settings.Log = c[1].node().Settings.Log

	err := reset.Run(t.Context(), io.Discard, n, reset.Options{Force: true})

	require.ErrorContains(t, err, "belongs to replica 1")
	require.DirExists(t, c[1].path("log.app/db"))
}
