package tcp

import (
	"crypto/ed25519"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/internal/links"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

const (
	testBudget = 1 << 20
	longBytes  = 4 * links.SliceBytes // the longest frame of a client; the budget holds four of them
)

// slicesOf returns the four slices of a frame of longBytes.
func slicesOf(bulk bool) (list [][]byte) {
	for left := longBytes; left > 0; left -= links.SliceBytes {
		list = append(list, append(header(bulk, left), make([]byte, links.SliceBytes)...))
	}
	return list
}

var (
	long     = slicesOf(true)
	half     = slices.Concat(long[:2]...) // allocates the whole frame
	whole    = slices.Concat(long...)
	short    = append(header(false, 1), 0)
	memberID = transport.Peer{0xff}
)

// budgeted is an endpoint with testBudget in virtual time. Its connections are pipes, so no kernel buffers anything.
type budgeted struct {
	*Endpoint
	t        *testing.T
	listener *piped
	clients  byte
	handled  atomic.Int64                  // calls of the Handler
	gate     atomic.Pointer[chan struct{}] // if set, the Handler waits until it is closed
	pause    atomic.Int64                  // how long the Handler sleeps, as a time.Duration
}

func withBudget(t *testing.T, test func(*testing.T, *budgeted)) {
	synctest.Test(t, func(t *testing.T) {
		b := &budgeted{t: t, listener: &piped{conns: make(chan net.Conn)}}
		cfg := Config{Key: victim, Listener: b.listener, InsecurePlaintext: true,
			Members: map[transport.Peer]string{memberID: "no address"}}
		cfg.Limits.ClientBacklogBytesMax = testBudget
		cfg.Handler = func(transport.Peer, []byte) {
			b.handled.Add(1)
			if gate := b.gate.Load(); gate != nil {
				<-*gate
			}
			time.Sleep(time.Duration(b.pause.Load()))
		}
		var err error
		b.Endpoint, err = New(cfg)
		require.NoError(t, err)
		defer b.Close()
		defer b.unblock()
		test(t, b)
	})
}

func (b *budgeted) block() { b.gate.Store(new(make(chan struct{}))) }

func (b *budgeted) unblock() {
	if gate := b.gate.Swap(nil); gate != nil {
		close(*gate)
	}
	synctest.Wait()
}

// remote is the other end of a link of a budgeted endpoint.
type remote struct {
	server *budgeted
	key    transport.Peer
	conn   net.Conn
}

func (b *budgeted) connect(key transport.Peer) *remote {
	near, far := net.Pipe()
	b.listener.conns <- near
	_, err := (&identity{self: key}).dial(b.t.Context(), far, b.self, allowProof)
	require.NoError(b.t, err)
	p := &remote{b, key, far}
	p.read(headerBytes)
	return p
}

func (b *budgeted) client() *remote {
	b.clients++
	return b.connect(transport.Peer{b.clients})
}

// write returns when the endpoint reads no more. The rest of the bytes follow when it does.
func (p *remote) write(wire ...[]byte) *remote {
	go func() { _, _ = p.conn.Write(slices.Concat(wire...)) }()
	synctest.Wait()
	return p
}

func (p *remote) read(n int) {
	_, err := io.ReadFull(p.conn, make([]byte, n))
	require.NoError(p.server.t, err)
	synctest.Wait()
}

// reply has the endpoint send a frame.
func (p *remote) reply(size int) *remote {
	require.True(p.server.t, p.server.Send(p.key, transport.Frame{Data: make([]byte, size)}))
	synctest.Wait()
	return p
}

func (p *remote) linked() bool {
	l, _ := p.server.Link(p.key)
	return l.Connected
}

func (b *budgeted) requireEnded(count int) {
	b.t.Helper()
	require.EqualValues(b.t, count, b.Refused()[transport.ReasonStalled])
}

// Unfinished frames and unsent replies share one budget. The links that have stalled for longest end, and only when it
// is exhausted (spec D2).
func TestOneBudgetForBothDirections(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budgeted) {
		idle := b.client().write(whole)
		first := b.client().write(half)
		second := b.client().reply(longBytes - links.SliceBytes)
		third := b.client().write(half)
		fourth := b.client().write(half)
		b.requireEnded(0)

		fifth := b.client().write(half)

		b.requireEnded(2)
		require.False(t, first.linked())
		require.False(t, second.linked())
		for _, p := range []*remote{idle, third, fourth, fifth} {
			require.True(t, p.linked())
		}
	})
}

// Finished frames, written replies and closed connections leave nothing in the budget.
func TestBudgetIsReturned(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budgeted) {
		for range 20 {
			b.client().write(whole).reply(links.SliceBytes).read(headerBytes + links.SliceBytes)
			require.NoError(t, b.client().write(half).reply(longBytes).conn.Close())
			synctest.Wait()
		}
		for range 4 {
			b.client().write(half)
		}
		b.requireEnded(0)
	})
}

