//go:build linux

package acceptance

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cometbft/cometbft/abci/example/kvstore"
	e2eapp "github.com/cometbft/cometbft/test/e2e/app"
	e2e "github.com/cometbft/cometbft/test/e2e/pkg"
	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

const (
	initialHeight    = 1001
	snapshotInterval = 5
)

var initialState = map[string]string{"initial1": "a", "initial2": "b", "initial3": "c"}

// newE2E returns a cluster of CometBFT's e2e application, with an initial height and an initial state.
func newE2E(t *testing.T, engine settings, replica embedded) *cluster {
	replica.E2E.KeyType, replica.E2E.VoteExtensionsUpdateHeight = "ed25519", -1
	c := newCluster(t, engine, replica.command)
	state, err := json.Marshal(initialState)
	require.NoError(t, err)
	c.editGenesis(func(doc *types.GenesisDoc) { doc.InitialHeight, doc.AppState = initialHeight, state })
	return c
}

// e2ePowers returns a validator update as the e2e application's configuration has it.
func (c *cluster) e2ePowers(powers map[int]int) map[string]uint8 {
	update := map[string]uint8{}
	for id, power := range powers {
		key := c.key(id)
		update[base64.StdEncoding.EncodeToString(key[:])] = uint8(power)
	}
	return update
}

// ballast overwrites six large values. They make the application's snapshot longer than its chunks of 1 MB, and soon
// fill the first file of the journal, which can then be removed.
type ballast struct {
	c *cluster
	n int
}

// add commits a value at each of some replicas in turn, so that none of them falls behind the compacted logs.
func (b *ballast) add(ids ...int) {
	b.c.awaitEach("commits a large value", ids, func(id int) bool {
		b.n++
		tx := kvstore.NewTx(fmt.Sprint("ballast", b.n%6), fmt.Sprint(b.n, strings.Repeat("b", 200_000)))
		_, err := b.c.clients[id].BroadcastTxCommit(b.c.t.Context(), tx)
		return err == nil
	})
}

// leaveBehind waits until some replicas have only snapshots that are newer than a stopped replica's application.
func (b *ballast) leaveBehind(ids ...int) {
	b.add(ids...)
	for height := b.c.awaitAnyHeight(ids[0]) + snapshotInterval + 1; b.c.height(ids[0]) < height; {
		b.add(ids...)
	}
	b.c.awaitCompaction(func() { b.add(ids...) }, ids...)
}

// refusal is the error of a replica that needs a snapshot, but whose application is not empty.
var refusal = []string{"cannot restore because the application is at height", "set aside its data", "keep the replica's log"}

// restore starts a replica with an empty application, and waits until it has caught up through the application's own
// snapshot. If the others compact the blocks after that snapshot meanwhile, the replica asks for another deletion.
func (c *cluster) restore(id int) {
	height := c.awaitAnyHeight(0)
	for {
		require.NoError(c.t, os.RemoveAll(appDir(c.net, id)))
		c.start(id)
		c.mayExit[id] = true
		c.awaitEach("catches up", []int{id}, func(id int) bool { return c.last[id].exited() || c.height(id) > height })
		require.True(c.t, c.last[id].said(appliedChunk+" index=1"), "replica %d has not restored a snapshot of two chunks", id)
		if !c.last[id].exited() {
			c.mayExit[id] = false
			return
		}
		c.awaitFailure(id, refusal...)
	}
}

