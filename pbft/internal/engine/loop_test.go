package engine

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/internal/peers"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/verify"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// quartet is the engine of member 0 of four. None of its goroutines runs, and the test plays the other members.
type quartet struct {
	*Engine
	post

	ring *cryptotest.Ring
	cut  atomic.Bool // no link is up
}

// newQuartet returns the primary of view 0. tune, unless it is nil, changes its configuration.
func newQuartet(t *testing.T, tune func(*Config)) *quartet {
	r, from := newRig(t)
	return r.quartet(t, from, tune)
}

// quartet is like newQuartet, with the executor and the log of a rig.
func (r *rig) quartet(t *testing.T, from core.Restored, tune func(*Config)) *quartet {
	q := &quartet{ring: cryptotest.NewRing(4)}
	cfg, door := r.cfg, q.door(t, r.Door, 0)
	cfg.Key, cfg.Door, cfg.Peers = q.ring.Signer(0), door, peers.New(r.Life, peers.Config{}, door.Members())
	cfg.Core = core.Config{Members: door.Members(), Root: message.Root(door.Cluster()), Interval: parttest.Interval, Window: 1}
	cfg.Peers.Connect(q)
	if tune != nil {
		tune(&cfg)
	}
	from.Newcomer = false
	require.NoError(t, from.Sessions.Follow(door.Members(), nil))
	var err error
	q.Engine, err = New(r.Life, cfg, from)
	require.NoError(t, err)
	return q
}

// door returns a validator like another one, for the four members in an epoch.
func (q *quartet) door(t *testing.T, like *message.Door, epoch message.Epoch) *message.Door {
	var list []message.Member
	for i := range 4 {
		list = append(list, message.Member{ID: message.ReplicaID(i), Key: q.ring.Signer(i).Public(), Power: 1})
	}
	members, err := message.NewMembers(epoch, list)
	require.NoError(t, err)
	return message.NewDoor(like.Cluster(), members, q.ring.Verifier(), true, like.Limits())
}

func (q *quartet) Links() (list []transport.Link) {
	for i := 1; i < 4; i++ {
		list = append(list, transport.Link{Peer: q.ring.Signer(i).Public(), Connected: !q.cut.Load()})
	}
	return list
}

// stopsGracefully stops the engine for a reason, runs its loop to the end, and reports whether that has queued the
// record of a graceful stop.
func (q *quartet) stopsGracefully(reason error) bool {
	q.Stop(reason)
	_ = q.loop()
	return q.recordsGracefulStop()
}

func (q *quartet) recordsGracefulStop() bool {
	batch, _ := q.syncer.release.Write()
	for _, o := range batch {
		for _, r := range o.Persist {
			if r.State != nil && r.State.Stopped {
				return true
			}
		}
	}
	return false
}

// failingKey never signs.
type failingKey struct{ crypto.Signer }

func (failingKey) Sign([]byte) ([]byte, error) { return nil, errDisk }

// A stop is recorded as graceful only if nothing has failed, not even in the last turn (spec R2).
func TestWhichStopsAreGraceful(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.True(t, newQuartet(t, nil).stopsGracefully(nil))
		require.False(t, newQuartet(t, nil).stopsGracefully(errDisk))

		unsigned := newQuartet(t, func(cfg *Config) { cfg.Key = failingKey{cfg.Key} })
		time.Sleep(statementRepeat)
		require.False(t, unsigned.stopsGracefully(nil), "a statement was not signed")

		halted := newQuartet(t, nil)
		for i := 1; i < 4; i++ {
			vote := &message.Checkpoint{CheckpointBody: message.CheckpointBody{Seq: parttest.Interval, State: message.Digest{byte(i)}}}
			v, err := halted.Door.Sign(halted.ring.Signer(i), message.ReplicaID(i), vote)
			require.NoError(t, err)
			halted.step(v)
		}
		require.False(t, halted.stopsGracefully(nil), "the members disagree")
	})
}

// A replica that stops while a vote waits for its signer restarts as after a crash (spec R2, D4).
func TestStopWithAnUnsignedVoteIsNotGraceful(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQuartet(t, func(cfg *Config) { cfg.Key = failingKey{cfg.Key} })
		ended := q.Go("loop", q.loop)
		synctest.Wait()
		q.receive(t, q.key(1), q.requests(t, message.Request{Type: message.RequestOpen, Number: 1}))
		require.NotEmpty(t, q.signer.waiting())

		q.Stop(nil)
		<-ended

		require.False(t, q.recordsGracefulStop())
	})
}

// An empty place in the inbox only wakes the loop, although it reads as a message of member 0.
func TestWakingIsNoMessage(t *testing.T) {
	q := newQuartet(t, nil)

	q.wake()

	require.NotPanics(t, q.drain)
}

// Only requests of this process turn on the rate limit for new clients. The pool judges all others itself, so that a
// member cannot enlarge the ration by repeating requests (spec D2).
func TestOnlyOwnRequestsCountAsWork(t *testing.T) {
	for _, from := range []string{"self", "member", "client"} {
		synctest.Test(t, func(t *testing.T) {
			q := newQuartet(t, nil)
			m := &message.Requests{List: []message.Request{{Client: q.Key.Public(), Type: message.RequestOpen, Number: 1}}}
			require.NoError(t, q.Door.SignRequest(q.Key, &m.List[0]))
			v, err := q.Door.Verify(0, m)
			switch from {
			case "member":
				v, err = q.Door.Verify(1, m)
			case "client":
				v, err = q.Door.VerifyClient(q.Key.Public(), m)
			}
			require.NoError(t, err)
			invented := new(message.Requests)
			for i := range 200 {
				opening := m.List[0]
				opening.Client = message.PublicKey{7, byte(i)}
				invented.List = append(invented.List, opening)
			}
			frame, err := wire.Append(nil, invented)
			require.NoError(t, err)

			for range 200 {
				q.step(v)
			}
			time.Sleep(500 * time.Millisecond)
			_, _ = q.pool.Client(message.PublicKey{8}, frame) // begins a trial, during which that work stops
			time.Sleep(500 * time.Millisecond)

			began := time.Now()
			_, _ = q.pool.Client(message.PublicKey{9}, frame)
			require.Equal(t, from == "self", time.Since(began) > 0, from)
		})
	}
}

