package pbft_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/leveltest"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// Two members do not confirm the level, and status names them. Once a quorum does, one block begins each level, and
// replicas come to it again from their logs and snapshots (spec F1, F2).
func TestLevelBeginsWithAQuorum(t *testing.T) {
	longtest.Slow(t)
	holds := [4]bool{2: true, 3: true}
	tune := func(cfg *pbft.Config) {
		if holds[cfg.Self] {
			leveltest.Hold(cfg)
		}
	}
	inBubble(t, 4, tune, func(t *testing.T, c *cluster) {
		c.genesis.Level = 0
		c.startAll()
		c.blocks(0, 5)
		later(time.Minute)
		for _, r := range c.reps[:2] {
			require.Equal(t, pbft.Level{Supported: 3, Waits: []message.ReplicaID{2, 3}}, r.Status().Level)
			require.EqualValues(t, 5, r.Status().Executed, "statements are not ordered")
		}

		holds[2] = false
		c.restart(2)
		later(time.Minute)
		risen := c.reps[0].Status()
		require.EqualValues(t, 3, risen.Level.Current)
		require.LessOrEqual(t, risen.Executed, message.Seq(5+3*3), "each of three members may have its own request for a level ordered")
		later(time.Minute)
		require.Equal(t, risen.Executed, c.reps[0].Status().Executed)
		c.blocks(0, 40)
		c.restart(2)
		c.blocks(2, 70)
		c.rest()
		for _, r := range c.reps {
			require.Equal(t, pbft.Level{Current: 3, Supported: 3}, r.Status().Level)
			require.EqualValues(t, 64, r.Status().Stable.Seq)
		}
	})
}

// Without any setting, a cluster rises from each level to the newest although its first primary never starts (spec F2,
// F3).
func TestLevelBeginsWithoutTheOthers(t *testing.T) {
	for level := range message.NewestLevel() {
		inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
			c.genesis.Level = level
			for i := 1; i < 4; i++ {
				c.start(i, true)
			}

			later(time.Minute)

			require.Equal(t, pbft.Level{Current: 3, Supported: 3}, c.reps[1].Status().Level, "from level %d", level)
		})
	}
}

// Strangers fill the session table. The established client and the members are served throughout, and a newcomer is
// once the strangers have been idle for a period or two (spec X10, X11).
func TestFloodEvictsNoSessionInUse(t *testing.T) {
	longtest.Slow(t)
	inBubble(t, 4, keepPrimary, func(t *testing.T, c *cluster) {
		c.genesis.Level, c.genesis.Sessions = 1, 4
		c.startAll()
		established := newRemote(t, c)
		id := established.open(0)
		stranger := func() message.ReplyCode {
			return newRemote(t, c).ask(0, message.Request{Type: message.RequestOpen, Number: 1}).Code
		}
		codes := map[message.ReplyCode]int{}
		for n := uint64(1); n <= 12; n++ {
			for range 5 {
				codes[stranger()]++
			}
			c.submit(int(n%4), "of a member")
			later(20 * time.Second)
			require.Equal(t, message.ReplyOK, established.ask(0, message.Request{Session: id, Number: n, Awaited: n}).Code)
		}
		require.Len(t, codes, 2)
		require.Greater(t, codes[message.ReplyOK], 3*3, "idle sessions make room")
		require.Greater(t, codes[message.ReplyFull], 30)

		later(2 * time.Minute)
		executed := c.reps[0].Status().Executed
		later(5 * time.Minute)
		require.Equal(t, executed, c.reps[0].Status().Executed, "an idle cluster orders no ticks")
		require.Equal(t, message.ReplyOK, stranger())
		require.Zero(t, c.reps[0].Status().View)
	})
}

// misreporting has the right state, and returns a wrong result for one operation.
type misreporting struct{ *counter }

func (m misreporting) Execute(b *pbft.Block) [][]byte {
	results := m.counter.Execute(b)
	if b.Seq == 2 {
		results[0] = []byte("wrong")
	}
	return results
}

// A replica whose results differ stops at the next checkpoint although its state is equal (spec C9).
func TestWrongResultStopsItsReplica(t *testing.T) {
	tune := func(cfg *pbft.Config) {
		if cfg.Self == 3 {
			cfg.Application = misreporting{&counter{}}
		}
	}
	inBubble(t, 4, tune, func(t *testing.T, c *cluster) {
		c.genesis.Level = 1
		c.startAll()
		c.blocks(0, 16)
		c.rest()
		var diverged *core.DivergedError
		require.ErrorAs(t, c.reps[3].Err(), &diverged)
		require.Equal(t, diverged.Stable.State, diverged.Own.State)
		require.ErrorContains(t, diverged, "result")
		_, err := c.reps[3].Submit(context.Background(), nil)
		require.Error(t, err)
		c.submit(0, "the others go on")
	})
}