// A client on a slow link keeps it, although it has held memory for longer than those that exhaust the budget.
func TestSlowClientsOutlastStalledOnes(t *testing.T) {
	t.Run("upload", func(t *testing.T) {
		withBudget(t, func(t *testing.T, b *budgeted) {
			slow := b.client()
			for _, slice := range slices.Repeat(long, 2) {
				slow.write(slice)
				b.client().write(half)
				b.client().write(half)
			}
			require.True(t, slow.linked())
			require.EqualValues(t, 2, b.handled.Load())
			require.NotZero(t, b.Refused()[transport.ReasonStalled])
		})
	})
	t.Run("download", func(t *testing.T) {
		withBudget(t, func(t *testing.T, b *budgeted) {
			slow := b.client().reply(longBytes)
			for range 8 {
				slow.read(headerBytes + links.SliceBytes)
				slow.reply(links.SliceBytes) // so the queue never becomes short
				b.client().write(half)
			}
			require.True(t, slow.linked())
			require.NotZero(t, b.Refused()[transport.ReasonStalled])
		})
	})
}

// A client cannot make another one seem to have stalled for longer, except by moving what it holds.
func TestCheapActivityIsNoProgress(t *testing.T) {
	begun := slices.Concat(half, long[2][:100])
	for name, c := range map[string]struct{ hold, act func(*remote) }{
		"pings":         {func(p *remote) { p.write(half) }, func(p *remote) { p.write(ping) }},
		"short frames":  {func(p *remote) { p.write(half) }, func(p *remote) { p.write(short) }},
		"single bytes":  {func(p *remote) { p.write(begun) }, func(p *remote) { p.write([]byte{0}) }},
		"another class": {func(p *remote) { p.write(half) }, func(p *remote) { p.write(slicesOf(false)[0]) }},
		"reading":       {func(p *remote) { p.write(half) }, func(p *remote) { p.reply(links.SliceBytes) }},
		"more replies":  {func(p *remote) { p.reply(longBytes) }, func(p *remote) { p.reply(1) }},
		"writing":       {func(p *remote) { p.reply(longBytes) }, func(p *remote) { p.write(long[0]) }},
	} {
		t.Run(name, func(t *testing.T) {
			withBudget(t, func(t *testing.T, b *budgeted) {
				stalled := []*remote{b.client(), b.client()}
				for _, p := range stalled {
					c.hold(p)
				}
				honest := b.client().write(half)
				for _, p := range stalled {
					c.act(p)
				}

				for i := 0; i < 4 && b.Refused()[transport.ReasonStalled] == 0; i++ {
					b.client().write(half)
				}

				require.False(t, stalled[0].linked())
				require.True(t, honest.linked())
			})
		})
	}
}

// Headers take nothing from the budget, even from clients whose earlier frames were long.
func TestHeadersCannotExhaustTheBudget(t *testing.T) {
	withBudget(t, func(_ *testing.T, b *budgeted) {
		b.client().write(half)
		for range 80 {
			b.client().write(whole, header(true, longBytes))
		}
		b.requireEnded(0)
	})
}

// A reply counts until it is written, and not only while it is queued.
func TestBlockedWritesCount(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budgeted) {
		first := b.client().reply(links.SliceBytes)
		for range 2 * testBudget / links.SliceBytes {
			b.client().reply(links.SliceBytes)
		}
		require.False(t, first.linked())
	})
}

// A member's frames take nothing from the budget, and its link outlasts those of clients.
func TestMembersAreOutsideTheBudget(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budgeted) {
		client := b.client().write(half)
		member := b.connect(memberID).reply(2 * testBudget)
		member.write(header(true, 4*testBudget), make([]byte, links.SliceBytes))
		b.requireEnded(0)

		for range 8 {
			b.client().write(half)
		}

		require.False(t, client.linked())
		require.True(t, member.linked())
	})
}

// Frames in Handlers are bounded by backpressure. A faulty member that stalls the Handlers thus ends no client's link,
// and short frames and those of members still arrive.
func TestBlockedHandlersDelayLongFrames(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budgeted) {
		const clients, fit = 20, testBudget/longBytes + 1
		b.block()
		for range clients {
			b.client().write(whole)
		}
		require.EqualValues(t, fit, b.handled.Load())

		b.client().write(short)
		b.connect(memberID).write(whole)
		require.EqualValues(t, fit+2, b.handled.Load())

		b.unblock()
		require.EqualValues(t, clients+2, b.handled.Load())
		b.requireEnded(0)
	})
}

// Frames that have waited for the Handlers resume in turns, so they do not exhaust the budget together. A client that
// stalls in its turn delays the next one by a second.
func TestWaitingFramesResumeInTurns(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budgeted) {
		const fit = testBudget/longBytes + 1
		b.block()
		for range fit {
			b.client().write(whole)
		}
		b.client().write(half)
		var clients []*remote
		for range 20 {
			clients = append(clients, b.client().write(half))
		}

		b.unblock()
		b.requireEnded(0)
		synctest.Sleep(time.Second)
		b.requireEnded(0)
		for i, p := range clients {
			l, _ := b.Link(p.key)
			require.EqualValues(t, len(half), l.BytesIn, "client %d has its turn", i)
			p.write(long[2:]...)
		}

		require.EqualValues(t, fit+len(clients), b.handled.Load())
	})
}

