package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/examples/kv"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// writer sets the keys 0, 1, 2 and so on through a gateway, each together with an increment of one counter.
type writer struct {
	mu    sync.Mutex
	acked int
}

// startWriter writes until the gateway is gone.
func startWriter(t *testing.T, c *testCluster) *writer {
	conn, err := dialRedis(c.redis, time.Minute)
	require.NoError(t, err)
	w, done := new(writer), make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; ; i++ {
			if _, err := conn.do("SET", fmt.Sprint("key", i), fmt.Sprint("value", i)); err != nil {
				return
			}
			if _, err := conn.do("INCR", "count"); err != nil {
				return
			}
			w.mu.Lock()
			w.acked = i + 1
			w.mu.Unlock()
		}
	}()
	t.Cleanup(func() { _, _ = conn.close(), <-done })
	return w
}

// await waits for more writes, and returns how many are acknowledged.
func (w *writer) await(t *testing.T, more int) (acked int) {
	get := func() int {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.acked
	}
	want := get() + more
	require.Eventually(t, func() bool { return get() >= want }, 2*time.Minute, 5*time.Millisecond)
	return get()
}

// requireWrites checks that a cluster has the acknowledged writes, and has executed no increment twice.
func requireWrites(t *testing.T, c *testCluster, acked int) {
	conn, err := dialRedis(c.redis, time.Minute)
	require.NoError(t, err)
	defer conn.close()
	text, err := conn.do("GET", "count")
	require.NoError(t, err)
	count, err := strconv.Atoi(text)
	require.NoError(t, err)
	require.GreaterOrEqual(t, count, acked)
	for i := range count {
		value, err := conn.do("GET", fmt.Sprint("key", i))
		require.NoError(t, err)
		require.Equal(t, fmt.Sprint("value", i), value)
	}
}

// nextCluster returns a cluster without files, and the flags with which testnet or restore writes them into the current
// directory.
func nextCluster(t *testing.T, name string) (c *testCluster, flags string) {
	base, err := freePorts(9)
	require.NoError(t, err)
	exe, err := os.Executable()
	require.NoError(t, err)
	c = &testCluster{exe: exe, replicas: 4, redis: fmt.Sprint("127.0.0.1:", base+8), procs: make([]*harness.Process, 4)}
	c.conf = testnetConfig{out: name, adminPort: base + 4}
	t.Cleanup(c.stop)
	return c, fmt.Sprintf("--out %s --port %d --admin-port %d --redis-port %d", c.conf.out, base, base+4, base+8)
}

// launch starts the processes of a cluster whose files exist.
func (c *testCluster) launch(t *testing.T) {
	g, _, err := setup.ReadGenesis(filepath.Join(c.conf.out, "genesis.toml"))
	require.NoError(t, err)
	cluster, members, err := g.Cluster()
	require.NoError(t, err)
	c.door = message.NewDoor(cluster, members, crypto.Ed25519{}, true, g.Limits())
	for i := range c.procs {
		name := fmt.Sprint("replica", i)
		c.procs[i], err = c.spawn(name, "node", "--config", filepath.Join(c.conf.out, name, "node.toml"))
		require.NoError(t, err)
	}
	c.gateway, err = c.spawn("gateway", "gateway", "--config", filepath.Join(c.conf.out, "gateway", "gateway.toml"))
	require.NoError(t, err)
	require.NoError(t, c.ready(t.Context()))
}

// A backup is saved under load, all four directories are destroyed, and the backup is restored onto new keys. The new
// cluster has all that was acknowledged before the backup began, and its proofs and the old ones are apart (spec K5).
func TestRestoreAfterTotalLoss(t *testing.T) {
	longtest.Slow(t)
	t.Chdir(t.TempDir())
	old, flags := nextCluster(t, "net")
	says(t, 0, "testnet --interval 8 "+flags)
	key, err := setup.NewKey("operator")
	require.NoError(t, err)
	for i := range 4 {
		edit(t, fmt.Sprintf("net/replica%d/node.toml", i), `keep = "1GiB"`, fmt.Sprintf("keep = \"4KiB\"\nbackup_keys = [%q]", crypto.FormatPublic(key.Public())))
	}
	old.launch(t)
	oldMembers, oldProof := prove(t, "net")
	acked := startWriter(t, old).await(t, 60)
	says(t, 0, "backup save net.backup --genesis net/genesis.toml --key operator/key.pem")
	old.stop()
	for i := range 4 {
		require.NoError(t, os.RemoveAll(fmt.Sprint("net/replica", i)))
	}

	next, flags := nextCluster(t, "next")
	whole, err := os.ReadFile("net.backup")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile("short.backup", whole[:len(whole)-1], 0o600))
	says(t, 1, "backup restore short.backup --genesis net/genesis.toml "+flags, "truncated")
	require.NoDirExists(t, "next")
	restore := "backup restore net.backup --genesis net/genesis.toml " + flags
	says(t, 0, restore, "The data reaches up to block")
	says(t, 2, restore, "already exists")
	next.launch(t)
	requireWrites(t, next, acked)

	members, proof := prove(t, "next")
	_, err = cert.Verify(members, oldProof)
	require.ErrorIs(t, err, cert.ErrCluster)
	_, err = cert.Verify(oldMembers, proof)
	require.ErrorIs(t, err, cert.ErrCluster)
}

