package tcp

import (
	"bytes"
	"crypto/x509"
	"encoding/binary"
	"io"
	"math/big"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/internal/links"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

// countingListener counts the writes on accepted connections.
type countingListener struct {
	net.Listener
	writes atomic.Int64
}

type countingConn struct {
	net.Conn
	*countingListener
}

func (c *countingListener) Accept() (net.Conn, error) {
	conn, err := c.Listener.Accept()
	return &countingConn{conn, c}, err
}

func (c *countingConn) Close() error   { return c.Conn.Close() }
func (c *countingConn) Addr() net.Addr { return c.LocalAddr() }

func (c *countingConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

// The writer sends a batch of slices in one system call, however many TLS records it makes.
func TestBatchIsOneWrite(t *testing.T) {
	keys := transporttest.Keys(2)
	server := &countingListener{Listener: listen(t)}
	got := make(chan int, 16)
	members := map[transport.Peer]string{transporttest.PeerOf(keys[0]): server.Listener.Addr().String()}
	up := make(chan struct{}, 1)
	accepts, err := New(Config{
		Members: members, Handler: func(transport.Peer, []byte) {}, OnUp: func(transport.Peer) { up <- struct{}{} },
		Key: keys[0], Listener: server, PingInterval: time.Minute, IdleTimeout: 2 * time.Minute,
	})
	require.NoError(t, err)
	defer accepts.Close()
	dials, err := New(Config{
		Members: members, Handler: func(_ transport.Peer, data []byte) { got <- len(data) },
		Key: keys[1], PingInterval: time.Minute, IdleTimeout: 2 * time.Minute,
	})
	require.NoError(t, err)
	defer dials.Close()
	<-up
	require.Eventually(t, func() bool { return dials.Links()[0].Connected }, 10*time.Second, time.Millisecond)
	before := server.writes.Load()
	const slices = 10
	frame := transport.Frame{Class: transport.Bulk, Data: make([]byte, slices*links.SliceBytes)}
	require.True(t, accepts.Send(transporttest.PeerOf(keys[1]), frame))
	require.Equal(t, len(frame.Data), <-got)
	require.EqualValues(t, slices, server.writes.Load()-before)
}

// However the bytes of TLS records arrive, the scanner stops at the end of each.
func TestRecordScanner(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var wire []byte
		var ends, got []int
		for _, size := range rapid.SliceOfN(rapid.SampledFrom([]int{0, 1, 5, 255, 256, 700}), 1, 5).Draw(t, "sizes") {
			wire = binary.BigEndian.AppendUint16(append(wire, 23, 3, 3), uint16(size))
			wire = append(wire, bytes.Repeat([]byte{0xff}, size)...)
			ends = append(ends, len(wire))
		}
		var r recordScanner
		for at := 0; at < len(wire); {
			n := rapid.SampledFrom([]int{1, 3, 300, 2000}).Draw(t, "read")
			at += r.advance(wire[at:min(at+n, len(wire))])
			if r.header == 0 {
				got = append(got, at)
			}
		}
		require.Equal(t, ends, got)
	})
}

// crypto/tls would keep a long certificate for as long as the link lasts (spec D1).
func TestLongCertificateIsRefused(t *testing.T) {
	s := newFixture(t, nil)
	id, err := newIdentity(attacker, false)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: slices.Repeat([]string{"example.com"}, 2000)}
	long, err := x509.CreateCertificate(nil, template, template, attacker.Public(), attacker)
	require.NoError(t, err)
	id.config.Certificates[0].Certificate[0] = long

	_, _ = id.dial(t.Context(), s.connect(), s.victim.self, allowProof) // the dialler's part may end before the refusal

	s.requireRefused(transport.ReasonHandshake, 1)
}

// greedyTLS reads without ever returning data, as crypto/tls does while it collects a handshake message.
type greedyTLS struct{ *socket }

func (g greedyTLS) Read([]byte) (int, error) {
	_, err := io.Copy(io.Discard, struct{ io.Reader }{g.socket})
	return 0, err
}

// After the handshake, a peer cannot make TLS collect much more than one record (spec D1).
func TestLongMessageAfterTheHandshake(t *testing.T) {
	record := append([]byte{23, 3, 3, 4, 0}, make([]byte, 1<<10)...)
	near, far := net.Pipe()
	require.NoError(t, far.Close())
	s := newSocket(near)
	s.records, s.unread = new(recordScanner), bytes.Repeat(record, 64)
	l := &link{socket: s, conn: greedyTLS{s}}

	_, err := l.Read(make([]byte, headerBytes))

	require.ErrorIs(t, err, errLongHandshake)
}

// Records that TLS writes on its own, such as answers to key updates, precede the next batch, and are bounded (spec
// D1).
func TestRecordsOfTheReader(t *testing.T) {
	s := newSocket(nil)
	s.establish(true, new(new(Config).withDefaults()))
	_, err := s.Write([]byte("answer, "))
	require.NoError(t, err)
	records, err := s.seal(s, nil, []byte("batch"))
	require.NoError(t, err)
	require.Equal(t, "answer, batch", string(records))

	_, err = s.Write(make([]byte, answersBytesMax))
	require.NoError(t, err)
	_, err = s.Write([]byte{0})
	require.ErrorIs(t, err, errKeyUpdates)
}

// Answers to key updates are bounded while a batch is being encrypted too (spec D1).
func TestRecordsDuringABatch(t *testing.T) {
	s := newSocket(nil)
	s.establish(false, new(new(Config).withDefaults()))

	_, err := s.seal(s, make([]byte, sealedBytesMax), []byte{0})

	require.ErrorIs(t, err, errKeyUpdates)
}

// A link reads only under a deadline, or a silent peer could hold it permanently.
func TestNoReadWithoutADeadline(t *testing.T) {
	s := newSocket(&scriptedConn{input: [][]byte{ping}, failAt: 1})
	s.establish(true, new(new(Config).withDefaults()))

	_, err := s.Read(make([]byte, headerBytes))

	require.Error(t, err)
}

// A read that fails returns its error, and not the outcome of the read before it.
func TestReadAfterClose(t *testing.T) {
	l := listen(t)
	defer l.Close()
	far, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	defer far.Close()
	near, err := l.Accept()
	require.NoError(t, err)
	s := newSocket(near)
	s.establish(true, new(new(Config).withDefaults()))
	_, err = far.Write([]byte{1})
	require.NoError(t, err)
	_, err = s.Read(make([]byte, 1))
	require.NoError(t, err)

	require.NoError(t, s.Close())
	_, err = s.Read(make([]byte, 1))

	require.ErrorIs(t, err, net.ErrClosed)
}
