package state_test

import (
	"bytes"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state/statetest"
	"github.com/twothirds-bft/twothirds/transport"
)

// routed sends the operation "stamp" only to one replica, once that is set.
type routed struct {
	client.Endpoint

	only atomic.Pointer[transport.Peer]
}

func (r *routed) Send(to transport.Peer, f transport.Frame) bool {
	if only := r.only.Load(); only != nil && bytes.Contains(f.Data, []byte("stamp")) {
		to = *only
	}
	return r.Endpoint.Send(to, f)
}

// The voters let pass what an observer forwards, so the observer must hold too (spec X19).
func TestObserverHolds(t *testing.T) {
	longtest.Slow(t)
	inVirtualCluster(t, freshSeats, func(c *virtualCluster) {
		key, route := statetest.Key("other client"), new(routed)
		other, err := client.New(client.Config{
			Genesis: c.genesis, Key: key, Logger: slog.New(slog.DiscardHandler),
			Connect: func(h transport.Handler, up func(transport.Peer)) (_ client.Endpoint, err error) {
				route.Endpoint, err = c.net.JoinClient(key.Public(), transport.Config{Members: c.peers, Handler: h, OnUp: up})
				return route, err
			},
		})
		require.NoError(t, err)
		defer other.Close()
		c.start(allFour...)
		change := &message.Change{From: other.Members().Digest(), To: slices.Clone(c.genesis.Members)}
		change.To[3].Power = 0
		for i := range 3 {
			require.NoError(t, change.Sign(other.Cluster(), message.ReplicaID(i), c.hosts[i].key))
		}
		require.NoError(t, other.Reconfigure(c.t.Context(), change, true))
		time.Sleep(time.Minute)
		route.only.Store(new(c.hosts[3].key.Public()))

		go func() { _, _ = other.Do(c.t.Context(), []byte("hold stamp 1h")) }()
		synctest.Sleep(5 * time.Second)
		require.Empty(t, c.read("stamp"))

		c.do("now")
		time.Sleep(time.Second)
		require.Equal(t, "held", c.read("stamp"))
	})
}