// The e2e application persists only every fifth height, lets the journal be compacted, and makes snapshots. InitChain
// returns the validators, and a later height changes their powers. It also panics if a proposal names a wrong height.
func TestE2EApplication(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	app := &e2eapp.Config{PersistInterval: 5, SnapshotInterval: snapshotInterval, RetainBlocks: 14}
	c := newE2E(t, quick(64<<10), embedded{E2E: app})
	c.editGenesis(func(doc *types.GenesisDoc) { doc.Validators = nil })
	powers := map[int]int{0: 10, 1: 11, 2: 10, 3: 10}
	app.ValidatorUpdates = map[string]map[string]uint8{
		"0": c.e2ePowers(map[int]int{0: 1, 1: 1, 2: 1, 3: 1}), fmt.Sprint(initialHeight + 3): c.e2ePowers(powers),
	}
	c.start(0, 1, 2)
	b := &ballast{c: c}

	t.Log("state transfer to an empty application")
	b.add(0, 1, 2)
	early, err := c.clients[0].BroadcastTxSync(t.Context(), kvstore.NewTx("early", "1"))
	require.NoError(t, err)
	b.add(0, 1, 2)
	b.leaveBehind(0, 1, 2)
	c.restore(3)
	c.await("replica 3 says where its history begins", func() bool {
		_, err := c.clients[3].TxSearch(t.Context(), "app.key='early'", false, nil, nil, "")
		require.Error(t, err)
		return strings.Contains(err.Error(), "the index begins at height")
	})
	c.awaitPowers(powers)

	t.Log("state transfer to a lagging application, whose next heights no journal has")
	c.stop(2)
	stoppedBelow := max(c.height(0), c.height(1), c.height(3)) + 2
	b.leaveBehind(0, 1, 3)
	c.awaitEach("compacts its journal", []int{0, 1, 3}, func(id int) bool {
		b.add(0, 1, 3)
		s, err := c.clients[id].Status(t.Context())
		return err == nil && s.SyncInfo.EarliestBlockHeight > stoppedBelow
	})
	_, err = c.clients[0].Tx(t.Context(), early.Hash, false)
	require.NoError(t, err, "the index outlasts the journal's heights")
	_, err = c.clients[0].Tx(t.Context(), early.Hash, true)
	require.ErrorContains(t, err, "ask without prove")
	for range 2 { // a service manager would try again
		c.start(2)
		c.awaitFailure(2, append(refusal, "its journal has the heights")...)
	}
	c.restore(2)

	t.Log("delayed persistence with compacted journals")
	l := startLoad(c, 20)
	c.crash(l, crash{At: afterCommit, Victims: c.members, Times: 1})
	for _, id := range c.members {
		var from, to int
		_, replay, _ := strings.Cut(c.last[id].output(), replaying)
		_, err := fmt.Sscanf(replay, " from=%d to=%d", &from, &to)
		require.NoError(t, err, "replica %d has not replayed heights", id)
		require.Equal(t, int(app.PersistInterval)-1, to-from+1, "the heights that replica %d has replayed", id)
	}

	l.verify()
	for _, id := range c.members {
		require.Equal(t, initialState, c.read(id, initialState))
	}
	c.stop(c.members...)
}

func (c *cluster) awaitAnyHeight(id int) (height int64) {
	c.awaitEach("has a height", []int{id}, func(id int) bool { height = c.height(id); return height > 0 })
	return height
}

// CometBFT's own end-to-end tests of an application pass. TestApp_Hash allows only five seconds for a height, so this
// test does not run in parallel with the others, and no view times out.
func TestCometBFTTests(t *testing.T) {
	longtest.Only(t)
	c := newE2E(t, settings{timeoutMin: 30 * time.Second}, embedded{E2E: e2eapp.DefaultConfig(""), EmptyInterval: 200 * time.Millisecond})
	dir, tests := t.TempDir(), []string{"TestApp_InitialState", "TestApp_Hash", "TestApp_Tx"}
	binary := filepath.Join(dir, "e2e.test")
	output, err := exec.Command("go", "test", "-c", "-vet=off", stripped, "-o", binary, "github.com/cometbft/cometbft/test/e2e/tests").CombinedOutput()
	require.NoError(t, err, "%s", output)

	c.start(c.members...)
	c.awaitHeight(initialHeight+1, c.members...)
	cmd := exec.Command(binary, "-test.v", "-test.parallel=4", "-test.timeout="+patience.String(), "-test.run=^("+strings.Join(tests, "|")+")$")
	cmd.Env = append(os.Environ(), c.describeTestnet(dir)...)
	output, err = cmd.CombinedOutput()
	require.NoError(t, err, "%s", output)
	for _, test := range tests {
		for _, id := range c.members {
			require.Contains(t, string(output), fmt.Sprintf("--- PASS: %s/replica%d ", test, id))
		}
	}
	c.stop(c.members...)
}

// describeTestnet writes a manifest and an infrastructure file, and returns the environment that names them.
func (c *cluster) describeTestnet(dir string) []string {
	manifest := e2e.Manifest{InitialHeight: initialHeight, InitialState: initialState, Nodes: map[string]*e2e.ManifestNode{}}
	machines := e2e.InfrastructureData{Network: "127.0.0.0/8", Instances: map[string]e2e.InstanceData{}}
	for _, id := range c.members {
		name, address := fmt.Sprint("replica", id), netip.MustParseAddrPort(c.rpc[id])
		manifest.Nodes[name] = &e2e.ManifestNode{}
		machines.Instances[name] = e2e.InstanceData{IPAddress: net.IP(address.Addr().AsSlice()), Port: uint32(address.Port())}
	}
	manifestFile, machinesFile := filepath.Join(dir, "manifest.toml"), filepath.Join(dir, "infrastructure.json")
	require.NoError(c.t, manifest.Save(manifestFile))
	text, err := json.Marshal(machines)
	require.NoError(c.t, err)
	require.NoError(c.t, os.WriteFile(machinesFile, text, 0o600))
	// Only with this type do the tests take their addresses from the file.
	return []string{"E2E_MANIFEST=" + manifestFile, "E2E_NODE=", "INFRASTRUCTURE_TYPE=digital-ocean", "INFRASTRUCTURE_FILE=" + machinesFile}
}
