//go:build linux

package acceptance

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cometbft/cometbft/abci/example/kvstore"
	"github.com/cometbft/cometbft/abci/types"
	cmtjson "github.com/cometbft/cometbft/libs/json"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/abci/internal/testnet"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/chaos"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/lab/verdict"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// spare is the replica that replaces a validator.
const spare = founders

// The persistent kvstore loses no committed transaction, and executes none twice, through a state transfer, kill -9
// cycles and a replaced member. It makes no snapshots, so those of the adapter consist of all heights.
func TestKVStoreLosesNothing(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	pattern := strings.Replace(freeAddresses(t, 1)[0], ":", "{id}:", 1) // 127.0.0.10, 127.0.0.11 and so on
	var addresses []string
	for id := range spare + 1 {
		addresses = append(addresses, strings.Replace(pattern, "{id}", fmt.Sprint(id), 1))
	}
	c := &chaotic{cluster: watchCluster(t, addresses)}
	_, err := chaos.Run(t.Context(), chaos.Config{
		Cluster: harness.Config{
			Program: program(t, "twothirds-abci"), Spares: 1, Prepare: c.prepare,
			// If "node" came first, chaos would expect the subcommand "log verify".
			Args: []string{"--config={config}", "node", "--genesis={dir}/genesis.json", "--rpc", pattern, "--app=persistent_kvstore", "--snapshot-interval=1000000000"},
			Testnet: func(n *setup.Testnet) {
				n.Interval, n.Keep, n.TimeoutMin, n.OpBytes = 8, 16<<10, 300*time.Millisecond, 255<<10
				for id := range n.Listen {
					c.links, c.admin = append(c.links, string(n.Listen[id])), append(c.admin, string(n.Admin[id]))
				}
			},
			Exited: func(_ int, why error) { c.exit.Store(&why) },
		},
		Faults: []chaos.Kind{chaos.Crash, chaos.Members}, Rounds: *kills + 1, Seed: cmp.Or(*seed, rand.Uint64()),
		Load: c.open, Rate: *rate, Patience: patience, Out: t.Output(),
	})
	require.NoError(t, err)
	require.Contains(t, c.members, spare)
}

// chaotic is a cluster whose processes belong to package chaos.
type chaotic struct {
	*cluster

	processes *harness.Cluster
	exit      atomic.Pointer[error] // of the last replica that stopped by itself
}

// prepare gives each replica a genesis.json.
func (c *chaotic) prepare(dir string) error {
	c.net = testnet.Net(dir)
	text, err := cmtjson.Marshal(testnet.Genesis(c.node(0).Genesis))
	for id := range c.rpc {
		err = errors.Join(err, os.WriteFile(filepath.Join(c.net.Dir(id), "genesis.json"), text, 0o600))
	}
	return err
}

// open is a chaos.OpenLoad. It begins with a primary that stays down until it needs a state transfer.
func (c *chaotic) open(ctx context.Context, processes *harness.Cluster, _ *verdict.Judge) (chaos.Load, error) {
	c.ctx, c.processes = ctx, processes
	c.t.Cleanup(func() { // a failed assertion keeps chaos.Run from closing the cluster
		_ = processes.Close(true)
		if c.t.Failed() {
			c.t.Log("the replicas' data and output are in", c.net)
		}
	})
	l, validatorTxs := startLoad(c.cluster, *rate), 0
	defer l.stop() // the workers of chaos take over
	l.commitTo(c.members...)
	primary := c.status(0).Primary
	others := without(c.members, primary)
	require.NoError(c.t, processes.Kill(primary))
	l.commitTo(others...)
	c.awaitCompaction(func() {}, others...)
	require.NoError(c.t, processes.Start(primary))
	l.commitTo(primary)
	c.requireDownload(primary)
	return chaos.Load{
		Do: func(context.Context, int) error {
			if !l.writeNext() {
				return chaos.ErrFailed
			}
			return nil
		},
		Recovered: func(_ context.Context, members []int) error {
			l.commitTo(members...)
			c.awaitEach("answers", members, func(id int) bool { return c.status(id).Decided > 0 })
			return nil
		},
		Replace: func(_ context.Context, old int) (int, error) {
			validatorTxs = c.replace(l, old)
			return spare, nil
		},
		Check: func(context.Context, []int) error {
			state, written := l.verify()
			executed, _ := binary.Varint(state.LastBlockAppHash) // the app hash counts the transactions
			require.EqualValues(c.t, written+validatorTxs, executed, "executed transactions")
			return nil
		},
	}, nil
}

func (c *chaotic) requireDownload(id int) {
	output, err := c.processes.Output(id)
	require.NoError(c.t, err)
	require.Contains(c.t, string(output), downloaded)
}

// replace replaces a validator by a spare. The operator adds and removes observers, and the application moves the
// power. It returns the number of transactions that it has sent.
func (c *chaotic) replace(l *load, old int) (txs int) {
	powers := map[int]int{0: 1, 1: 1, 2: 1, 3: 1, spare: 0}
	c.reconfigure(func(list []message.Member) []message.Member {
		return append(list, message.Member{ID: message.ReplicaID(spare), Key: c.key(spare)})
	})
	require.NoError(c.t, c.processes.Start(spare, "--bootstrap"))
	c.members = append(c.members, spare)
	_, height := l.acknowledged()
	c.awaitHeight(height, spare)
	c.awaitPowers(powers)
	c.requireDownload(spare)

	for _, change := range []struct{ id, power int }{{spare, 1}, {old, 0}} {
		key := c.key(change.id)
		res, err := c.clients[without(c.members, old)[0]].BroadcastTxSync(c.t.Context(), kvstore.MakeValSetChangeTx(types.Ed25519ValidatorUpdate(key[:], 0).PubKey, int64(change.power)))
		require.NoError(c.t, err)
		require.Zero(c.t, res.Code, res.Log)
		powers[change.id] = change.power
		c.awaitPowers(powers)
		txs++
	}

	c.members = without(c.members, old)
	c.reconfigure(func(list []message.Member) []message.Member {
		return slices.DeleteFunc(list, func(m message.Member) bool { return int(m.ID) == old })
	})
	delete(powers, old)
	c.awaitPowers(powers)
	c.await("the old member exits", func() bool { return c.exit.Load() != nil })
	require.Regexp(c.t, `(?s)exit status 1\n.*has been removed from the cluster`, *c.exit.Load())
	l.commitTo(c.members...)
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
