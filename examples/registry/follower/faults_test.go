//go:build unix

package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/examples/registry/deed"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/lab/inject"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/state/result"
)

// asFollower is the environment variable that turns the test binary into the follower.
const asFollower = "TWOTHIRDS_TEST_FOLLOWER"

func TestMain(m *testing.M) {
	if os.Getenv(asFollower) != "" {
		main()
		return
	}
	m.Run()
}

// follower supervises a follower's process, and reads its database.
type follower struct {
	*harness.Process
	t             *testing.T
	ctx           context.Context
	mirror        *mirror
	genesis, file string
	kills         int
}

// startFollower gives the follower a copy of the genesis, so that it cannot read the harness's epochs.toml.
func startFollower(ctx context.Context, t *testing.T, genesis string) *follower {
	f := &follower{t: t, ctx: ctx, genesis: filepath.Join(t.TempDir(), "genesis.toml")}
	f.mirror, f.file = newMirror(t)
	text, err := os.ReadFile(genesis)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(f.genesis, text, 0o600))
	f.start()
	t.Cleanup(func() { _ = f.Kill() })
	return f
}

func (f *follower) start() {
	exe, err := os.Executable()
	require.NoError(f.t, err)
	cmd := exec.Command(exe, "--genesis", f.genesis, "--db", f.file)
	cmd.Env = append(os.Environ(), asFollower+"=1")
	p, err := harness.StartProcess(cmd, harness.ProcessOptions{Output: f.file + ".output"})
	require.NoError(f.t, err)
	f.Process = p
}

func (f *follower) await(what string, done func() bool) {
	for !done() {
		select {
		case <-f.ctx.Done():
			f.t.Fatalf("waiting for %s: %v", what, context.Cause(f.ctx))
		case <-f.Done():
			f.t.Fatalf("waiting for %s: the follower has exited: %v", what, f.Wait())
		case <-time.After(5 * time.Millisecond):
		}
	}
}

func (f *follower) position() uint64 {
	c, err := f.mirror.cursor()
	require.NoError(f.t, err)
	return c.Event
}

// crash sends SIGKILL and starts the follower again, so many times. Each new process must store more events.
func (f *follower) crash(times int) {
	for range times {
		require.NoError(f.t, f.Kill())
		require.False(f.t, f.State().Exited(), "the follower has exited by itself: %v", f.Wait())
		f.kills++
		before := f.position()
		f.start()
		f.await("new events", func() bool { return f.position() > before })
	}
}

func (f *follower) awaitEpoch(epoch int) {
	founders, err := cert.ReadMembers(f.genesis)
	require.NoError(f.t, err)
	f.await(fmt.Sprint("epoch ", epoch), func() bool {
		epochs, err := f.mirror.epochs(founders.Cluster())
		require.NoError(f.t, err)
		return len(epochs) >= epoch
	})
}

// register records new assets until stop is set.
func register(ctx context.Context, c *client.Client, stop *atomic.Bool) error {
	key, err := crypto.Generate(rand.Reader)
	for i := 0; err == nil && !stop.Load(); i++ {
		op, _ := deed.Deed{Asset: fmt.Sprint("asset-", i), Owner: key.Public()}.Sign(key) // a key in memory cannot fail
		_, err = result.Decode(c.Do(ctx, op))
		<-time.After(5 * time.Millisecond) // leaves processor time for new members to catch up
	}
	return err
}

// queryEvents returns the cluster's events without using Watch.
func queryEvents(ctx context.Context, t *testing.T, c *client.Client) (events []string) {
	for {
		page, err := c.Read(ctx, fmt.Append(nil, "events ", len(events)+1))
		require.NoError(t, err)
		if len(page) == 0 {
			return events
		}
		events = append(events, strings.Split(string(page), "\n")...)
	}
}

// A follower ends with exactly the cluster's events, although it is killed 20 times while the primary is killed, a
// replica forges events, and every founder is replaced (spec W2).
func TestFollowerUnderFaults(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	const founders, forger, epochsPerReplacement = 4, 3, 3
	remote := inject.NewRemote()
	cluster, err := harness.Open(t.Context(), harness.Config{
		Program: "..", Args: []string{"--config", "{config}"}, Env: []string{remote.Env()},
		Replicas: founders, Spares: founders, Testnet: func(n *setup.Testnet) { n.Interval = 16 },
	})
	require.NoError(t, err)
	defer cluster.Close(false)
	remote.Admin = cluster.Admin
	flags := map[int][]string{forger: {"--liar", "false-events"}}
	for id := range founders {
		require.NoError(t, cluster.Start(id, flags[id]...))
	}
	c, err := twothirds.Dial(cluster.Genesis(), client.Config{})
	require.NoError(t, err)
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	var stop atomic.Bool
	background, healthy := errgroup.WithContext(ctx)
	background.Go(func() error { return register(ctx, c, &stop) })
	f := startFollower(healthy, t, cluster.Genesis())
	f.crash(1)

	// The forger changes only its answers to watchers, and the follower is the only one.
	var lies uint64
	awaitLies := func() {
		before := lies
		f.await("forged events", func() bool {
			lies, _ = remote.Effects(ctx, forger) // 0 until the replica serves its admin address
			return lies > before
		})
	}
	var status *setup.Report
	f.await("the status", func() bool { status, err = cluster.Status(ctx, 1); return err == nil })
	primary := int(status.Primary)
	require.NoError(t, cluster.Kill(primary))
	f.crash(3)
	require.NoError(t, cluster.Start(primary, flags[primary]...))

	for id := range founders {
		awaitLies()
		var replaced atomic.Bool
		background.Go(func() error {
			_, err := cluster.Replace(ctx, id)
			replaced.Store(err == nil)
			return err
		})
		for step := range epochsPerReplacement {
			f.crash(1)
			f.awaitEpoch(id*epochsPerReplacement + step + 1)
		}
		f.await("the replacement", replaced.Load)
		f.crash(1) // in the last round, no address in the genesis answers any more
	}
	require.Equal(t, 20, f.kills)

	stop.Store(true)
	require.NoError(t, background.Wait())
	f.ctx = ctx // Wait has canceled the group's context
	want := queryEvents(ctx, t, c)
	f.await("the last event", func() bool { return f.position() >= uint64(len(want)) })
	require.NoError(t, f.Stop())
	got := selectText(t, f.mirror, `SELECT group_concat(concat_ws(' ', number, asset, revision, owner) ORDER BY number) FROM events`)
	require.Equal(t, want, strings.Split(got, ","))
	t.Logf("%d events; the forger has withheld or invented %d frames", len(want), lies)
}
