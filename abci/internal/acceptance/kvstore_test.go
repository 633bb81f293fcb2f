//go:build linux

package acceptance

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/cometbft/cometbft/abci/example/kvstore"
	"github.com/cometbft/cometbft/abci/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// nodeCommand returns the command twothirds-abci for one replica.
func (c *cluster) nodeCommand(id int, app string, flags ...string) *exec.Cmd {
	flags = append(flags, "--config", c.net.Node(id), "--genesis", c.net.Genesis(), "--rpc", c.rpc[id], "--app", app)
	if _, err := os.Stat(c.node(id).LogDir); errors.Is(err, os.ErrNotExist) {
		flags = append(flags, "--bootstrap")
	}
	return exec.Command(program(c.t, "twothirds-abci"), append([]string{"node"}, flags...)...)
}

// fault chooses the victims of one kill -9 cycle.
type fault struct {
	name    string
	victims func(c *cluster, shuffled []int) []int
	again   bool // the victims are killed again while they recover
}

var faults = []fault{
	{name: "the primary", victims: func(c *cluster, shuffled []int) []int { return []int{c.status(shuffled[0]).Primary} }},
	{name: "all replicas", victims: func(_ *cluster, shuffled []int) []int { return shuffled }},
	{name: "one replica", victims: func(_ *cluster, shuffled []int) []int { return shuffled[:1] }},
	{name: "two replicas", victims: func(_ *cluster, shuffled []int) []int { return shuffled[:2] }},
	{name: "three replicas, twice", victims: func(_ *cluster, shuffled []int) []int { return shuffled[:3] }, again: true},
}

// The persistent kvstore loses no committed transaction, and executes none twice, through a state transfer, kill -9
// cycles and a replaced member. It makes no snapshots, so those of the adapter consist of all heights.
func TestKVStoreLosesNothing(t *testing.T) {
	t.Parallel()
	engine := quick(16 << 10)
	engine.Spares = 1
	c := newCluster(t, engine, func(c *cluster, id int) *exec.Cmd {
		return c.nodeCommand(id, "persistent_kvstore", "--snapshot-interval", "1000000000")
	})
	c.start(c.members...)
	l := startLoad(c, *rate)

	l.commitTo(c.members...)
	c.kill(1)
	c.awaitCompaction(func() {}, 0, 2, 3)
	c.start(1)
	l.commitTo(1)
	require.Contains(t, c.last[1].output(), downloaded)

	chosen := cmp.Or(*seed, rand.Uint64())
	t.Logf("%d kill -9 cycles with seed %d", *kills, chosen)
	random, validatorTxs := rand.New(rand.NewPCG(chosen, 0)), 0
	for i := range *kills {
		if i == *kills/2 {
			validatorTxs = c.replace(l, 3, 4)
		}
		c.killCycle(l, faults[i%len(faults)], random)
	}

	state, written := l.verify()
	executed, _ := binary.Varint(state.LastBlockAppHash) // the app hash counts the transactions
	require.EqualValues(t, written+validatorTxs, executed, "executed transactions")
	c.stop(c.members...)
}

// killCycle kills replicas under load, restarts them, and waits until all acknowledge transactions again.
func (c *cluster) killCycle(l *load, f fault, random *rand.Rand) {
	l.awaitWrites(10 + random.IntN(*rate/5+1))
	shuffled, began := slices.Clone(c.members), time.Now()
	random.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
	victims := f.victims(c, shuffled)
	c.kill(victims...)
	if len(victims) == 1 {
		l.commitTo(without(c.members, victims[0])...)
	}
	c.start(victims...)
	if f.again {
		c.awaitEach("has started", victims[:1], func(id int) bool { return c.last[id].said("replica started") })
		c.kill(victims...)
		c.start(victims...)
	}
	l.commitTo(c.members...)
	c.t.Logf("killed %s %v; all acknowledge transactions after %.1f s", f.name, victims, time.Since(began).Seconds())
}

