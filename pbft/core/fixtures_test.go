package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

const (
	rateTrip  = 100 * clock.Millisecond // round trip to every peer
	rateBlock = 64 << 10
	msec      = clock.Millisecond
)

// rated returns the core of a member of a new cluster of n, in which member 0 is the primary.
func rated(t *testing.T, n, self int) *Core {
	t.Helper()
	ring, g := cryptotest.NewRing(1), message.Genesis{Name: "rate", Interval: 128}
	for i := range n {
		g.Members = append(g.Members, message.Member{ID: message.ReplicaID(i), Key: ring.Signer(i).Public(), Power: 1})
	}
	cluster, members, err := g.Cluster()
	require.NoError(t, err)
	root := message.Root(cluster)
	c, err := New(Config{Self: message.ReplicaID(self), Members: members, Root: root},
		Restored{Now: second(1), Bootstrap: true, State: HardState{Base: root, Tip: root, Low: root}})
	require.NoError(t, err)
	for i := range c.peers {
		c.peers[i].least = rateTrip
	}
	return c
}

// dispersing returns one of seven cores at the feature level of dispersal.
func dispersing(t *testing.T, self int) *Core {
	t.Helper()
	return startedAtLevel(t, 7, self, message.PieceLevel)
}

// startedAtLevel is like rated, for a cluster that begins at a feature level.
func startedAtLevel(t *testing.T, n, self int, level uint32) *Core {
	t.Helper()
	c, g := rated(t, n, self), message.Genesis{Interval: 128, Level: level}
	for i := range c.n {
		g.Members = append(g.Members, c.members.At(i))
	}
	cfg, err := session.Config{}.Agreed(&g)
	require.NoError(t, err)
	c.sessions = session.New(cfg)
	return c
}

// sized returns a block with one request of so many bytes.
func sized(seq message.Seq, bytes int) *node {
	return &node{
		point: message.Point{Seq: seq, Chain: message.Digest{byte(seq)}}, header: message.Header{Seq: seq, PayloadSize: uint32(bytes)},
		payload: &message.Payload{Requests: []message.Request{{Op: make([]byte, bytes)}}},
	}
}

// decideSized has c decide and hold one more block.
func decideSized(c *Core, bytes int) {
	n := sized(c.decided.Seq+1, bytes)
	c.nodes[n.point.Chain], c.own[n.point.Seq] = n, n.point.Chain
	c.decided, c.held, c.top = n.point, n.point.Seq, n.point.Seq
}

// submitSized gives a replica so many requests of rateBlock bytes, of different clients.
func submitSized(c *Core, count int) {
	for i := range count {
		r := message.Request{Type: message.RequestOperation, Client: message.PublicKey{byte(i)}, Session: message.SessionID{Seq: 1}, Number: 1, Op: make([]byte, rateBlock)}
		c.pool.toForward = append(c.pool.toForward, keyOf(&r))
		c.pool.add(&r, ownLink, true, c.now)
	}
}
