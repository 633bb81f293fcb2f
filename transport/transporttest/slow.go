package transporttest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/transport"
)

const (
	fillerBytes = 64 << 10
	queueBytes  = 1 << 20
)

var slowLimits = transport.Limits{FrameBytesMax: queueBytes, QueueBytesMax: queueBytes, QueueFramesMax: 64}

// fillQueues sends bulk frames to a peer whose Handler is blocked until Send keeps refusing them, and returns how many
// were accepted.
func (n *node) fillQueues(to *node) (accepted int) {
	n.t.Helper()
	filler := bulk([]byte(strings.Repeat("f", fillerBytes)))
	still := 0
	n.eventually(func() bool {
		still++
		for n.Send(to.key, filler) {
			accepted++
			still = 0
		}
		return still > 50
	}, "a peer that takes nothing makes Send refuse")
	return accepted
}

// A peer that stops reading costs no more than the memory of its queues and affects no other peer. Every frame that
// Send accepted arrives once it reads again.
func testSlowPeerIsBounded(t *testing.T, f Fabric) {
	nodes := cluster(t, f, 3, slowLimits)
	a, stuck, live := nodes[0], nodes[1], nodes[2]
	release := stuck.blockHandler(a.key)
	accepted := a.fillQueues(stuck)
	for i := 0; a.Send(stuck.key, control(fmt.Sprint(i))); i++ {
		accepted++
		require.LessOrEqual(t, i, slowLimits.QueueFramesMax, "frames are bounded, however small")
	}
	l, _ := a.link(stuck.key)
	require.LessOrEqual(t, l.QueuedBytes, 2*queueBytes, "QueueBytesMax bounds the queue of each class")
	require.Greater(t, l.QueuedBytes, queueBytes/2, "Link.QueuedBytes counts a full queue")
	require.Positive(t, l.Dropped, "Link.Dropped counts the refused frames")

	for i := range 100 {
		a.send(live, control(fmt.Sprint(i)))
		live.awaitFrames(a.key, i+1)
	}
	stuck.send(a, control("others are heard by the stuck one's sender"))
	a.awaitFrames(stuck.key, 1)

	release()
	require.Len(t, stuck.awaitFrames(a.key, accepted), accepted)
	a.eventually(func() bool { l, _ = a.link(stuck.key); return l.QueuedBytes == 0 }, "queue drains")
	require.Zero(t, l.QueuedFrames, "Link.QueuedFrames is zero once the queue has drained")
}

// Frames queued when a link goes down are lost and counted; the new link begins with an empty queue (spec S2).
func testLostWithLink(t *testing.T, f Fabric) {
	nodes := cluster(t, f, 2, slowLimits)
	a, b := nodes[0], nodes[1]
	release := b.blockHandler(a.key)
	a.fillQueues(b)
	before, _ := a.link(b.key)
	require.Positive(t, before.QueuedFrames, "Link.QueuedFrames counts a full queue")
	f.Cut(a.key, b.key)
	a.eventually(func() bool {
		l, _ := a.link(b.key)
		return !l.Connected && l.Dropped == before.Dropped+uint64(before.QueuedFrames) && l.QueuedFrames == 0
	}, "the queue is lost")
	f.Heal(a.key, b.key)
	a.eventually(func() bool { return a.Send(b.key, control("fresh")) }, "comes up")
	release()
	b.eventually(func() bool { return slices.Contains(b.received(a.key), "fresh") }, "goes on")
}

// A newer frame of a slot replaces the older one and keeps its position in the queue (spec D1).
func testSupersede(t *testing.T, f Fabric) {
	nodes := cluster(t, f, 2, slowLimits)
	a, b := nodes[0], nodes[1]
	release := b.blockHandler(a.key)
	accepted := a.fillQueues(b)
	vote := func(slot uint64, data string) transport.Frame {
		return transport.Frame{Slot: slot, Data: []byte(data)}
	}
	a.send(b, vote(1, "prepare 1"))
	a.send(b, control("answer"))
	a.send(b, vote(2, "commit 1"))
	for i := 2; i <= 1000; i++ {
		a.send(b, vote(1, fmt.Sprint("prepare ", i)))
	}
	require.False(t, a.Send(b.key, transport.Frame{Class: transport.Bulk, Slot: 1, Data: make([]byte, fillerBytes)}),
		"slots of one class say nothing about the other's")
	l, _ := a.link(b.key)
	require.EqualValues(t, 999, l.Superseded, "Link.Superseded counts the replaced frames")

	release()
	got := slices.DeleteFunc(b.awaitFrames(a.key, accepted+3), func(s string) bool { return len(s) == fillerBytes })
	require.Equal(t, []string{"prepare 1000", "answer", "commit 1"}, got)
}

// A control frame overtakes all bulk that has not left the queue (spec D2).
func testControlGoesFirst(t *testing.T, f Fabric) {
	nodes := cluster(t, f, 2, slowLimits)
	a, b := nodes[0], nodes[1]
	release := b.blockHandler(a.key)
	accepted := a.fillQueues(b)
	l, _ := a.link(b.key)
	a.send(b, control("vote"))
	release()
	before := slices.Index(b.awaitFrames(a.key, accepted+1), "vote")
	require.LessOrEqual(t, before, accepted-l.QueuedFrames+1)
}

// An endpoint need not report Link.Arriving. If it does, the report ends with the frame or with its link, because a
// replica waits for it.
func testArrivingEnds(t *testing.T, f Fabric) {
	nodes := cluster(t, f, 2, slowLimits)
	a, b := nodes[0], nodes[1]
	idle := func() bool {
		l, _ := b.link(a.key)
		return !l.Arriving
	}

	a.send(b, bulk(make([]byte, queueBytes)))
	b.awaitFrames(a.key, 1)
	b.eventually(idle, "nothing arrives after the last frame")

	release := b.blockHandler(a.key)
	a.fillQueues(b)
	f.Cut(a.key, b.key)
	release()
	b.eventually(idle, "nothing arrives over a link that is down")
}
