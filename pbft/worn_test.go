package pbft_test

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/tcp"
)

// Links whose keys are used up begin anew under load, and each operation is executed once.
func TestLinksBeginAnewUnderLoad(t *testing.T) {
	longtest.Slow(t)
	const ops = 60
	var c *cluster
	var ends []*tcp.Endpoint
	var listeners []net.Listener
	c = newCluster(t, 4, func(cfg *pbft.Config) {
		key := c.keys[cfg.Self]
		cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			links := transport.Config{Members: c.members, Handler: h, OnUp: up}
			e, err := tcp.New(tcp.Config{
				Config: links, Key: key.TLSKey(), Listener: listeners[cfg.Self], KeyBytesMax: 30 << 10, BackoffMax: 50 * time.Millisecond,
			})
			ends = append(ends, e)
			return e, err
		}
	})
	for _, key := range c.keys {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		listeners = append(listeners, l)
		c.members[key.Public()] = l.Addr().String()
	}
	c.startAll()
	worn := func() (n uint64) {
		for _, e := range ends {
			n += e.Refused()[transport.ReasonWorn]
		}
		return n
	}
	var want uint64
	for worn() < 10 {
		c.load(int(want%4), ops)
		for k := range ops {
			want += uint64(len(fmt.Sprint("op ", k)))
		}
	}
	c.settle()
	sum, _ := c.apps[0].state()
	require.Equal(t, want, sum)
}
