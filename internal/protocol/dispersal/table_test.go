package dispersal

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

type backup struct{ Table }

func (c cluster) backup(self int) *backup {
	r := new(backup)
	r.Move(c.window(self))
	return r
}

// from adds the piece of a list that each sender is meant to send.
func (r *backup) from(list []*message.Piece, senders ...int) Work {
	c := CodeOf(r.window.Members, list[0].View)
	for _, from := range senders {
		for i, p := range list {
			if c.member(i) == from || c.member(i) == r.window.Self && from == c.primary {
				r.Add(message.ReplicaID(from), p)
			}
		}
	}
	return r.Take(everybody)
}

func (r *backup) move(edit func(*Window)) Work {
	w := r.window
	edit(&w)
	r.Move(w)
	return r.Take(everybody)
}

func TestForwardsAndDecodesOnce(t *testing.T) {
	c := newCluster(t, equal(7)...)
	r, list := c.backup(3), c.pieces(body(0, 1, 1000))
	require.Equal(t, Work{Forward: []Send{{list[2], []message.ReplicaID{4, 5, 6, 1, 2}}}}, r.from(list, 0))
	require.Zero(t, r.from(c.pieces(body(0, 1, 999)), 0))
	require.Zero(t, r.from(list, 1, 1, 2, 2))
	require.Len(t, r.from(list, 6).Decode, 1)
	require.Zero(t, r.from(list, 0, 1, 2, 4, 5, 6))
	require.Zero(t, r.Bytes())
}

// Others depend on a backup's piece, even if the backup itself does not (spec P3).
func TestForwardsWhatItDoesNotNeed(t *testing.T) {
	c := newCluster(t, equal(4)...)
	r := c.backup(1)
	r.move(func(w *Window) { w.Held = 5 })
	for _, s := range []message.Seq{3, 2, 100, 37} {
		require.Len(t, r.from(c.pieces(body(0, s, 1000)), 0, 0).Forward, 1, s)
	}
	require.Zero(t, r.from(c.pieces(body(0, 3, 1000)), 0))
	require.Zero(t, r.Bytes())

	r.Add(0, c.pieces(body(0, 101, 1000))[0])
	work := r.Take(func(member int, _ message.Seq) bool { return member != 2 })
	require.Equal(t, []message.ReplicaID{3}, work.Forward[0].To)
}

func TestObserverOnlyDecodes(t *testing.T) {
	c := newCluster(t, 1, 1, 1, 1, 0)
	work := c.backup(4).from(c.pieces(body(0, 1, 1000)), 0, 1)
	require.Len(t, work.Decode, 1)
	require.Empty(t, work.Forward)
}

// Members 3 to 6 are faulty. They are more than k = 2, but no weak quorum (spec P3).
func TestOnlyAWeakQuorumSpeaksForThePrimary(t *testing.T) {
	c := newCluster(t, 3, 3, 3, 1, 1, 1, 0)
	list, forged := c.pieces(body(0, 1, 1000)), c.pieces(body(0, 1, 999))
	r := c.backup(1)
	require.Zero(t, r.from(forged, 3, 4, 5, 6))
	work := r.from(list, 0, 2)
	require.False(t, work.Equivocated)
	_, err := work.Decode[0].Run(c.validate)
	require.NoError(t, err)

	require.Len(t, c.backup(1).from(list, 2, 3).Decode, 1, "the replica's own piece may be lost")

	r = c.backup(1)
	r.from(forged, 2)
	r.from(c.pieces(body(0, 1, 998)), 3)
	require.True(t, r.from(list, 0).Equivocated)
}

func TestMisplacedPiecesAreIgnored(t *testing.T) {
	c := newCluster(t, equal(4)...)
	r, list := c.backup(1), c.pieces(body(0, 1, 1000))
	long, foreign := *list[1], *list[1]
	long.Size, foreign.Epoch = 1, 2
	r.Add(0, list[1])
	r.Add(1, list[0])
	r.Add(2, list[2])
	r.Add(9, list[2])
	r.Add(2, &long)
	r.Add(2, &foreign)
	require.Zero(t, r.from(c.pieces(body(1, 1, 1000)), 2), "this replica leads that view")
	require.Zero(t, r.Bytes())
}