// Frames that began before the Handlers were blocked cannot grow beyond the bound either.
func TestBlockedHandlersDelayBegunFrames(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budgeted) {
		var clients []*remote
		for range 20 {
			clients = append(clients, b.client().write(whole[:headerBytes]))
		}
		b.block()

		for _, p := range clients {
			p.write(whole[headerBytes:])
		}

		require.EqualValues(t, testBudget/longBytes+1, b.handled.Load())
		b.requireEnded(0)
	})
}

// A client cannot finish a frame while its Handler runs, so the frame counts as the Handler's meanwhile.
func TestUnfinishedFramesBehindAHandler(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budgeted) {
		b.block()
		for range 8 {
			b.client().write(half, short)
		}
		require.EqualValues(t, testBudget/longBytes+1, b.handled.Load())
		b.requireEnded(0)

		b.unblock()

		require.NotZero(t, b.Refused()[transport.ReasonStalled], "the frames count towards the budget again")
	})
}

// Clients that keep their Handlers busy with short frames cannot keep unfinished frames out of the budget, where those
// would delay the long frames of all other clients permanently.
func TestShortFramesCannotShelterUnfinishedOnes(t *testing.T) {
	withBudget(t, func(t *testing.T, b *budgeted) {
		const fit = testBudget / longBytes
		flood := slices.Repeat(short, 10_000)
		b.pause.Store(int64(time.Millisecond))
		var late []*remote
		for range fit - 1 {
			b.client().write(half, flood)
			time.Sleep(time.Microsecond) // so that no two Handlers return at once
		}
		for range fit {
			late = append(late, b.client().write(half))
		}
		for _, p := range late {
			p.write(flood)
			time.Sleep(time.Microsecond)
		}

		ordinary := b.client().write(whole)
		time.Sleep(100 * time.Millisecond)

		l, _ := b.Link(ordinary.key)
		require.EqualValues(t, 1, l.FramesIn)
	})
}

// Beside hundreds of connections with three unfinished frames each, the heap stays near the budget and an ordinary
// client gets answers to its longest frames on its first link (spec D2).
func TestClientIsServedBesideUnfinishedFrames(t *testing.T) {
	longtest.Slow(t)
	const budget = 16 << 20
	crowd := longtest.Pick(100, 750)
	var server atomic.Pointer[Endpoint]
	s := newFixture(t, func(c *Config) {
		c.Limits = transport.Limits{ClientsMax: 2 * crowd, ClientBacklogBytesMax: budget}
		count := c.Handler
		c.Handler = func(from transport.Peer, data []byte) {
			count(from, data)
			if from == transporttest.PeerOf(larger) {
				server.Load().Send(from, transport.Frame{Data: data})
			}
		}
	})
	server.Store(s.victim)
	var echoes atomic.Int64
	cfg := testConfig()
	cfg.Key, cfg.Members = larger, map[transport.Peer]string{s.victim.self: s.victim.Addr().String()}
	cfg.Handler = func(transport.Peer, []byte) { echoes.Add(1) }
	ordinary := s.start(cfg)
	s.eventually(func() bool { return ordinary.Links()[0].Connected }, "the client connects")
	before := heapAndStacks()

	for i := range int64(crowd / 10) {
		require.True(t, ordinary.Send(s.victim.self, transport.Frame{Data: make([]byte, longBytes)}))
		for range 10 {
			s.leaveUnfinished()
		}
		s.eventually(func() bool { return echoes.Load() == i+1 }, "the client is served")
	}

	require.Less(t, heapAndStacks()-before, int64(2*budget))
	require.EqualValues(t, 1, ordinary.Links()[0].Ups)
	s.requireServing()
}

// leaveUnfinished connects with a new key, and sends half of a frame in each class.
func (s *fixture) leaveUnfinished() {
	_, key, _ := ed25519.GenerateKey(nil)
	id, err := newIdentity(key, false)
	require.NoError(s.t, err)
	conn, err := id.dial(s.t.Context(), s.connect(), s.victim.self, allowProof)
	require.NoError(s.t, err)
	require.NoError(s.t, conn.SetDeadline(time.Now().Add(waitMax)))
	_, err = io.ReadFull(conn, make([]byte, headerBytes))
	require.NoError(s.t, err)
	for _, class := range []int{0, urgentBit} {
		for _, left := range []int{longBytes, longBytes - links.SliceBytes} {
			_, _ = conn.Write(header(false, class|left)) // the victim may end the link at any time
			_, _ = conn.Write(long[0][headerBytes:])
		}
	}
	_, _ = conn.Write(half)
}