// handsOver calls HandOver in a goroutine, and returns a function that reports whether the call still waits.
func (q *quartet) handsOver() (waits func() bool) {
	var returned atomic.Bool
	go func() { q.HandOver(); returned.Store(true) }()
	synctest.Wait()
	return func() bool { synctest.Wait(); return !returned.Load() }
}

// Only a running primary hands over. Every caller waits for that, even after the view has changed, and none waits for
// members whose links are down (spec V8).
func TestWhoWaitsForTheHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backup := newQuartet(t, nil)
		backup.published.Core.Primary = 1
		require.False(t, backup.handsOver()())

		stopped := newQuartet(t, nil)
		stopped.Stop(errDisk)
		stopped.HandOver()
		require.False(t, stopped.retires())

		q := newQuartet(t, nil)
		q.checkRetired()
		first := q.handsOver()
		require.NoError(t, q.turn(q.Clock.Now()))
		q.checkRetired()
		require.True(t, first())
		require.EqualValues(t, 1, q.Status().Core.Target)
		q.published.Core.Primary = 1
		second := q.handsOver()
		require.True(t, second())

		q.cut.Store(true)
		q.checkRetired()
		require.False(t, first() || second())
	})
}

// A primary does not resign if the others cannot hear it (spec V8).
func TestNoHandoverWithoutLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQuartet(t, nil)
		q.cut.Store(true)
		waits := q.handsOver()

		require.NoError(t, q.turn(q.Clock.Now()))
		q.checkRetired()

		require.False(t, waits())
		require.Zero(t, q.Status().Core.Target)
	})
}

// A member gets HELLO again before the answer to its first ping of a later epoch, and only then (spec G9, G10).
func TestFirstPingOfAnEpochIsGreeted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQuartet(t, nil)
		greets := func(epoch message.Epoch, m message.Status) bool {
			door := q.door(t, q.Door, epoch)
			v, err := door.Verify(1, &m)
			require.NoError(t, err)
			q.pool = verify.New(door, 1)
			q.greetAgain(q.ring.Signer(1).Public(), v)
			return q.sent.Swap(0) > 0
		}
		require.False(t, greets(0, message.Status{Nonce: 1}), "the first epoch")
		require.False(t, greets(2, message.Status{Epoch: 1, Nonce: 1}), "an earlier epoch")
		require.False(t, greets(2, message.Status{Epoch: 2}), "no ping")
		require.True(t, greets(2, message.Status{Epoch: 2, Nonce: 1}))
		require.False(t, greets(2, message.Status{Epoch: 2, Nonce: 2}), "the second ping")

		q.Peers = peers.New(q.Life, peers.Config{}, q.Door.Members())
		q.Stop(errDisk)
		require.False(t, greets(3, message.Status{Epoch: 3, Nonce: 1}), "the start has failed before it had a transport")
	})
}

// The program restarts the replica itself, so a liveness probe must not fail (spec G9).
func TestFailedTrialIsNoReasonToKill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQuartet(t, nil)
		q.Stop(life.ErrStartAgain)
		require.NoError(t, q.Health().Running)
		require.ErrorIs(t, q.Health().CaughtUp, life.ErrStartAgain)
	})
}

// arrivals is an endpoint on which frames are arriving from some peers.
type arrivals struct {
	post
	from []transport.Peer
}

func (a *arrivals) Link(p transport.Peer) (transport.Link, bool) {
	return transport.Link{Peer: p, Connected: true, Arriving: slices.Contains(a.from, p)}, true
}

// The core learns from the transport whose answers are arriving, and waits for a weak quorum of them (spec N9).
func TestArrivingAnswersAreNotPulledAgain(t *testing.T) {
	for _, sending := range [][]int{{1, 2}, {1}, nil} {
		synctest.Test(t, func(t *testing.T) {
			net := new(arrivals)
			q := newQuartet(t, func(cfg *Config) {
				cfg.Peers = peers.New(cfg.Peers.Life, peers.Config{}, cfg.Door.Members())
				cfg.Peers.Connect(net)
			})
			for _, i := range sending {
				net.from = append(net.from, q.key(i))
			}
			first := q.lagFor(t, time.Second)
			require.NotZero(t, first)

			later := q.lagFor(t, 10*time.Second)

			require.Equal(t, len(sending) < 2, later > first, "members %v are sending", sending)
		})
	}
}

// lagFor takes turns while the other members report that they are far ahead, and returns the number of all pulls so far.
func (q *quartet) lagFor(t *testing.T, length time.Duration) uint64 {
	const step = 100 * time.Millisecond
	for range length / step {
		for i := range message.ReplicaID(3) {
			v, err := q.Door.Verify(i+1, &message.Status{Tip: 100, Decided: 100})
			require.NoError(t, err)
			q.step(v)
		}
		require.NoError(t, q.turn(q.Clock.Now()))
		time.Sleep(step)
	}
	return q.node.Core().Status().Stats.Fetches
}
