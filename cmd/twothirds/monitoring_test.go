package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A real Prometheus watches two clusters of processes with the shipped rules, whose durations are divided by 60. One
// cluster has a Byzantine primary. The other is healthy at first, then replica 2 is cut off, and then the disk of
// replica 3 fills up.
func TestPrometheusNamesEachFault(t *testing.T) {
	longtest.Only(t)
	if testing.Short() {
		t.Skip("under the race detector, ten processes are too slow")
	}
	promtool, _ := tool(t, "promtool"), tool(t, "prometheus")
	// A timeout must not replace the primary before it has equivocated.
	byzantine := start(t, &testCluster{replicas: 4, interval: 128, liar: "equivocate", timeout: 10 * time.Second})
	attack, endAttack := context.WithCancel(t.Context())
	defer endAttack()
	keepBusy(attack, t, byzantine.redis, new(atomic.Int64))
	c := startWatched(t)
	p := startPrometheus(t, map[string][]int{"twothirds-a": adminPorts(byzantine), "twothirds-b": adminPorts(c.testCluster), "twothirds-gateway": {c.gatewayAdmin}})

	p.awaitAlert("TwothirdsByzantineReplica", "Replica 0 of twothirds-a is Byzantine")
	endAttack()
	byzantine.stop()

	// A loaded machine can raise alerts about the healthy cluster, and rightly so. Each of them must end at some time,
	// except that the disk may stay slow.
	p.awaitData(`count(count_over_time(twothirds_running{job="twothirds-b"}[10m]) >= 3) == 4`)
	for _, alert := range p.query(t, `ALERTS{job!="twothirds-a",alertname!="TwothirdsSlowDisk"}`) {
		p.awaitData(fmt.Sprintf(`absent(ALERTS{job=%q,instance=%q,alertname=%q})`, alert["job"], alert["instance"], alert["alertname"]))
	}
	p.checkDashboard("twothirds-b", "twothirds-gateway")
	for _, port := range []int{c.conf.adminPort, c.gatewayAdmin} {
		check := exec.CommandContext(t.Context(), promtool, "check", "metrics")
		check.Stdin = bytes.NewReader(download(t, fmt.Sprintf("127.0.0.1:%d/metrics", port)))
		out, err := check.CombinedOutput()
		assert.NoError(t, err, "%s", out)
	}

	if c.disk != "" { // the next alert takes a while, so its cause begins now
		require.NoError(t, mount("-o", "remount,size=128m", c.disk))
	}
	c.cut.Store(true)
	p.awaitAlert("TwothirdsReplicaPartitioned", "Replica 2 of twothirds-b runs but is cut off")
	p.awaitAlert("TwothirdsReplicaUnreachable", "Replica 2 of twothirds-b does not answer")
	c.cut.Store(false)
	p.awaitData(`twothirds_fault_margin{job="twothirds-b",replica="2"} >= 0 unless on (job, replica_id) ALERTS{alertname="TwothirdsReplicaPartitioned"}`)
	p.checkRules()

	t.Run("full disk", func(t *testing.T) {
		if c.disk == "" {
			t.Skip("this test needs the right to mount a tmpfs")
		}
		p := &prometheusServer{t, p.address}
		p.awaitAlert("TwothirdsDiskFillingUp", "Replica 3 of twothirds-b has only")
		require.ErrorIs(t, os.WriteFile(filepath.Join(c.disk, "filler"), make([]byte, 128<<20), 0o600), syscall.ENOSPC)
		c.valueBytes.Store(30 << 10) // to use up the space that the log has reserved
		p.awaitData(`last_over_time(twothirds_stopped{replica="3",reason="disk_full"}[10m])`)
		c.valueBytes.Store(1)
		p.awaitData(fmt.Sprintf(`up{instance="127.0.0.1:%d"} == 0`, c.conf.adminPort+3))
		p.awaitAlert("TwothirdsDiskFull", "The disk of replica 3 of twothirds-b is full")
	})
}

func adminPorts(c *testCluster) (ports []int) {
	for i := range c.replicas {
		ports = append(ports, c.conf.adminPort+i)
	}
	return ports
}

// watched is a cluster under load in which replica 2 can be cut off, and replica 3 has a file system of its own.
type watched struct {
	*testCluster

	gatewayAdmin int
	cut          atomic.Bool // the relays between replica 2 and the others forward nothing
	disk         string      // where the log of replica 3 is mounted, or "" if mounting is not allowed
	valueBytes   atomic.Int64
}