// Member 3 tries a new program while its requests reach only the faulty member 1, and goes back. Later the others are
// upgraded, and member 1 forwards the opening that was never ordered (spec X8, X10).
func TestUnorderedOfferIsWithdrawn(t *testing.T) {
	longtest.Slow(t)
	upgrading(t, 4, func(t *testing.T, u *upgrader) {
		u.genesis.Level, u.genesis.Unsigned = 1, false
		var kept []byte
		var faulty transport.Endpoint
		rec := newRecorder()
		rec.hear = func(l sentMessage) bool {
			m, ok := l.msg.(*message.Requests)
			if ok && m.List[0].Awaited == 2 && m.List[0].Type == message.RequestOpen {
				kept, _ = wire.Append(nil, &message.Requests{List: m.List[:1]})
				return false
			}
			return true
		}
		u.tune = func(cfg *pbft.Config) {
			rec.on(3)(cfg)
			connect := cfg.Connect
			if cfg.Self == 1 {
				cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (e transport.Endpoint, err error) {
					faulty, err = connect(h, up)
					return faulty, err
				}
			}
		}
		u.startAll()
		u.submit(0, "one")
		u.to(3, second)
		u.to(3, first)
		later(time.Minute)
		for i := range 3 {
			u.to(i, second)
		}
		later(time.Minute)
		require.NotNil(t, kept)
		require.Equal(t, []message.ReplicaID{3}, u.reps[0].Status().Versions.Waits)
		for _, i := range []int{0, 2, 3} {
			faulty.Send(u.keys[i].Public(), transport.Frame{Data: kept})
		}
		later(10 * time.Second)
		u.submit(0, "two")
		u.rest()
		require.NoError(t, u.reps[3].Err())
	})
}

// Statements are repeated in time although the protocol loop has nothing else to do (spec F2).
func TestLongTimeouts(t *testing.T) {
	patient := func(cfg *pbft.Config) { cfg.TimeoutMin = 30 * time.Second }
	t.Run("the level begins", func(t *testing.T) {
		inBubble(t, 4, patient, func(t *testing.T, c *cluster) {
			c.genesis.Level = 0
			c.startAll()
			later(10 * time.Second)
			require.EqualValues(t, message.BudgetLevel, c.reps[1].Status().Level.Current)
		})
	})
	t.Run("no statement lapses", func(t *testing.T) {
		inBubble(t, 4, patient, func(t *testing.T, c *cluster) {
			c.genesis.Level = 0
			c.tune = func(cfg *pbft.Config) {
				patient(cfg)
				if cfg.Self >= 2 {
					leveltest.Hold(cfg)
				}
			}
			c.startAll()
			later(time.Minute)
			for range 30 {
				later(time.Second)
				require.Equal(t, []message.ReplicaID{2, 3}, c.reps[1].Status().Level.Waits)
			}
		})
	})
}

// A program whose genesis has followed the library to another level opens its log, and goes on in the same cluster. A new
// member must not guess, and is told the level (spec F1).
func TestLevelOfTheLogIsAdopted(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.genesis.Level = message.PlanLevel
		for i := range 3 {
			c.start(i, true)
		}
		c.submit(0, "before")
		founded := c.reps[0].Door().Cluster()
		c.genesis.Level = message.NewestLevel()

		require.NoError(t, c.reps[0].Close())
		err := c.refuses(0, withBootstrap)
		require.ErrorIs(t, err, pbft.ErrBootstrapped, "a program may try Bootstrap first")
		c.start(0, false)
		c.start(3, true)
		c.submit(0, "after")
		c.rest()

		require.Equal(t, founded, c.reps[0].Door().Cluster())
		require.NotEqual(t, founded, c.reps[3].Door().Cluster())
		require.ErrorContains(t, c.reps[3].Status().Peers[0].Wrong, "write Level: 2")
	})
}

// A log that was only initialized has no cluster to adopt. Its founder may have corrected the level.
func TestLevelOfAnUnusedLogIsNamed(t *testing.T) {
	inBubble(t, 1, nil, func(t *testing.T, c *cluster) {
		c.genesis.Level = 0
		cluster, _, err := c.genesis.Cluster()
		require.NoError(t, err)
		require.NoError(t, logstore.Format(c.logs[0], cluster, 0))
		require.NoError(t, c.logs[0].Close())
		c.genesis.Level = message.NewestLevel()

		err = c.refuses(0)

		require.ErrorIs(t, err, pbft.ErrWrongCluster)
		require.ErrorContains(t, err, "write Level: 0")
	})
}