// The root does not cover the size, so a relay could otherwise have a true body cut short and the primary blamed.
func TestOtherEncodingsDoNotMatch(t *testing.T) {
	c := newCluster(t, equal(4)...)
	list := c.pieces(body(0, 1, 1000))
	list[1].Size--
	list[2].Root[0]++
	require.Empty(t, c.backup(1).from(list, 0, 2, 3).Decode)
}

// Spec P4.
func TestPiecesWaitForTheirViewAndWindow(t *testing.T) {
	c := newCluster(t, equal(4)...)
	r := c.backup(1)
	require.Len(t, r.from(c.pieces(body(0, 1, 1000)), 0, 2).Decode, 1)
	r.from(c.pieces(body(0, 2, 1000)), 2)
	require.Zero(t, r.from(c.pieces(body(3, 1, 1000)), 0, 2, 3))
	require.Zero(t, r.from(c.pieces(body(3, 9, 1000)), 0, 2))
	work := r.move(func(w *Window) { w.View = 3 })
	require.Len(t, work.Forward, 1)
	require.Len(t, work.Decode, 1)
	require.Len(t, r.move(func(w *Window) { w.High = 9 }).Decode, 1)
	require.Zero(t, r.from(c.pieces(body(0, 3, 1000)), 0, 2))
	require.Zero(t, r.Bytes())

	r.from(c.pieces(body(3, 4, 1000)), 2)
	r.Move(newCluster(t, equal(5)...).window(1))
	require.Zero(t, r.Bytes(), "the members have changed")
}

// Spec P4.
func TestEachSenderIsBounded(t *testing.T) {
	c := newCluster(t, equal(4)...)
	r, list := c.backup(1), c.pieces(body(0, 1, 1000))
	r.move(func(w *Window) { w.Bytes = 3500 })
	for v := range message.View(20) {
		for s := range message.Seq(20) {
			r.from(c.pieces(body(v, 1+s/2, 1000)), 3)
			r.from(c.pieces(body(v+message.View(s), 1, 1000)), 3)
		}
	}
	require.Equal(t, 3*len(list[0].Data), r.Bytes())
	require.Len(t, r.from(list, 0, 2).Decode, 1, "other senders have their own bound")
	r.move(func(w *Window) { w.Held = 7 })
	r.from(c.pieces(body(0, c.window(1).Ahead+1, 1000)), 3)
	require.Equal(t, make([]int, 4), r.charged)
	require.Empty(t, r.slots)
}

// Whatever a faulty relay sends, the body arrives once, and the primary is not blamed (spec P3).
func FuzzRelay(f *testing.F) {
	c, b := newCluster(f, equal(4)...), body(0, 1, 100)
	list := c.pieces(b)
	for _, p := range append(c.pieces(body(4, 1, 99)), list...) {
		frame, err := wire.Append(nil, p)
		require.NoError(f, err)
		f.Add(frame, false)
		f.Add(frame, true)
	}
	f.Fuzz(func(t *testing.T, frame []byte, seal bool) {
		m, _ := wire.Decode(frame)
		p, ok := m.(*message.Piece)
		if !ok {
			return
		}
		if seal {
			message.SealPieces([]*message.Piece{{}, {}, p})
		}
		r := c.backup(1)
		r.from(list, 0)
		if _, err := c.door.Verify(3, p); err == nil {
			r.Add(3, p)
		}
		work := r.from(list, 2)
		require.False(t, work.Equivocated)
		require.Len(t, work.Decode, 1)
		v, err := work.Decode[0].Run(c.validate)
		require.NoError(t, err)
		require.Equal(t, b, v.Message())
	})
}