// replace replaces a validator by a spare. The operator adds and removes observers, and the application moves the
// power. It returns the number of transactions that it has sent.
func (c *cluster) replace(l *load, old, spare int) (txs int) {
	powers := map[int]int{0: 1, 1: 1, 2: 1, 3: 1, spare: 0}
	c.reconfigure(func(list []message.Member) []message.Member {
		return append(list, message.Member{ID: message.ReplicaID(spare), Key: c.key(spare)})
	})
	c.start(spare)
	c.members = append(c.members, spare)
	_, height := l.acknowledged()
	c.awaitHeight(height, spare)
	c.awaitPowers(powers)
	require.Contains(c.t, c.last[spare].output(), downloaded)

	for _, change := range []struct{ id, power int }{{spare, 1}, {old, 0}} {
		key := c.key(change.id)
		res, err := c.clients[0].BroadcastTxSync(c.t.Context(), kvstore.MakeValSetChangeTx(types.Ed25519ValidatorUpdate(key[:], 0).PubKey, int64(change.power)))
		require.NoError(c.t, err)
		require.Zero(c.t, res.Code, res.Log)
		powers[change.id] = change.power
		c.awaitPowers(powers)
		txs++
	}

	c.members, c.mayExit[old] = without(c.members, old), true
	c.reconfigure(func(list []message.Member) []message.Member {
		return slices.DeleteFunc(list, func(m message.Member) bool { return int(m.ID) == old })
	})
	delete(powers, old)
	c.awaitPowers(powers)
	c.awaitFailure(old, "has been removed from the cluster")
	l.commitTo(c.members...)
	c.t.Logf("replica %d has replaced replica %d", spare, old)
	return txs
}

// reconfigure has all voters sign a change of members, and submits it as soon as the cluster is ready for it.
func (c *cluster) reconfigure(edit func([]message.Member) []message.Member) {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	operator, err := twothirds.Dial(c.net.EngineGenesis(), client.Config{})
	require.NoError(c.t, err)
	defer operator.Close()
	c.await("the client knows the current members", func() bool {
		_, err := operator.Epochs(ctx)
		return err == nil && uint64(operator.Members().Epoch()) == c.status(0).Epoch
	})
	members := operator.Members()
	change := &message.Change{From: members.Digest(), To: edit(members.List())}
	for i, m := range change.To {
		change.To[i].Address = c.links[m.ID]
	}
	cluster, _, err := c.node(0).Genesis.Cluster()
	require.NoError(c.t, err)
	for _, m := range members.List() {
		if m.Power > 0 {
			require.NoError(c.t, change.Sign(cluster, m.ID, c.node(int(m.ID)).Key))
		}
	}
	c.await("the cluster is ready for a change", func() bool {
		err = operator.Reconfigure(ctx, change, false)
		return !errors.Is(err, client.ErrNotReady)
	})
	require.NoError(c.t, err)
}

// replaying is what a replica logs if its journal is ahead of its application.
const replaying = "replaying heights to the application"

// One replica, and then all of them, die at each point around Commit. Where the height is executed again, they die
// there a second time.
func TestKVStoreCrashesAroundCommit(t *testing.T) {
	t.Parallel()
	for _, what := range []crash{{At: afterFinalize, Times: 2}, {At: beforeCommit, Times: 2}, {At: afterCommit, Times: 1}} {
		t.Run(string(what.At), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, quick(0), embedded{}.command)
			c.start(c.members...)
			l := startLoad(c, 20)
			for _, what.Victims = range [][]int{{1}, c.members} {
				c.crash(l, what)
				for _, id := range what.Victims {
					require.Equal(t, what.At == beforeCommit, c.last[id].said(replaying), "whether replica %d has replayed a height", id)
				}
			}
			state, written := l.verify()
			executed, _ := binary.Varint(state.LastBlockAppHash)
			require.EqualValues(t, written, executed, "executed transactions")
			c.stop(c.members...)
		})
	}
}
