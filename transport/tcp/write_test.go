//go:build unix

package tcp

import (
	"bytes"
	"crypto/ed25519"
	"io"
	"math"
	"net"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/internal/links"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

// unserved is an endpoint without goroutines, so only the caller of Send and the test write its links.
type unserved struct {
	*Endpoint
	t *testing.T
}

func newUnserved(t *testing.T) unserved {
	e := &Endpoint{cfg: new(Config).withDefaults(), started: time.Now()}
	e.cfg.Listener, e.table = new(net.TCPListener), links.NewTable[*peer](e.self, e.cfg.Config, false, nil)
	return unserved{e, t}
}

// link returns an idle link on a TCP connection, and the connection's other end.
func (e unserved) link(role transport.Role) (*link, net.Conn) {
	listener := listen(e.t)
	defer listener.Close()
	far, err := net.Dial("tcp", listener.Addr().String())
	require.NoError(e.t, err)
	near, err := listener.Accept()
	require.NoError(e.t, err)
	l := e.newLink(&peer{Role: role}, newSocket(near), links.NewQueue(1<<30, 1<<10), false)
	e.t.Cleanup(func() { l.end(nil); _ = far.Close() })
	require.True(e.t, l.queue.Release())
	return l, far
}

// direct sends a frame after a pause in virtual time, and reports whether the call has written it.
func (e unserved) direct(l *link, pause time.Duration, size int) bool {
	time.Sleep(pause)
	before := l.peer.Meter.FramesOut.Load()
	require.Equal(e.t, links.Queued, l.queue.Put(transport.Frame{Data: make([]byte, size)}))
	return l.peer.Meter.FramesOut.Load() > before
}

// turns does the work of the shared writers, and returns the number of their writes.
func (e unserved) turns() (n int) {
	for l := e.writers.take(); l != nil; l = e.writers.take() {
		e.takeTurn(l)
		n++
	}
	return n
}

// Send writes a lone short frame to a client itself. The frames of a burst are left to a writer, and share one write.
func TestWhoWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newUnserved(t)
		l, _ := e.link(transport.Client)
		other, _ := e.link(transport.Client)
		member, _ := e.link(transport.Member)
		require.True(t, e.direct(l, burstGap, 1))
		require.True(t, e.direct(l, burstGap, 1))
		require.False(t, e.direct(other, 0, 1), "frames to many clients")
		require.Equal(t, 1, e.turns())

		for range 2 {
			for i := range 10 {
				require.False(t, e.direct(l, 0, 1), "frame %d of a burst", i)
			}
			require.Equal(t, 1, e.turns())
			time.Sleep(burstGap)
		}
		require.False(t, e.direct(l, burstGap, 1), "it might begin another burst")
		require.Equal(t, 1, e.turns())
		require.True(t, e.direct(l, burstGap, 1))
		require.False(t, e.direct(l, burstGap, directBytesMax+1), "a long frame")
		require.False(t, e.direct(member, burstGap, 1), "a frame between members")
	})
}

// When the kernel takes only a part of a frame, Send returns, and the rest follows before any later frame (spec D2).
func TestSendLeavesTheRest(t *testing.T) {
	t.Run("full buffer", func(t *testing.T) { testSendLeavesTheRest(t, math.MaxInt) })
	t.Run("short write", func(t *testing.T) { testSendLeavesTheRest(t, 1000) })
}

// testSendLeavesTheRest offers the kernel at most writeMax bytes in a write that does not wait.
func testSendLeavesTheRest(t *testing.T, writeMax int) {
	synctest.Test(t, func(t *testing.T) {
		e := newUnserved(t)
		l, far := e.link(transport.Client)
		w, call := &l.socket.raw, l.socket.raw.writeFunc
		w.writeFunc = func(fd uintptr) {
			w.data = w.data[:min(len(w.data), writeMax)]
			call(fd)
		}
		require.NoError(t, l.socket.Conn.(*net.TCPConn).SetWriteBuffer(16<<10))
		var want []byte
		send := func() {
			time.Sleep(burstGap)
			data := bytes.Repeat([]byte{byte(len(want))}, directBytesMax-1)
			require.Equal(t, links.Queued, l.queue.Put(transport.Frame{Data: data}))
			want = append(append(want, header(false, len(data))...), data...)
		}
		for l.out.unsent == nil {
			require.Less(t, len(want), 64<<20, "the kernel takes everything")
			send()
		}
		send()
		l.socket.writeDeadline.extended = time.Now() // a deadline in virtual time would mean nothing to the poller
		require.Equal(t, 1, e.turns())
		got := make([]byte, len(want))
		_, err := io.ReadFull(far, got)
		require.NoError(t, err)
		require.True(t, bytes.Equal(want, got))
		e.running.Wait()
	})
}

