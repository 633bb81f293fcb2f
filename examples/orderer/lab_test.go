package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// asCommand is set in the environment of a test binary that is to run main.
const asCommand = "ORDERER_TEST_MAIN"

func TestMain(m *testing.M) {
	if os.Getenv(asCommand) != "" {
		main()
		return
	}
	flag.Parse()
	if !longtest.Enabled() {
		_ = flag.Set("test.short", "true") // for the adversary
	}
	os.Exit(m.Run())
}

// A lab is a cluster of processes, with four founders and a spare.
type lab struct {
	t            *testing.T
	ctx          context.Context
	dir          string
	ports, admin []string
	processes    map[int]*exec.Cmd

	mu      sync.Mutex
	sent    int
	ordered map[string]message.Seq // the acknowledged transactions, and their blocks
}

func newLab(t *testing.T) *lab {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	l := &lab{t: t, ctx: ctx, dir: filepath.Join(t.TempDir(), "net"), processes: map[int]*exec.Cmd{}, ordered: map[string]message.Seq{}}
	free, err := loopback.Listen(10)
	require.NoError(t, err)
	for i := range 5 {
		l.ports, l.admin = append(l.ports, free[i].Addr().String()), append(l.admin, free[5+i].Addr().String())
	}
	free.Close()
	net := twothirds.Testnet{Addresses: l.ports, Admin: l.admin, Spares: 1, Interval: 1, KeepBytes: 64 << 10}
	require.NoError(t, net.Write(l.dir))
	for i := range 4 {
		l.start(i)
	}
	return l
}

func (l *lab) file(member int, name string) string {
	return filepath.Join(l.dir, fmt.Sprint("replica", member), name)
}

func (l *lab) genesis() string { return filepath.Join(l.dir, "genesis.toml") }

func (l *lab) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(l.ctx, os.Args[0], args...)
	cmd.Env = append(os.Environ(), asCommand+"=1")
	return cmd
}

func (l *lab) start(member int, flags ...string) {
	output, err := os.Create(l.file(member, "output"))
	require.NoError(l.t, err)
	defer output.Close()
	cmd := l.command(append(flags, "serve", l.file(member, "node.toml"))...)
	cmd.Stderr = output
	require.NoError(l.t, cmd.Start())
	l.processes[member] = cmd
	l.t.Cleanup(func() {
		l.kill(member)
		if l.t.Failed() {
			l.t.Logf("member %d:\n%s", member, l.output(member))
		}
	})
}

func (l *lab) kill(member int) {
	_ = l.processes[member].Process.Kill() // it may have ended
	_ = l.processes[member].Wait()
}

func (l *lab) output(member int) string {
	text, err := os.ReadFile(l.file(member, "output"))
	require.NoError(l.t, err)
	return string(text)
}

func (l *lab) await(what string, condition func() bool) {
	l.t.Helper()
	require.Eventually(l.t, condition, time.Minute, 20*time.Millisecond, what)
}

type memberStatus struct {
	Primary  int
	Executed message.Seq
	Room     struct{ First message.Seq }
}

// status waits until a member's replica has started, and returns its status.
func (l *lab) status(member int) (s memberStatus) {
	l.await("a status", func() bool {
		resp, err := http.Get("http://" + l.admin[member] + "/status")
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		return resp.StatusCode == http.StatusOK && json.NewDecoder(resp.Body).Decode(&s) == nil
	})
	return s
}

// load has concurrent callers send one transaction of 1 KB each to a member.
func (l *lab) load(member, callers int) {
	l.status(member)
	conn, err := dialGRPC(l.ports[member])
	require.NoError(l.t, err)
	defer conn.Close()
	var wg sync.WaitGroup
	for range callers {
		l.sent++
		tx := fmt.Sprintf("%-1000d", l.sent)
		wg.Go(func() {
			seq, err := callBroadcast(l.ctx, conn, tx)
			for status.Code(err) == codes.Aborted && l.ctx.Err() == nil {
				seq, err = callBroadcast(l.ctx, conn, tx)
			}
			assert.NoError(l.t, err)
			l.mu.Lock()
			defer l.mu.Unlock()
			l.ordered[tx] = seq
		})
	}
	wg.Wait()
}

// newFollower returns a follower that appends to blocks. It knows the genesis, and the epochs unless they are nil.
func (l *lab) newFollower(blocks *[]block, epochs *message.Epochs) *follower {
	members, err := cert.ReadMembers(l.genesis())
	require.NoError(l.t, err)
	if epochs != nil {
		members, err = members.With(epochs)
		require.NoError(l.t, err)
	}
	return &follower{members: members, accept: func(b block) { *blocks = append(*blocks, b) }}
}

// replace replaces a founder by the spare, as "twothirds member replace" does.
func (l *lab) replace(old int) []message.EpochCert {
	c, err := twothirds.Dial(l.genesis(), client.Config{})
	require.NoError(l.t, err)
	defer c.Close()
	spare, err := twothirds.ReadNode(l.file(4, "node.toml"))
	require.NoError(l.t, err)
	settings, err := os.ReadFile(l.file(4, "node.toml"))
	require.NoError(l.t, err)
	settings = bytes.Replace(settings, []byte(`listen = ""`), fmt.Appendf(nil, "listen = %q", l.ports[4]), 1)
	require.NoError(l.t, os.WriteFile(l.file(4, "node.toml"), settings, 0o600))
	l.start(4, "--bootstrap")

	list := append(c.Members().List(), message.Member{ID: 4, Key: spare.Key.Public(), Address: l.ports[4]})
	l.change(c, list)
	list[old].Power, list[4].Power = 0, 1
	l.change(c, list)
	l.change(c, append(list[:old], list[old+1:]...))

	certs, err := c.Epochs(l.ctx)
	require.NoError(l.t, err)
	return certs
}

func (l *lab) change(c *client.Client, to []message.Member) {
	change := &message.Change{From: c.Members().Digest(), To: to}
	rand.Read(change.Step.Plan[:])
	for _, m := range c.Members().List() {
		if m.Power > 0 {
			node, err := twothirds.ReadNode(l.file(int(m.ID), "node.toml"))
			require.NoError(l.t, err)
			require.NoError(l.t, change.Sign(c.Cluster(), m.ID, node.Key))
		}
	}
	var err error
	l.await("members that are ready", func() bool {
		err = c.Reconfigure(l.ctx, change, false)
		return !errors.Is(err, client.ErrNotReady)
	})
	require.NoError(l.t, err)
}
