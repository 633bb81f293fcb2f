//go:build linux

package acceptance

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	cmtjson "github.com/cometbft/cometbft/libs/json"
	rpchttp "github.com/cometbft/cometbft/rpc/client/http"
	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
	"github.com/twothirds-bft/twothirds/abci/internal/testnet"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const (
	founders  = 4
	patience  = 3 * time.Minute // a condition that takes longer to come true is a failure
	pollEvery = 50 * time.Millisecond
)

// cluster is replica processes on loopback. Only the test's goroutine may call its methods.
type cluster struct {
	t       *testing.T
	ctx     context.Context // its end fails any wait
	net     testnet.Net
	command func(c *cluster, id int) *exec.Cmd

	members           []int // those that should run
	links, admin, rpc []string
	web               *http.Client
	clients           []*rpchttp.HTTP
	last              map[int]*process // the last start of each replica
	mayExit           map[int]bool     // any other exit fails the test
}

// settings are those of a cluster's files.
type settings struct {
	twothirds.Testnet

	timeoutMin time.Duration
}

// watchCluster returns a cluster that has only clients, for these RPC addresses.
func watchCluster(t *testing.T, addresses []string) *cluster {
	c := &cluster{
		t: t, ctx: t.Context(), rpc: addresses, members: []int{0, 1, 2, 3}, last: map[int]*process{}, mayExit: map[int]bool{},
		// A request fails if the server closes its connection as idle at the same moment, so the client closes it
		// first.
		web: &http.Client{Timeout: patience, Transport: &http.Transport{MaxIdleConnsPerHost: 2 * writers, IdleConnTimeout: rpc.IdleTimeout / 10}},
	}
	t.Cleanup(c.web.CloseIdleConnections)
	for _, address := range c.rpc {
		client, err := rpchttp.NewWithClient("http://"+address, "/websocket", c.web)
		require.NoError(t, err)
		c.clients = append(c.clients, client)
	}
	return c
}

// newCluster writes the files of four replicas and of engine.Spares further ones. It starts none.
func newCluster(t *testing.T, engine settings, command func(*cluster, int) *exec.Cmd) *cluster {
	n := founders + engine.Spares
	c := watchCluster(t, freeAddresses(t, n))
	c.command, c.links, c.admin = command, freeAddresses(t, n), freeAddresses(t, n)
	engine.Addresses, engine.Admin = c.links, c.admin
	var err error
	c.net, err = testnet.Write(filepath.Join(t.TempDir(), "net"), engine.Testnet)
	require.NoError(t, err)
	for id := range n {
		text, err := os.ReadFile(c.net.Node(id))
		require.NoError(t, err)
		before, after, found := strings.Cut(string(text), `timeout_min = "0s"`)
		require.True(t, found)
		require.NoError(t, os.WriteFile(c.net.Node(id), fmt.Appendf(nil, "%stimeout_min = %q%s", before, engine.timeoutMin, after), 0o600))
	}
	t.Cleanup(func() {
		for id := 0; id < n && t.Failed(); id++ {
			if p := c.last[id]; p != nil {
				t.Logf("replica %d:\n%s", id, p.tail(40))
			}
		}
	})
	return c
}

// quick returns settings with which crashes cost little time. With keep above 0, logs are compacted every few seconds.
func quick(keep int64) settings {
	return settings{twothirds.Testnet{Interval: 8, KeepBytes: keep}, 300 * time.Millisecond}
}

func freeAddresses(t *testing.T, n int) (addresses []string) {
	ports, err := loopback.Listen(n)
	require.NoError(t, err)
	defer ports.Close()
	for _, l := range ports {
		addresses = append(addresses, l.Addr().String())
	}
	return addresses
}

func (c *cluster) editGenesis(edit func(*types.GenesisDoc)) {
	doc, err := types.GenesisDocFromFile(c.net.Genesis())
	require.NoError(c.t, err)
	edit(doc)
	text, err := cmtjson.Marshal(doc)
	require.NoError(c.t, err)
	require.NoError(c.t, os.WriteFile(c.net.Genesis(), text, 0o600))
}

func (c *cluster) node(id int) *twothirds.Node {
	node, err := twothirds.ReadNode(c.net.Node(id))
	require.NoError(c.t, err)
	return node
}

func (c *cluster) key(id int) message.PublicKey { return c.node(id).Key.Public() }

func without(ids []int, id int) []int {
	return slices.DeleteFunc(slices.Clone(ids), func(other int) bool { return other == id })
}

// start starts replicas, and does not wait for them.
func (c *cluster) start(ids ...int) {
	for _, id := range ids {
		c.last[id], c.mayExit[id] = startProcess(c.t, c.command(c, id), filepath.Join(c.net.Dir(id), "output")), false
	}
}

// stop stops replicas gracefully.
func (c *cluster) stop(ids ...int) {
	c.signal(syscall.SIGTERM, ids)
	for _, id := range ids {
		require.Zero(c.t, c.awaitExit(id).State().ExitCode(), "the exit code of replica %d", id)
	}
}

func (c *cluster) signal(s syscall.Signal, ids []int) {
	for _, id := range ids {
		c.mayExit[id] = true
		require.NoError(c.t, c.last[id].Signal(s))
	}
}

