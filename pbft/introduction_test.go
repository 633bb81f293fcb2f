package pbft_test

import (
	"crypto/rand"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/tcp"
)

// listClients makes the replicas that start from now on refuse the keys of all replicas that they do not know as
// members.
func (c *cluster) listClients() {
	keys := slices.Clone(c.keys)
	admit := func(p transport.Peer) bool {
		return !slices.ContainsFunc(keys, func(k *crypto.PrivateKey) bool { return k.Public() == p })
	}
	c.tune = func(cfg *pbft.Config) {
		cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			return c.net.Join(cfg.Key.Public(), transport.Config{Members: c.members, Handler: h, OnUp: up, Admit: admit})
		}
	}
}

// missChanges replaces replicas 1 and 2 by 4 and 5, and then stops all replicas. Replica 3 misses all three changes,
// and replica 2 the one that removes it. It works in real time too.
func (c *cluster) missChanges() {
	c.genesis.Level, c.genesis.Interval = message.ChangeLevel, 4
	c.startAll()
	for i := range 4 {
		c.load(i, 1)
	}
	key, err := crypto.Generate(rand.Reader)
	require.NoError(c.t, err)
	operator, err := client.New(client.Config{Genesis: c.genesis, Key: key, Logger: slog.New(slog.DiscardHandler),
		Connect: func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
			return c.net.JoinClient(key.Public(), transport.Config{Members: c.members, Handler: h, OnUp: up})
		}})
	require.NoError(c.t, err)
	defer operator.Close()
	change := func(powers string, followers ...int) {
		next := c.reps[0].Members().Epoch() + 1
		require.NoError(c.t, operator.Reconfigure(c.t.Context(), c.signedChange(0, powers), true))
		for _, i := range followers {
			c.await("the next epoch", func() bool { return c.reps[i].Members().Epoch() == next })
		}
	}
	require.NoError(c.t, c.reps[3].Close())
	change("111100", 0)
	c.join(4, 0)
	c.join(5, 0)
	c.agree(0, 4, 5)
	change("100111", 0, 2)
	require.NoError(c.t, c.reps[2].Close())
	change("1--111", 0, 4, 5)
	for _, r := range c.reps {
		_ = r.Close() // replica 1 may report its removal
	}
}

// requireReturn restarts the replicas of missChanges, without the only member that replica 3 knows.
func (c *cluster) requireReturn() {
	for _, i := range []int{4, 5, 3} {
		c.start(i, false)
	}
	c.await("replica 3 in the newest epoch", func() bool { return c.reps[3].Members().Epoch() == 3 })
	c.load(3, 5)
	c.start(2, false)
	require.ErrorIs(c.t, c.stopped(2), pbft.ErrRemoved)
}

// With lists of clients, a voter that has missed changes gets the certificates from the members that it refuses, and a
// removed replica from those that refuse it (spec G11).
func TestIntroductions(t *testing.T) {
	inBubble(t, 4, nil, func(_ *testing.T, c *cluster) {
		c.missChanges()
		c.listClients()
		c.requireReturn()
	})
}

func TestIntroductionsOverTCP(t *testing.T) {
	longtest.Slow(t)
	c := newCluster(t, 4, nil)
	c.missChanges()
	ports, err := loopback.Listen(len(c.keys))
	require.NoError(t, err)
	defer ports.Close()
	all := map[transport.Peer]string{}
	for i, key := range c.keys {
		all[key.Public()] = ports[i].Addr().String()
	}
	ports[:2].Close()
	c.tune = func(cfg *pbft.Config) {
		known := maps.Clone(all)
		if cfg.Self == 3 {
			delete(known, c.keys[4].Public())
			delete(known, c.keys[5].Public())
		}
		cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			return tcp.New(tcp.Config{Key: c.keys[cfg.Self].TLSKey(), Listener: ports[cfg.Self], Config: transport.Config{
				Members: known, Handler: h, OnUp: up, Admit: func(transport.Peer) bool { return false },
			}})
		}
	}

	c.requireReturn()
}

// A stranger learns only the number of the epoch, and a former member only the certificates up to its removal. Anything
// but a valid EPOCH message ends the introduction (spec G11).
func TestIntroductionGivesStrangersNothing(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.missChanges()
		stranger := c.spare()
		c.listClients()
		c.start(0, false)
		certs := c.reps[0].Epochs()
		forged := certs[2]
		forged.Stable.Epoch = 3
		greeting := &message.EpochStatus{Epoch: 3}
		for name, x := range map[string]struct {
			key  int
			says message.Message
			want *message.EpochStatus // after the greeting
		}{
			"stranger":           {stranger, &message.EpochStatus{}, nil},
			"former member":      {1, &message.EpochStatus{Epoch: 2}, &message.EpochStatus{Epoch: 3, Cert: &certs[2]}},
			"after the removal":  {1, &message.EpochStatus{Epoch: 3}, nil},
			"claim to be ahead":  {stranger, &message.EpochStatus{Epoch: 4}, greeting},
			"forged certificate": {stranger, &message.EpochStatus{Epoch: 4, Cert: &forged}, nil},
			"another kind":       {1, &message.FetchEpoch{}, nil},
		} {
			e, err := c.net.Join(c.keys[x.key].Public(), transport.Config{
				Members: map[transport.Peer]string{c.keys[0].Public(): ""}, Handler: func(transport.Peer, []byte) { t.Error("a frame has arrived") },
				Admit: func(transport.Peer) bool { return false },
			})
			require.NoError(t, err)
			var heard [][]byte
			e.SetIntroducer(func(_ transport.Peer, received []byte) []byte {
				if heard = append(heard, received); len(heard) > 1 {
					return nil
				}
				return encoded(t, x.says)
			})
			synctest.Wait()
			require.NoError(t, e.Close())

			want := [][]byte{encoded(t, greeting)}
			if x.want != nil {
				want = append(want, encoded(t, x.want))
			}
			require.Equal(t, want, heard, name)
		}
		require.Len(t, c.reps[0].Epochs(), 3)
	})
}

func encoded(t *testing.T, m message.Message) []byte {
	frame, err := wire.Append(nil, m)
	require.NoError(t, err)
	return frame
}