func startWatched(t *testing.T) *watched {
	exe, err := os.Executable()
	require.NoError(t, err)
	base, err := freePorts(10)
	require.NoError(t, err)
	c := &watched{gatewayAdmin: base + 9, testCluster: &testCluster{replicas: 4, exe: exe, redis: fmt.Sprint("127.0.0.1:", base+8), conf: testnetConfig{
		replicas: 4, out: filepath.Join(t.TempDir(), "net"), host: "127.0.0.1", port: base, adminPort: base + 4, redisPort: base + 8,
		interval: 128, level: uint64(message.NewestLevel()), timeout: time.Second, redisTimeout: 30 * time.Second,
	}}}
	require.NoError(t, c.conf.write())
	gateway := filepath.Join(c.conf.out, "gateway", "gateway.toml")
	edit(t, gateway, "genesis =", fmt.Sprintf("admin = \"127.0.0.1:%d\"\ngenesis =", c.gatewayAdmin))
	c.relayReplica2(t)
	c.mountDisk(t)
	t.Cleanup(c.stop)
	for i := range c.replicas {
		node, err := c.node(i)
		require.NoError(t, err)
		c.procs = append(c.procs, node)
	}
	require.NoError(t, c.linked(t.Context()))
	c.gateway, err = c.spawn("gateway", "gateway", "--config", gateway)
	require.NoError(t, err)
	require.NoError(t, c.ready(t.Context()))
	keepBusy(t.Context(), t, c.redis, &c.valueBytes)
	return c
}

// relayReplica2 routes all connections from and to replica 2 through relays. It gives that replica a genesis with the
// addresses of relays for the others, which is the same cluster.
func (c *watched) relayReplica2(t *testing.T) {
	relays, err := loopback.Listen(c.replicas)
	require.NoError(t, err)
	t.Cleanup(relays.Close)
	shared, own := filepath.Join(c.conf.out, "genesis.toml"), filepath.Join(c.conf.out, "replica2", "genesis.toml")
	text, err := os.ReadFile(shared)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(own, text, 0o600))
	edit(t, filepath.Join(c.conf.out, "replica2", "node.toml"), "../genesis.toml", "genesis.toml")
	for i, l := range relays {
		target, file := fmt.Sprint("127.0.0.1:", c.conf.port+i), own
		if i == 2 {
			file = shared
		}
		edit(t, file, target, l.Addr().String())
		go c.relay(l, target)
	}
}

// relay forwards connections until l is closed. During a cut they stay open, and what is sent on them is lost.
func (c *watched) relay(l net.Listener, target string) {
	forward := func(to, from net.Conn) {
		_, _ = io.Copy(unlessCut{to, &c.cut}, from)
		_ = to.Close()
	}
	for {
		in, err := l.Accept()
		if err != nil {
			return
		}
		if out, err := net.Dial("tcp", target); err != nil {
			_ = in.Close()
		} else {
			go forward(in, out)
			go forward(out, in)
		}
	}
}

type unlessCut struct {
	to  io.Writer
	cut *atomic.Bool
}

func (w unlessCut) Write(b []byte) (int, error) {
	if w.cut.Load() {
		return len(b), nil
	}
	return w.to.Write(b)
}

// mountDisk moves the log of replica 3 to a tmpfs, if this process may mount one. In CI, root must be able to.
func (c *watched) mountDisk(t *testing.T) {
	disk, home := t.TempDir(), filepath.Join(c.conf.out, "replica3")
	if err := mount("-t", "tmpfs", "-o", "size=1g", "tmpfs", disk); err != nil {
		if os.Getenv("CI") != "" && os.Geteuid() == 0 {
			t.Fatalf("cannot test a full disk: %v", err)
		}
		t.Log(err)
		return
	}
	t.Cleanup(func() { assert.NoError(t, exec.Command("umount", "--lazy", disk).Run()) })
	require.NoError(t, os.CopyFS(filepath.Join(disk, "log"), os.DirFS(filepath.Join(home, "log"))))
	edit(t, filepath.Join(home, "node.toml"), `log = "log"`, fmt.Sprintf("log = %q", filepath.Join(disk, "log")))
	c.disk = disk
}

func mount(args ...string) error {
	if out, err := exec.Command("mount", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("mount: %w: %s", err, out)
	}
	return nil
}

// keepBusy writes and reads values through a gateway at a low rate until ctx ends. Commands may fail.
func keepBusy(ctx context.Context, t *testing.T, gateway string, valueBytes *atomic.Int64) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for i := range 4 {
		conn, err := dialRedis(gateway, time.Minute)
		require.NoError(t, err)
		context.AfterFunc(ctx, func() { _ = conn.close() })
		running.Go(func() {
			for key := fmt.Sprint("key", i); ctx.Err() == nil; {
				size := valueBytes.Load()
				_, _ = conn.do("SET", key, strings.Repeat("v", int(size)))
				if size < 1<<10 { // long values are meant to fill a disk quickly
					_, _ = conn.do("GET", key)
					time.Sleep(50 * time.Millisecond)
				}
			}
		})
	}
}
