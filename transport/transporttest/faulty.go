package transporttest

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/transport"
)

// incomingBytesMax is the receiver's limit in testIncomingFrameSizes. It is below all the default limits, which the
// sender has.
const incomingBytesMax = 100_000

// A faulty peer ignores the checks of Send, so the receiver must apply its own limits (spec D1). A correct endpoint with
// higher limits stands in for that peer. Each direction is tested, because a transport may have separate code for the
// connections that it dials and for those that it accepts.
func testIncomingFrameSizes(t *testing.T, f Fabric) {
	keys := Keys(8)
	member := func(i int, limits transport.Limits, members ...transport.Peer) *node {
		return join(t, f, Spec{Key: keys[i], Members: members, Limits: limits})
	}
	defaults, low := transport.Limits{}, transport.Limits{FrameBytesMax: incomingBytesMax}

	pair := PeersOf(keys[0:2])
	receiver := member(1, low, pair...)
	member(0, defaults, pair...).exceedLimit(receiver, "FrameBytesMax, from a member with a smaller key")

	pair = PeersOf(keys[2:4])
	sender := member(3, defaults, pair...)
	sender.exceedLimit(member(2, low, pair...), "FrameBytesMax, from a member with a larger key")

	receiver = member(4, transport.Limits{ClientFrameBytesMax: incomingBytesMax})
	joinClient(t, f, keys[5], receiver).exceedLimit(receiver, "ClientFrameBytesMax, from a client")

	low.ClientQueueBytesMax = incomingBytesMax // a client may apply either limit to replies
	sender = member(6, defaults)
	receiver = join(t, f, Spec{Key: keys[7], Members: PeersOf(keys[6:7]), DialOnly: true, Limits: low})
	sender.exceedLimit(receiver, "FrameBytesMax, at a client")
}

// exceedLimit sends a frame of each class that is one byte above the receiver's limit, and fails if any of it is
// delivered. The receiver may end the link for it. A later frame of the same class shows when it has been dealt with.
func (n *node) exceedLimit(to *node, limit string) {
	n.t.Helper()
	if !n.linksWith(to) {
		n.t.Skip("endpoints with different limits do not link")
	}
	for _, class := range []transport.Class{transport.Control, transport.Bulk} {
		if !n.Send(to.key, transport.Frame{Class: class, Data: make([]byte, incomingBytesMax+1)}) {
			n.t.Skip("Send refuses a frame that exceeds only the receiver's limit")
		}
		marker := fmt.Sprint("after class ", class)
		n.eventually(func() bool {
			n.Send(to.key, transport.Frame{Class: class, Data: []byte(marker)})
			return slices.Contains(to.received(n.key), marker)
		}, "frames arrive again after an oversize one, on the same link or a new one")
		for _, got := range to.received(n.key) {
			require.LessOrEqual(n.t, len(got), len(marker), "the Handler got a frame above %s, or a part of it", limit)
		}
	}
}

// linksWith is like awaitLink, but returns false instead of failing.
func (n *node) linksWith(p *node) bool {
	linked := func() bool { return n.connected(p.key) && p.connected(n.key) }
	return assert.Eventually(new(assert.CollectT), linked, Patience, pollInterval)
}

// An address carries no authority, so a dialler must reject any other key than the one that it wants (spec N8). That
// includes the key of another member, and holds for clients too.
func testDialledKey(t *testing.T, f Fabric) {
	redirector, ok := f.(Redirector)
	if !ok {
		t.Skip("the Fabric is no transporttest.Redirector, so it cannot put another key at a member's address")
	}
	keys := Keys(6) // the diallers have the smallest keys, so they dial first
	absent := PeerOf(keys[4])
	impostor := join(t, f, Spec{Key: keys[5]})
	redirector.Redirect(absent, impostor.key)
	for i, c := range []struct {
		who      string
		dialOnly bool
		members  []transport.Peer
	}{
		{"a member that reaches a stranger", false, []transport.Peer{PeerOf(keys[0]), absent}},
		{"a member that reaches another member", false, []transport.Peer{PeerOf(keys[1]), absent, impostor.key}},
		{"a client that reaches a stranger", true, []transport.Peer{absent}},
		{"a client that reaches another member", true, []transport.Peer{absent, impostor.key}},
	} {
		dialler := join(t, f, Spec{Key: keys[i], Members: c.members, DialOnly: c.dialOnly})
		deceived := func() bool {
			l, _ := dialler.link(absent)
			return l.Connected || l.Ups > 0 || dialler.upCount(absent) > 0 || len(dialler.received(absent)) > 0
		}
		dialler.eventually(func() bool {
			impostor.Send(dialler.key, control("forged"))
			l, _ := dialler.link(absent)
			return deceived() || errors.Is(l.LastErr, transport.ReasonIdentity)
		}, c.who+" reports ReasonIdentity in Link.LastErr")
		require.False(t, deceived(), "%s takes it for the member that it has dialled", c.who)
		require.NoError(t, dialler.Close())
	}
}