func clusterOf(t *testing.T, dir string) message.Digest {
	members, err := cert.ReadMembers(filepath.Join(dir, "genesis.toml"))
	require.NoError(t, err)
	return members.Cluster()
}

// emptyBackup writes a cluster and a backup of it into a new current directory.
func emptyBackup(t *testing.T, flags ...string) {
	t.Chdir(t.TempDir())
	says(t, 0, "testnet --out net "+strings.Join(flags, " "))
	writeEmptyBackup(t)
}

// writeEmptyBackup writes net.backup for the cluster in the directory net.
func writeEmptyBackup(t *testing.T) {
	g, _, err := setup.ReadGenesis("net/genesis.toml")
	require.NoError(t, err)
	var file bytes.Buffer
	w, err := backup.NewWriter(&file, &g)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	require.NoError(t, os.WriteFile("net.backup", file.Bytes(), 0o600))
}

// With --hosts, each directory has the backup and the same genesis.
func TestRestoreForSeparateHosts(t *testing.T) {
	emptyBackup(t)
	says(t, 0, "backup restore net.backup --genesis net/genesis.toml --out next --hosts 127.0.0.2,127.0.0.3,127.0.0.4,127.0.0.5,127.0.0.6 --spares 1")
	require.Equal(t, clusterOf(t, "next"), clusterOf(t, "next/gateway"))
	for i := range 5 {
		dir := fmt.Sprint("next/replica", i)
		require.Equal(t, clusterOf(t, "next"), clusterOf(t, dir))
		require.FileExists(t, dir+"/log/files/origin")
	}
}

func TestRestoreBeyondLoopbackListsItsClients(t *testing.T) {
	emptyBackup(t)

	says(t, 0, "backup restore net.backup --genesis net/genesis.toml --out next --hosts a,b,c,d", "--client-key next/operator.pem")

	n, err := setup.ReadNode("next/replica3/node.toml")
	require.NoError(t, err)
	require.Len(t, n.Clients().Keys, 2)
	for _, file := range []string{"next/operator.pem", "next/gateway/key.pem"} {
		key, err := setup.ReadPublicKey(file)
		require.NoError(t, err)
		require.True(t, n.Clients().Keys[key], file)
	}
}

// The key-value store would execute another application's operations without complaint, and get another state.
func TestRestoreNamesTheOldClustersProgram(t *testing.T) {
	emptyBackup(t)

	says(t, 0, "backup restore net.backup --genesis net/genesis.toml --out next", "myapp --config next/replica0/node.toml")
}

// A restore that ends while it writes leaves no cluster and no origin behind, and can be repeated.
func TestInterruptedRestore(t *testing.T) {
	emptyBackup(t)
	says(t, 0, "testnet --out next")
	file, err := os.ReadFile("net.backup")
	require.NoError(t, err)
	r := &setup.Restore{Open: func(string) io.Reader {
		return io.MultiReader(bytes.NewReader(file[:len(file)/2]), iotest.ErrReader(context.Canceled))
	}}
	r.Founding, err = backup.Found(bytes.NewReader(file), clusterOf(t, "net"))
	require.NoError(t, err)

	var f restoreFlags
	f.net.declare(new(cobra.Command))
	f.net.out = "whole"
	_, err = f.write(r)
	require.ErrorIs(t, err, context.Canceled)
	left, err := filepath.Glob("whole*")
	require.NoError(t, err)
	require.Empty(t, left)

	f.target, err = setup.ReadTarget("next/replica0/node.toml", r.Cluster, false)
	require.NoError(t, err)
	_, err = f.write(r)
	require.ErrorIs(t, err, context.Canceled)
	require.NoFileExists(t, "next/replica0/log/files/origin")
	says(t, 0, "backup restore net.backup --genesis net/genesis.toml --config next/replica0/node.toml", "Founded")
}