func (c *cluster) awaitExit(id int) *process {
	c.t.Helper()
	c.mayExit[id] = true
	c.await(fmt.Sprintf("replica %d exits", id), c.last[id].exited)
	return c.last[id]
}

// awaitFailure waits until a replica exits with an error that contains all of some texts.
func (c *cluster) awaitFailure(id int, texts ...string) {
	c.t.Helper()
	p := c.awaitExit(id)
	require.Equal(c.t, 1, p.State().ExitCode(), "the exit code of replica %d", id)
	for _, text := range texts {
		require.Contains(c.t, p.tail(3), text)
	}
}

// await polls a condition until it holds.
func (c *cluster) await(what string, holds func() bool) {
	c.t.Helper()
	for end := time.Now().Add(patience); !holds(); time.Sleep(pollEvery) {
		require.NoError(c.t, context.Cause(c.ctx), "before %s", what)
		for id, p := range c.last {
			if p.exited() && !c.mayExit[id] {
				c.t.Fatalf("replica %d ended with %v before %s", id, p.State(), what)
			}
		}
		if time.Now().After(end) {
			for _, id := range c.members {
				c.t.Logf("replica %d: height %d, %+v", id, c.height(id), c.status(id))
			}
			c.t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func (c *cluster) awaitEach(what string, ids []int, holds func(id int) bool) {
	c.t.Helper()
	for _, id := range ids {
		c.await(fmt.Sprintf("replica %d %s", id, what), func() bool { return holds(id) })
	}
}

// status has the keys of the engine's status page that the tests need.
type status struct {
	Epoch, View, Decided, Executed uint64
	Primary                        int
	Members                        []struct{ Replica, Power int }
	Room                           struct {
		First         uint64
		Floor, Differ string
	}
	Waiting, Learner string
	Evidence         []string
}

// status returns the zero value if the replica does not answer. No replica is Byzantine or loses synced data, so the
// test fails if the page says otherwise.
func (c *cluster) status(id int) (s status) {
	res, err := c.web.Get("http://" + c.admin[id] + "/status")
	if err != nil {
		return status{}
	}
	defer res.Body.Close()
	if json.NewDecoder(res.Body).Decode(&s) != nil {
		return status{}
	}
	require.Empty(c.t, s.Evidence, "replica %d has evidence of equivocation", id)
	require.Empty(c.t, s.Learner, "replica %d has given up its vote", id)
	require.Empty(c.t, s.Room.Differ, "replica %d has seen snapshots that differ", id)
	return s
}

// height returns the height of a replica's application, or 0 if the replica does not answer soon.
func (c *cluster) height(id int) int64 {
	ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Second)
	defer cancel()
	info, err := c.clients[id].ABCIInfo(ctx)
	if err != nil {
		return 0
	}
	return info.Response.LastBlockHeight
}

func (c *cluster) awaitHeight(height int64, ids ...int) {
	c.t.Helper()
	c.awaitEach(fmt.Sprintf("reaches height %d", height), ids, func(id int) bool { return c.height(id) >= height })
}

// awaitPowers waits until the engine's members have these powers, by their ids, on every replica.
func (c *cluster) awaitPowers(want map[int]int) {
	c.t.Helper()
	c.awaitEach(fmt.Sprintf("has members with the powers %v", want), c.members, func(id int) bool {
		got := map[int]int{}
		for _, m := range c.status(id).Members {
			got[m.Replica] = m.Power
		}
		return maps.Equal(want, got)
	})
}

// awaitCompaction waits until some replicas have compacted all blocks that exist now, and a few more. It calls grow
// while they have not.
func (c *cluster) awaitCompaction(grow func(), ids ...int) {
	c.t.Helper()
	var beyond uint64
	c.awaitEach("answers", ids, func(id int) bool {
		decided := c.status(id).Decided
		beyond = max(beyond, decided+16)
		return decided > 0
	})
	c.awaitEach("compacts its log", ids, func(id int) bool {
		compacted := c.status(id).Room.First > beyond
		if !compacted {
			grow()
		}
		return compacted
	})
}

// downloaded is what a replica logs at the end of a state transfer.
const downloaded = "snapshot downloaded"

// crash has replicas kill themselves, and restarts them until they have passed the point.
func (c *cluster) crash(l *load, what crash) {
	c.t.Helper()
	l.commitTo(c.members...) // so that a mempool which takes the transaction also proposes it
	for _, id := range what.Victims {
		c.mayExit[id] = true
	}
	l.submit(c.members[len(c.members)-1], what.key(), what.value())
	restarts := map[int]int64{}
	c.await("the victims have died "+string(what.At), func() bool {
		for _, id := range what.Victims {
			if p := c.last[id]; p.exited() && c.mayExit[id] {
				require.True(c.t, p.killed(), "replica %d ended with %v", id, p.State())
				c.start(id)
				restarts[id]++
				c.mayExit[id] = restarts[id] < what.Times
			}
		}
		return !slices.ContainsFunc(what.Victims, func(id int) bool { return c.mayExit[id] })
	})
	l.acknowledge(what.key(), what.value(), 0) // a replica has executed it, so it was decided
	l.commitTo(c.members...)
}
