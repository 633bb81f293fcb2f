package main

import (
	"context"
	"errors"
	"net"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/tcp"
	"github.com/twothirds-bft/twothirds/transport/transporttest"
)

// BenchmarkVoteBehindBulk sends votes behind endless bulk data, to a member that reads 1 MB/s. It reports the median delay
// through a socket of its own, through the shared port, and through a port whose connections lack NetConn.
//
//	go test -C examples/orderer -run '^$' -bench Vote -benchtime 15x
func BenchmarkVoteBehindBulk(b *testing.B) {
	shared, hidden := share(newSocket(b)), share(newSocket(b))
	names := []string{"plain", "shared", "hidden"}
	var votes []func() time.Duration
	for _, l := range []net.Listener{newSocket(b), shared.listen(shared.consensus), hiding{hidden.listen(hidden.consensus)}} {
		votes = append(votes, busyLink(b, l))
	}

	delays := make([][]time.Duration, len(votes))
	for b.Loop() {
		for i, vote := range votes {
			delays[i] = append(delays[i], vote())
		}
	}

	for i, list := range delays {
		slices.Sort(list)
		b.ReportMetric(list[len(list)/2].Seconds()*1000, names[i]+"-ms")
	}
	b.ReportMetric(0, "ns/op")
}

// busyLink keeps a link full of bulk data, from a member that accepts on l. It returns a function that times one vote.
func busyLink(b *testing.B, l net.Listener) func() time.Duration {
	keys := transporttest.Keys(2)
	reader, writer := transporttest.PeerOf(keys[0]), transporttest.PeerOf(keys[1])
	bulk, vote := transport.Frame{Class: transport.Bulk, Data: make([]byte, 256<<10)}, transport.Frame{Data: make([]byte, 256)}
	bulkArrived, voteArrived := make(chan struct{}, 1), make(chan struct{}, 1)

	sender := newEndpoint(b, tcp.Config{Key: keys[1], Listener: l,
		Members: map[transport.Peer]string{reader: ""},
		Handler: func(transport.Peer, []byte) {},
		Limits:  transport.Limits{QueueBytesMax: 16 << 20}})
	newEndpoint(b, tcp.Config{Key: keys[0], Listener: newSocket(b), Dial: dialNarrow,
		Members: map[transport.Peer]string{writer: l.Addr().String()},
		Handler: func(_ transport.Peer, data []byte) {
			if len(data) == len(vote.Data) {
				voteArrived <- struct{}{}
				return
			}
			sender.Send(reader, bulk) // it takes the place of the one that has arrived
			select {
			case bulkArrived <- struct{}{}:
			default:
			}
		}})
	require.Eventually(b, func() bool { return sender.Send(reader, bulk) }, time.Minute, time.Millisecond)
	for range 32 {
		require.True(b, sender.Send(reader, bulk))
	}

	return func() time.Duration {
		<-bulkArrived
		began := time.Now()
		require.True(b, sender.Send(reader, vote))
		<-voteArrived
		return time.Since(began)
	}
}

func newEndpoint(b *testing.B, cfg tcp.Config) *tcp.Endpoint {
	e, err := tcp.New(cfg)
	require.NoError(b, err)
	b.Cleanup(func() { e.Close() })
	return e
}

// dialNarrow makes a connection that reads 1 MB/s. It has Ethernet's segments and a small buffer, so that the backlog
// is at the sender.
func dialNarrow(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := net.Dialer{Control: func(_, _ string, c syscall.RawConn) (err error) {
		_ = c.Control(func(fd uintptr) {
			err = errors.Join(
				syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 32<<10),
				syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 1460))
		})
		return err
	}}
	conn, err := dialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &narrow{Conn: conn, tick: time.Tick(4 * time.Millisecond)}, nil
}

type narrow struct {
	net.Conn
	tick <-chan time.Time
}

func (n *narrow) Read(b []byte) (int, error) {
	<-n.tick
	return n.Conn.Read(b[:min(len(b), 4000)])
}

// hiding accepts connections without the method NetConn.
type hiding struct{ net.Listener }

func (h hiding) Accept() (net.Conn, error) {
	conn, err := h.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return struct{ net.Conn }{conn}, nil
}