// prove returns the members of the cluster whose files are in dir, and a valid proof from it.
func prove(t *testing.T, dir string) (*cert.Members, []byte) {
	members, err := cert.ReadMembers(filepath.Join(dir, "genesis.toml"))
	require.NoError(t, err)
	op, err := kv.Append(nil, kv.Incr, []byte("proofs"))
	require.NoError(t, err)
	cl, _ := dialWithNewKey(t, dir)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	proof, err := cl.DoCertified(ctx, op)
	require.NoError(t, err)
	_, err = cert.Verify(members, proof.Bytes())
	require.NoError(t, err)
	return members, proof.Bytes()
}

// Four directories are copied under load at different moments, and the cluster is destroyed. One operator founds a
// cluster on the backup of those copies, and the others join it (spec K5). The restored cluster has all that was
// acknowledged before the last copy began.
func TestRestoreFromCopiesOfDifferentMoments(t *testing.T) {
	longtest.Slow(t)
	old := start(t, &testCluster{replicas: 4, interval: 8})
	t.Chdir(old.dir)
	w, acked := startWriter(t, old), 0
	for i := range 4 {
		acked = w.await(t, 10)
		highest := uint64(0)
		for k := range 4 {
			r, err := old.status(t.Context(), k)
			require.NoError(t, err)
			highest = max(highest, r.Executed)
		}
		require.Eventually(t, func() bool { // a copy can have only what its replica has logged
			r, err := old.status(t.Context(), i)
			return err == nil && r.Stable >= highest+16 // a status may lag behind the replies
		}, time.Minute, 10*time.Millisecond)
		require.NoError(t, old.procs[i].Pause())
		require.NoError(t, os.CopyFS(fmt.Sprint("copy", i), os.DirFS(fmt.Sprintf("net/replica%d/log", i))))
		require.NoError(t, old.procs[i].Resume())
	}
	old.stop()
	says(t, 0, "backup save copies.backup copy0 copy1 copy2 copy3 --genesis net/genesis.toml")

	next, flags := nextCluster(t, "next")
	says(t, 0, "testnet --interval 4 "+flags)
	restore := "backup restore copies.backup --drop-newer-blocks --genesis net/genesis.toml --config "
	says(t, 2, restore+"net/replica0/node.toml", "the genesis of the cluster that was backed up")
	template, err := os.ReadFile("next/genesis.toml")
	require.NoError(t, err)
	require.NotContains(t, string(template), "origin", "only the restore adds that table")
	require.NoError(t, os.RemoveAll("next/replica0/log"))
	require.NoError(t, os.Rename("net/replica0/log", "next/replica0/log"))
	says(t, 1, restore+"next/replica0/node.toml", "never overwrites")
	require.NoError(t, os.RemoveAll("next/replica0/log"))
	says(t, 2, restore+"next/replica0/node.toml --join", "no cluster to join")
	says(t, 0, restore+"next/replica0/node.toml", "Founded", "The data reaches up to block")
	abandoned := clusterOf(t, "next")
	says(t, 2, restore+"next/replica0/node.toml", "pass --join")
	require.NoError(t, os.WriteFile("next/genesis.toml", template, 0o600))
	says(t, 0, restore+"next/replica0/node.toml")
	founded := clusterOf(t, "next")
	require.NotEqual(t, abandoned, founded, "a second restore with the same backup, name and keys")
	for i := 1; i < 4; i++ {
		require.NoError(t, os.RemoveAll(fmt.Sprint("net/replica", i)))
		says(t, 0, fmt.Sprintf("%snext/replica%d/node.toml --join", restore, i), founded.String())
		says(t, 0, fmt.Sprintf("log init next/replica%d/node.toml", i))
	}
	require.Equal(t, founded, clusterOf(t, "next"))
	require.NoError(t, os.Remove("next/replica0/log/files/origin"))
	says(t, 1, "node --bootstrap --config next/replica0/node.toml", "twothirds backup restore")
	says(t, 0, restore+"next/replica0/node.toml --join")
	says(t, 0, "log verify next/replica0", "executes the backup")
	says(t, 0, "log init next/replica0/node.toml")

	next.launch(t)
	requireWrites(t, next, acked)
	_, err = next.settle(t.Context(), time.Minute)
	require.NoError(t, err)
	next.kill(1)
	says(t, 0, "log verify next/replica1", "is intact")
	says(t, 0, "log dump next/replica1", "hard state")
	next.revive(1)
	_, err = next.settle(t.Context(), time.Minute)
	require.NoError(t, err)
}