// A faulty primary has millions of old seqs under which to send pieces that are of no block (spec P4).
func TestForwardingFollowsDecisions(t *testing.T) {
	c := newCluster(t, equal(4)...)
	r, s := c.backup(1), message.Seq(0)
	r.move(func(w *Window) { w.Held, w.Bytes = 1000, 30000 })
	forwarded := func(v message.View) (count int) {
		for range 20 {
			s++
			count += len(r.from(c.pieces(body(v, s, 10000)), 0).Forward)
		}
		return count
	}
	r.Decided(1 << 20)
	require.Equal(t, 3, forwarded(0), "earlier decisions are not saved up")
	r.Decided(10000)
	require.Equal(t, 2, forwarded(0))
	r.move(func(w *Window) { w.View = 4 })
	require.Equal(t, 3, forwarded(4), "each view begins anew")
}

// A faulty member may send pieces in a view that has no usable code (spec P1).
func TestPiecesWithoutACodeAreIgnored(t *testing.T) {
	for _, powers := range [][]uint64{{9, 1, 1, 1}, equal(3)} {
		r := newCluster(t, powers...).backup(1)

		r.Add(0, &message.Piece{Epoch: 1, Seq: 1, Size: 100, Data: make([]byte, 64)})

		require.Zero(t, r.Take(everybody), powers)
		require.Zero(t, r.Bytes(), powers)
	}
}

// The primary of view 3 is faulty, and gives its backups any roots. That must not get the correct primary of view 0
// blamed (spec P3).
func TestLaterViewDoesNotBlameThePrimary(t *testing.T) {
	c := newCluster(t, equal(4)...)
	current := c.pieces(body(0, 1, 1000))
	later := c.pieces(body(3, 1, 1000))

	t.Run("it repeats its root in this view", func(t *testing.T) {
		r, repeated := c.backup(1), *later[2]
		repeated.View = 0
		r.from(later, 2)

		r.Add(3, &repeated)

		require.Zero(t, r.Take(everybody))
	})
	t.Run("a weak quorum is ahead", func(t *testing.T) {
		r := c.backup(1)
		r.from(later, 2, 3)

		require.False(t, r.from(current, 0).Equivocated)
	})
	t.Run("the primary relays another root", func(t *testing.T) {
		c := newCluster(t, equal(7)...)
		r := c.backup(1)
		r.from(c.pieces(body(3, 1, 1000)), 0)
		r.from(c.pieces(body(3, 1, 999)), 2, 4, 5)

		require.False(t, r.from(c.pieces(body(0, 1, 1000)), 6).Equivocated)
	})
}

// A sender's piece of a later view replaces its earlier one, because pieces may overtake a NEW-VIEW (spec P4).
func TestLaterPieceReplacesAnEarlierOne(t *testing.T) {
	c := newCluster(t, equal(4)...)
	r := c.backup(1)
	r.from(c.pieces(body(0, 1, 1000)), 2)
	r.from(c.pieces(body(3, 1, 1000)), 2, 3)

	work := r.move(func(w *Window) { w.View = 3 })

	require.Len(t, work.Decode, 1)
}

// Within a view, moving the window neither loses work nor repeats it (spec P3, P4).
func TestMovingTheWindowKeepsWhatWasDone(t *testing.T) {
	c := newCluster(t, equal(4)...)
	r := c.backup(1)
	for _, s := range []message.Seq{1, 12} { // below and above both windows
		r.from(c.pieces(body(0, s, 1000)), 0)
		r.from(c.pieces(body(0, s, 999)), 2)
		require.True(t, r.from(c.pieces(body(0, s, 998)), 3).Equivocated)
	}
	list := c.pieces(body(0, 2, 1000))
	r.Add(0, list[0])

	work := r.move(func(w *Window) { w.High = 9 })

	require.Len(t, work.Forward, 1)
	require.False(t, work.Equivocated)
	require.Zero(t, r.from(list, 0))
}
