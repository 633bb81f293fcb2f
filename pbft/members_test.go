package pbft_test

import (
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/leveltest"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	memlog "github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
)

// spare adds the key and the empty log of a replica that is no member yet.
func (c *cluster) spare() int {
	k, err := crypto.Generate(rand.Reader)
	require.NoError(c.t, err)
	c.keys, c.logs, c.apps, c.reps = append(c.keys, k), append(c.logs, memlog.New()), append(c.apps, nil), append(c.reps, nil)
	return len(c.keys) - 1
}

// join starts a member that was added later, with the certificates of replica via.
func (c *cluster) join(i, via int) {
	cfg := c.config(i, true)
	cfg.Epochs = c.reps[via].Epochs()
	r, err := pbft.Start(cfg)
	require.NoError(c.t, err)
	c.reps[i] = r
	c.t.Cleanup(func() { _ = r.Close() })
}

// signedChange returns the change from the members that replica via knows. powers has a digit for each replica's power,
// or a dash for one that is no member.
func (c *cluster) signedChange(via int, powers string) *message.Change {
	current := c.reps[via].Members()
	change := &message.Change{From: current.Digest()}
	for i, p := range powers {
		if i == len(c.keys) {
			c.spare()
		}
		if p != '-' {
			change.To = append(change.To, message.Member{ID: message.ReplicaID(i), Key: c.keys[i].Public(), Power: uint64(p - '0')})
		}
	}
	for _, m := range current.List() {
		if m.Power > 0 {
			require.NoError(c.t, change.Sign(c.reps[via].Door().Cluster(), m.ID, c.keys[m.ID]))
		}
	}
	return change
}

// sendChange sends a change once to all members, as a new client.
func (c *cluster) sendChange(via int, change *message.Change) {
	key, err := crypto.Generate(rand.Reader)
	require.NoError(c.t, err)
	door, members := c.reps[via].Door(), map[transport.Peer]string{}
	for _, m := range door.Members().List() {
		members[m.Key] = ""
	}
	r := change.Request(key.Public(), door.Members().Epoch())
	require.NoError(c.t, door.SignRequest(key, &r))
	frame, err := wire.Append(nil, &message.Requests{List: []message.Request{r}})
	require.NoError(c.t, err)
	link, err := c.net.Join(key.Public(), transport.Config{Members: members, Handler: func(transport.Peer, []byte) {}})
	require.NoError(c.t, err)
	synctest.Wait() // for the links
	for member := range members {
		link.Send(member, transport.Frame{Data: frame})
	}
	synctest.Wait()
	require.NoError(c.t, link.Close())
}

// change changes the members, and waits until replica via is in the next epoch.
func (c *cluster) change(via int, powers string) {
	c.t.Helper()
	next := c.reps[via].Members().Epoch() + 1
	c.sendChange(via, c.signedChange(via, powers))
	c.await(fmt.Sprintf("epoch %d", next), func() bool { return c.reps[via].Members().Epoch() == next })
}

// agree waits until some replicas have the same state.
func (c *cluster) agree(ids ...int) {
	c.t.Helper()
	c.await("one state", func() bool {
		_, want := c.apps[ids[0]].state()
		return !slices.ContainsFunc(ids, func(i int) bool { _, got := c.apps[i].state(); return got != want })
	})
}

// changeable runs f on four running replicas of a cluster whose members can change, with and without signed requests.
func changeable(t *testing.T, tune func(*pbft.Config), f func(t *testing.T, c *cluster)) {
	for _, unsigned := range []bool{false, true} {
		t.Run(fmt.Sprintf("unsigned %v", unsigned), func(t *testing.T) {
			inBubble(t, 4, tune, func(t *testing.T, c *cluster) {
				c.genesis.Level, c.genesis.Unsigned = message.ChangeLevel, unsigned
				c.startAll()
				f(t, c)
			})
		})
	}
}

// All founders are replaced under load, without a view change or a lost operation. The removed replicas stop and never
// start again, and the new ones restart without any certificate in their configuration (spec G2, G7, G11).
func TestAllFoundersAreReplaced(t *testing.T) {
	longtest.Slow(t)
	changeable(t, nil, func(t *testing.T, c *cluster) {
		c.load(1, 50)
		c.change(1, "11110000")
		for i := 4; i < 8; i++ {
			c.join(i, 1)
		}
		c.rest()
		c.agree(0, 4, 5, 6, 7)
		var busy sync.WaitGroup
		busy.Go(func() {
			for c.reps[2].Members().Epoch() < 2 {
				c.load(2, 5)
				time.Sleep(time.Millisecond)
			}
		})
		c.change(1, "00001111")
		busy.Wait()
		c.rest() // the next change is sent only once, and a replica that lags ignores it
		c.change(5, "----1111")
		for _, r := range c.reps[:4] {
			<-r.Done()
			require.ErrorIs(t, r.Err(), pbft.ErrRemoved)
		}
		require.Error(t, c.reps[0].Close())
		err := c.refuses(0)
		require.ErrorIs(t, err, pbft.ErrRemoved)
		for _, r := range c.reps[4:] {
			require.Zero(t, r.Status().Stats.Views)
		}

		for i := 4; i < 8; i++ {
			c.restart(i)
		}
		c.load(6, 50)
		c.agree(4, 5, 6, 7)
		require.Len(t, c.reps[7].Epochs(), 3)
	})
}

// An idle cluster fills its epoch, even if the change is its first request, and takes the next change at once (spec
// G5). No change takes a timeout.
func TestIdleClusterChanges(t *testing.T) {
	changeable(t, nil, func(t *testing.T, c *cluster) {
		began := time.Now()
		c.change(0, "2111")
		c.change(0, "1111")
		require.Less(t, time.Since(began), 100*time.Millisecond)
		require.Equal(t, message.Seq(64), c.reps[0].Epochs()[1].Stable.Seq)
	})
}

// A replica that was down for three epochs learns them from its peers, catches up and votes again (spec G9, G11).
func TestReplicaSleepsThroughEpochs(t *testing.T) {
	changeable(t, nil, func(t *testing.T, c *cluster) {
		c.load(0, 20)
		require.NoError(t, c.reps[3].Close())
		c.change(0, "11110")
		c.join(4, 0)
		c.rest()
		c.change(0, "01111")
		c.rest()
		c.change(1, "-1111")
		c.start(3, false)
		c.agree(1, 2, 3, 4)
		require.NoError(t, c.reps[2].Close())
		c.load(3, 20)
	})
}

// A change has no effect at level 0. A quorum leaves that level, so it can replace a founder that never came (spec G3).
func TestChangeWaitsForTheLevel(t *testing.T) {
	inBubble(t, 4, leveltest.Hold, func(t *testing.T, c *cluster) {
		c.genesis.Level = 0
		for i := range 3 {
			c.start(i, true)
		}
		c.sendChange(0, c.signedChange(0, "11110"))
		c.blocks(0, 50)
		require.Empty(t, c.reps[0].Epochs())

		c.tune = nil
		for i := range 3 {
			c.restart(i)
		}
		c.await("level 1", func() bool { return c.reps[0].Status().Level.Current >= message.ChangeLevel })
		c.sendChange(0, c.signedChange(0, "11110"))

		c.await("the next epoch", func() bool { return len(c.reps[0].Epochs()) == 1 })
	})
}
