package inject

import (
	"bytes"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/host"
	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/forward"
	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage/wal"
	"github.com/twothirds-bft/twothirds/transport"
)

// sink keeps what is sent.
type sink struct {
	transport.Endpoint
	mu   sync.Mutex
	sent map[transport.Peer][][]byte
}

func (s *sink) Send(to transport.Peer, f transport.Frame) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sent == nil {
		s.sent = make(map[transport.Peer][][]byte)
	}
	s.sent[to] = append(s.sent[to], f.Data)
	return true
}

func (s *sink) count(to transport.Peer) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.sent[to])
}

var peer, stranger = transport.Peer{1}, transport.Peer{2}

func TestWeather(t *testing.T) {
	const frames = 40000
	for name, c := range map[string]struct {
		weather     *weather
		least, most int // of 40,000 frames to a member
		heard       bool
	}{
		"fair":     {nil, frames, frames, true},
		"mute":     {&weather{mute: true}, 0, 0, true},
		"isolated": {&weather{mute: true, deaf: true}, 0, 0, false},
		"loss":     {&weather{loss: lossRate}, frames - 500, frames - 300, true}, // five standard deviations
	} {
		out, heard := &sink{}, map[transport.Peer]bool{}
		l := newLinks(map[transport.Peer]string{peer: ""}, new(atomic.Uint64))
		l.Endpoint = out
		l.now.Store(c.weather)
		hear := l.handler(func(from transport.Peer, _ []byte) { heard[from] = true })
		for range frames {
			require.True(t, l.Send(peer, transport.Frame{Data: []byte{1}}))
			l.Send(stranger, transport.Frame{Data: []byte{1}})
		}
		hear(peer, nil)
		hear(stranger, nil)
		require.GreaterOrEqual(t, out.count(peer), c.least, name)
		require.LessOrEqual(t, out.count(peer), c.most, name)
		require.Equal(t, frames, out.count(stranger), "clients do not notice")
		require.Equal(t, c.heard, heard[peer], name)
		require.True(t, heard[stranger], name)
	}
}

// Frames arrive in order and with their delay, even if the delay is removed while some are in flight.
func TestDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &sink{}
		l := newLinks(map[transport.Peer]string{peer: ""}, new(atomic.Uint64))
		l.Endpoint = out
		send := func(from, to uint32) {
			for i := from; i < to; i++ {
				require.True(t, l.Send(peer, transport.Frame{Data: binary.BigEndian.AppendUint32(nil, i)}))
			}
		}
		l.now.Store(&weather{delay: constant(50 * time.Millisecond)})
		send(0, 100)
		synctest.Sleep(49 * time.Millisecond)
		require.Zero(t, out.count(peer))
		send(100, 200)
		synctest.Sleep(2 * time.Millisecond)
		require.Equal(t, 100, out.count(peer))
		l.now.Store(nil)
		send(200, 300)
		require.Equal(t, 100, out.count(peer), "queued behind the frames in flight")
		synctest.Sleep(48 * time.Millisecond)
		send(300, 400)
		require.Equal(t, 400, out.count(peer))
		for i, b := range out.sent[peer] {
			require.EqualValues(t, i, binary.BigEndian.Uint32(b))
		}
		require.Zero(t, l.line(peer).bytes)
	})
}

// lying applies a behaviour to the primary of four replicas, and returns its endpoint and a sink for its output.
func lying(t *testing.T, b liar.Behaviour) (transport.Endpoint, *sink, *message.Door) {
	door, err := newDoor(new(genesis()), nil)
	require.NoError(t, err)
	out := &sink{}
	return host.New(&b, door, key(0), 0, 1).Wrap(out), out, door
}

func TestSlowProposals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const by = 100 * time.Millisecond
		end, out, door := lying(t, slow(by))
		to := key(1).Public()
		put := func(m message.Message) {
			b, err := wire.Append(nil, m)
			require.NoError(t, err)
			end.Send(to, transport.Frame{Data: b})
		}
		for seq := range message.Seq(50) {
			p := &message.Prepare{Seq: seq + 1, Chain: message.Digest{1}}
			_, err := door.Sign(key(0), 0, p)
			require.NoError(t, err)
			put(p)
		}
		synctest.Sleep(by - 1)
		require.Zero(t, out.count(to))
		put(&message.FetchView{})
		require.Equal(t, 1, out.count(to), "only proposals wait")
		synctest.Sleep(2 * time.Nanosecond)
		require.Equal(t, 51, out.count(to))
		for i, b := range out.sent[to][1:] {
			m, err := wire.Decode(b)
			require.NoError(t, err)
			require.EqualValues(t, i+1, m.(*message.Prepare).Seq, "in their order")
		}
	})
}

func TestFloodEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := new(lie)
		_, out, _ := lying(t, lies[benchmarks.FetchFlood](0, l))
		to := key(3).Public()
		synctest.Wait()
		first := out.count(to) // the first round may have come before the endpoint was attached
		synctest.Sleep(100 * time.Millisecond)
		before := out.count(to)
		require.Equal(t, 100, before-first)
		l.over.Store(true)
		synctest.Sleep(time.Second)
		require.Equal(t, before, out.count(to))
	})
}

func TestStalledDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &disk{FS: wal.OS, held: new(atomic.Uint64)}
		d.stall()
		d.stall()
		synced := false
		go func() { _ = d.sync(func() error { synced = true; return nil }) }()
		synctest.Sleep(time.Hour)
		require.False(t, synced)
		require.EqualValues(t, 1, d.held.Load())
		d.goOn()
		d.goOn()
		synctest.Wait()
		require.True(t, synced)
	})
}

func constant(d time.Duration) Delay { return func(transport.Peer, int) time.Duration { return d } }

func key(i byte) *crypto.PrivateKey {
	k, _ := crypto.Generate(bytes.NewReader(bytes.Repeat([]byte{i}, 32)))
	return k
}

func genesis() message.Genesis {
	g := message.Genesis{Name: "test", Interval: 8}
	for i := range byte(4) {
		g.Members = append(g.Members, message.Member{ID: message.ReplicaID(i), Key: key(i).Public(), Power: 1})
	}
	return g
}

func (s *sink) SetMembers(map[transport.Peer]string) error { return nil }
func (s *sink) Close() error                               { return nil }

// rig is one start of replica 0, in which the test is both the engine and the transport.
type rig struct {
	transport.Endpoint
	cfg   pbft.Config
	out   sink
	hear  transport.Handler
	heard int
}

func connect(t *testing.T, r *Replica) *rig {
	g := new(rig)
	g.cfg = pbft.Config{Genesis: genesis(), Key: key(0), Connect: func(h transport.Handler, _ func(transport.Peer)) (transport.Endpoint, error) {
		g.hear = h
		return &g.out, nil
	}}
	require.NoError(t, r.Configure(&g.cfg))
	require.True(t, signing.Local(g.cfg.Key))
	var err error
	g.Endpoint, err = g.cfg.Connect(func(transport.Peer, []byte) { g.heard++ }, nil)
	require.NoError(t, err)
	return g
}

// A failure is applied on top of the usual delay.
func TestFailingWeather(t *testing.T) {
	r := &Replica{Delay: constant(time.Millisecond)}
	connect(t, r)
	check := func(want weather, delay time.Duration) {
		got := *r.face.now.Load()
		require.Equal(t, delay, got.delay(key(2).Public(), 0))
		got.delay = nil
		require.Equal(t, want, got)
	}
	for how, want := range map[benchmarks.Failure]weather{
		benchmarks.Isolation: {mute: true, deaf: true}, benchmarks.Muteness: {mute: true}, benchmarks.Loss: {loss: lossRate},
	} {
		require.NoError(t, r.Fail(how))
		check(want, time.Millisecond)
	}
	require.NoError(t, r.Fail(benchmarks.Regions))
	check(weather{far: true}, world.Delay(0, 2))
	r.Heal()
	check(weather{}, time.Millisecond)
}

func TestIsolationOutlastsRestartsAndChangesOfMembers(t *testing.T) {
	r := new(Replica)
	require.ErrorContains(t, r.Fail(benchmarks.Isolation), "not started")
	first := connect(t, r)
	require.NoError(t, r.Fail(benchmarks.Isolation))
	require.NoError(t, first.Close())
	g := connect(t, r)
	require.NoError(t, g.Endpoint.(forward.MemberSetter).SetMembers(map[transport.Peer]string{peer: ""}))
	for want := range 2 {
		g.Send(peer, transport.Frame{})
		g.hear(peer, nil)
		require.Equal(t, want, g.out.count(peer))
		require.Equal(t, want, g.heard)
		require.EqualValues(t, 2, r.effects.Load())
		r.Heal()
	}
}

func TestClockSteps(t *testing.T) {
	r := new(Replica)
	before := connect(t, r).cfg.Clock.Now()
	require.NoError(t, r.Fail(benchmarks.ClockStep))
	r.Heal()
	require.GreaterOrEqual(t, connect(t, r).cfg.Clock.Now().Sub(before), clockStep, "it does not go back")
}

// A Byzantine replica invents answers to reads, also after a restart, until it is healed. Only the failure's own
// deviations are effects.
func TestByzantineReplica(t *testing.T) {
	r := new(Replica)
	first := connect(t, r)
	require.NoError(t, r.Fail(benchmarks.NoReplies))
	old := r.face.lie.Load()
	require.NoError(t, first.Close())
	require.True(t, old.over.Load())
	g := connect(t, r)
	frame := func(m message.Message) []byte {
		b, err := wire.Append(nil, m)
		require.NoError(t, err)
		return b
	}
	g.Send(key(1).Public(), transport.Frame{Data: frame(&message.FetchView{})})
	g.hear(key(1).Public(), frame(&message.FetchView{}))
	require.Equal(t, 1, g.out.count(key(1).Public()))
	require.Equal(t, 1, g.heard)
	require.Zero(t, r.effects.Load())

	g.Send(stranger, transport.Frame{Data: frame(&message.Replies{List: []message.Reply{{Number: 1}}})})
	require.EqualValues(t, 1, r.effects.Load(), "the reply is withheld")

	read := frame(&message.Read{ID: 1, Queries: [][]byte{{1}}})
	g.hear(stranger, read)
	invented := g.out.count(stranger)
	require.Positive(t, invented)

	g.Send(stranger, transport.Frame{Data: frame(&message.Events{})})
	require.Contains(t, string(g.out.sent[stranger][invented]), "forged")
	require.EqualValues(t, 1, r.effects.Load(), "every failure lies about reads and events, so those lies do not show this one")

	r.Heal()
	g.hear(stranger, read)
	require.Equal(t, invented+1, g.out.count(stranger))
}