// Clients that read nothing do not occupy the shared writers (spec D2).
func TestSlowClientsDelayNoOther(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	s := newFixture(t, nil)
	connect := func(key ed25519.PrivateKey) net.Conn {
		id, err := newIdentity(key, false)
		require.NoError(t, err)
		conn, err := id.dial(s.t.Context(), s.connect(), s.victim.self, allowProof)
		require.NoError(t, err)
		require.NoError(t, conn.SetReadDeadline(time.Now().Add(waitMax)))
		_, err = io.ReadFull(conn, make([]byte, headerBytes))
		require.NoError(t, err)
		return conn
	}
	f := transport.Frame{Class: transport.Bulk, Data: make([]byte, links.SliceBytes)}
	for _, key := range []ed25519.PrivateKey{larger, attacker} { // one for each writer
		connect(key)
		still := 0
		s.eventually(func() bool {
			for still++; s.victim.Send(transporttest.PeerOf(key), f); {
				still = 0
			}
			return still > 20
		}, "the queue stays full")
	}
	conn := connect(testKeys[4])
	require.True(t, s.victim.Send(transporttest.PeerOf(testKeys[4]), f))
	_, err := io.ReadFull(conn, make([]byte, headerBytes+len(f.Data)))
	require.NoError(t, err)
}

// A replica that keeps answering a client still tells it, once, that the link is relaxed. Otherwise the client would go
// on pinging at the short interval (spec D2).
func TestBusyLinkIsRelaxed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newUnserved(t)
		l, far := e.link(transport.Client)
		l.pings.relaxed.Store(true)
		const frames = 10
		for range frames {
			synctest.Sleep(e.cfg.PingInterval*2/5 + time.Millisecond)
			require.True(t, e.direct(l, 0, 1))
		}
		frame := append(header(false, 1), 0)
		want := bytes.Join([][]byte{bytes.Repeat(frame, 2), relaxedPing, bytes.Repeat(frame, frames-2)}, nil)
		require.EqualValues(t, len(want), l.peer.Meter.BytesOut.Load())
		got := make([]byte, len(want))
		_, err := io.ReadFull(far, got)
		require.NoError(t, err)
		require.Equal(t, want, got)
	})
}

// A blocked Handler keeps the buffer of the last read, so that of a link to a client is small (spec D1).
func TestReadBufferFollowsTheRole(t *testing.T) {
	for role, want := range map[transport.Role]int{transport.Client: clientReadBytes, transport.Member: readBytes} {
		l, far := newUnserved(t).link(role)
		_, err := far.Write([]byte("ab"))
		require.NoError(t, err)

		_, err = l.Read(make([]byte, 1))

		require.NoError(t, err)
		require.Len(t, *l.socket.borrowed, want)
	}
}

// A write that waits for a slow client holds its records only, and no batch (spec D2).
func TestSlowClientHoldsNoBatch(t *testing.T) {
	const clients = 40
	withBudget(t, func(t *testing.T, b *budgeted) {
		before := heapAndStacks()
		for range clients {
			b.client().reply(links.SliceBytes).reply(1).read(headerBytes + links.SliceBytes)
		}
		require.Less(t, heapAndStacks()-before, int64(clients*links.SliceBytes))
	})
}

// A frame that cannot be encrypted ends the link, even if nothing else is left to write.
func TestFailedEncryptionEndsTheLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newUnserved(t)
		l, _ := e.link(transport.Client)
		raw := &l.socket.raw
		raw.writeFunc = func(uintptr) { raw.written = len(raw.data) }
		l.socket.sealed = make([]byte, sealedBytesMax) // as answers to key updates would
		e.direct(l, burstGap, 1)
		e.turns()
		e.running.Wait()
		require.ErrorIs(t, l.err, errKeyUpdates)
	})
}

// The reason for closing follows the rest of a frame, and no writer sends that rest again.
func TestReasonIsWrittenLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newUnserved(t)
		l, far := e.link(transport.Client)
		write := l.socket.raw.writeFunc
		l.socket.raw.writeFunc = func(uintptr) {} // the kernel takes nothing
		e.direct(l, burstGap, 1)
		l.socket.raw.writeFunc = write
		l.socket.writeDeadline.extended = time.Now() // a deadline in virtual time would mean nothing to the poller
		l.sendReason(transport.ReasonEvicted)
		require.Equal(t, 1, e.turns())
		e.running.Wait()
		l.end(nil)
		got, err := io.ReadAll(far)
		require.NoError(t, err)
		require.Equal(t, append(append(header(false, 1), 0), closeFrame(transport.ReasonEvicted)...), got)
	})
}
