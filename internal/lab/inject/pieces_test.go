package inject

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/host"
	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/dev/leveltest"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/protocol/dispersal"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	memlog "github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
	memnet "github.com/twothirds-bft/twothirds/transport/memory"
)

// behaving gives one replica a Byzantine behaviour.
func behaving(id message.ReplicaID, name string) func(*pbft.Config) {
	return func(cfg *pbft.Config) {
		if cfg.Self != id {
			return
		}
		door, _ := newDoor(&cfg.Genesis, nil) // Start reports an invalid genesis
		connect, l := cfg.Connect, host.New(liar.Find(name), door, cfg.Key, id, 1)
		cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			e, err := connect(l.Handler(h), up)
			return l.Wrap(e), err
		}
	}
}

// disperse starts a cluster in a bubble, and orders one block that is large enough to be dispersed. It also returns how
// replica 2 has received bodies meanwhile: whole, in pieces, and by pulls.
func disperse(t *testing.T, level uint32, tune func(*pbft.Config)) (replicas []*pbft.Replica, ways [3]uint64) {
	g, net, members := genesis(), memnet.NewNetwork(), map[transport.Peer]string{}
	g.Level = level
	for _, m := range g.Members {
		members[m.Key] = ""
	}
	for i, m := range g.Members {
		cfg := pbft.Config{
			Genesis: g, Self: m.ID, Key: key(byte(i)), Log: memlog.New(), Application: stateless{}, Bootstrap: true, Logger: slog.New(slog.DiscardHandler),
			Connect: func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
				return net.Join(m.Key, transport.Config{Members: members, Handler: h, OnUp: up})
			},
		}
		tune(&cfg)
		r, err := pbft.Start(cfg)
		require.NoError(t, err)
		t.Cleanup(func() { _ = r.Close() })
		replicas = append(replicas, r)
		if i == 0 {
			time.Sleep(200 * time.Millisecond) // the first ping is answered late, which must not prevent dispersal
		}
	}
	submit := func(bytes int) {
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := replicas[0].Submit(ctx, make([]byte, bytes))
		require.NoError(t, err)
		synctest.Sleep(time.Second)
	}
	submit(1)                        // opens the session
	synctest.Sleep(15 * time.Second) // until the round trips have settled, it takes more than one block (spec P2)
	m := measure.OfReplica(replicas[2])
	whole := m.BodiesWhole.Load()
	submit(60 << 10)
	require.EqualValues(t, 2, m.Operations.Load())
	return replicas, [3]uint64{m.BodiesWhole.Load() - whole, m.BodiesDecoded.Load(), replicas[2].Status().Stats.Pulled}
}

// Spec P2, P3.
func TestHowALargeBlockArrives(t *testing.T) {
	longtest.Slow(t)
	whole, pieces, pulled := [3]uint64{0: 1}, [3]uint64{1: 1}, [3]uint64{2: 1}
	for name, tc := range map[string]struct {
		level uint32
		tune  func(*pbft.Config)
		want  [3]uint64
	}{
		"by default":         {3, func(*pbft.Config) {}, pieces},
		"at level 1":         {1, leveltest.Hold, whole},
		"off at the primary": {3, func(cfg *pbft.Config) { cfg.NoDispersal = cfg.Self == 0 }, whole},
		"off at the backups": {3, func(cfg *pbft.Config) { cfg.NoDispersal = cfg.Self != 0 }, pieces},
		"a lying relay":      {3, behaving(1, "lying-relays"), pieces},
		"too few pieces":     {3, behaving(0, "few-pieces"), pulled},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				replicas, ways := disperse(t, tc.level, tc.tune)
				require.Equal(t, tc.want, ways)
				require.Zero(t, replicas[2].Status().Stats.Suspects)
				require.Zero(t, replicas[2].Status().Frames.Refused)
			})
		})
	}
}

// Spec P3.
func TestPrimaryWithInvalidPiecesIsReplaced(t *testing.T) {
	for _, name := range []string{"invalid-pieces", "many-roots"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				replicas, _ := disperse(t, 3, behaving(0, name))
				blamed := 0
				for _, r := range replicas {
					require.EqualValues(t, 1, r.Status().View)
					require.False(t, r.Status().Suspected)
					blamed += int(measure.OfReplica(r).ViewChanges[core.CausePieces].Load())
				}
				require.GreaterOrEqual(t, blamed, 2)
			})
		})
	}
}

func TestDispersalDoesNotDisarmBehaviours(t *testing.T) {
	body := &message.Body{Header: message.Header{Seq: 1}, Raw: make([]byte, 1000)}
	for _, drops := range []bool{false, true} {
		door, err := newDoor(new(genesis()), nil)
		require.NoError(t, err)
		out, w := &sink{}, &witness{links: newLinks(nil, new(atomic.Uint64))}
		w.Endpoint = out
		b := liar.Behaviour{New: func(e *liar.Env) liar.Sender {
			return func(to message.ReplicaID, m message.Message) {
				if !drops || to != 1 || m.Kind() != message.KindBody {
					e.Send(to, m)
				}
			}
		}}
		send := w.watch(host.New(&b, door, key(0), 0, 1).Wrap(w))
		for _, s := range slices.Repeat(dispersal.Split(door.Members(), body), 2) {
			frame, err := wire.Append(nil, s.Piece)
			require.NoError(t, err)
			send(key(byte(s.To[0])).Public(), transport.Frame{Data: frame})
		}
		require.Equal(t, drops, out.count(key(1).Public()) == 0)
		require.Equal(t, 2, out.count(key(2).Public()))
		require.Equal(t, drops, w.effects.Load() > 0)
	}
}

func TestMemberFloodReadsPieces(t *testing.T) {
	door, err := newDoor(new(genesis()), nil)
	require.NoError(t, err)
	f, body := &memberFlood{self: 3, door: door}, &message.Body{Header: message.Header{Seq: 1}, Raw: make([]byte, 1000)}
	for i, want := range []*message.Body{nil, body} {
		frame, err := wire.Append(nil, dispersal.Split(door.Members(), body)[i].Piece)
		require.NoError(t, err)
		require.Equal(t, want, f.bodyIn(key(byte(1+i)).Public(), frame))
	}
}

// tap shows each frame that a replica sends to a function.
type tap struct {
	transport.Endpoint
	see func(transport.Frame)
}

func (e tap) Send(to transport.Peer, f transport.Frame) bool {
	e.see(f)
	return e.Endpoint.Send(to, f)
}

// What a primary has had a relay queue must not delay that relay's own blocks in the next view (spec P5).
func TestForwardedPiecesEndWithTheirView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var piece atomic.Pointer[transport.Frame]
		replicas, _ := disperse(t, 2, func(cfg *pbft.Config) {
			connect := cfg.Connect
			cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
				e, err := connect(h, up)
				return tap{e, func(f transport.Frame) {
					if cfg.Self == 1 && isPiece(f.Data) {
						piece.Store(&f)
					}
				}}, err
			}
		})
		obsolete := func() bool {
			select {
			case <-piece.Load().Obsolete:
				return true
			case <-time.After(time.Second):
				return false
			}
		}
		require.False(t, obsolete())
		require.NoError(t, replicas[0].Close())
		_, err := replicas[1].Submit(t.Context(), []byte{1})
		require.NoError(t, err)
		require.True(t, obsolete())
	})
}
