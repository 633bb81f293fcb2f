package pulls

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A view may inherit a window of undecided blocks that were withheld from this replica. Ordinary pulls would spend most
// of the term on round trips, so it pulls ranges of them in parallel, within the window of prefetching. No certificate
// of a decision exists yet, so it first pulls the headers, which name the end of each range (spec N9).
//
// Ordinary pulls go on meanwhile, so the replica makes progress even if no range arrives.

// inheritedEnd returns the last block that the next decision needs: the base, or a PC for this replica's NEW-VIEW.
func (c *Puller) inheritedEnd() message.Point {
	if pc, _ := c.unavailableCert(); pc != nil {
		return pc.Point()
	}
	return c.Base()
}

// pullInherited asks for the inherited blocks that are neither here nor requested, as far as the window allows.
func (c *Puller) pullInherited() {
	a := &c.prefetch
	end := c.inheritedEnd()
	decided := c.peers.KnownDecided()
	if end.Seq <= decided+c.ordinaryGap() || end.Seq > c.High() {
		return
	}
	blocks, below := c.KnownSuffix(end, decided)
	for c.rangeFits() {
		want, ok := c.nextInheritedRange(blocks, below, decided)
		if !ok {
			return
		}
		i := a.nextMember(func(i int) bool { return i != c.Self && c.peers.Of(i).Status.Tip >= want.Want.Seq }, c.Now)
		if i < 0 {
			return
		}
		c.sendRangePull(i, &want)
	}
}

// nextInheritedRange returns the pull for the highest headers that are missing below some blocks, or else for the
// lowest missing bodies.
func (c *Puller) nextInheritedRange(blocks []*kernel.Block, below message.Point, decided message.Seq) (message.Fetch, bool) {
	a := &c.prefetch
	requested := func(s message.Seq) bool { return a.requestedTo(s-1, c.Now) >= s }
	if below.Seq > decided {
		from := below.Seq - min(below.Seq-decided, AnswerBlocks)
		return message.Fetch{From: message.Point{Seq: from}, Want: below}, !requested(below.Seq)
	}
	wanted := func(n *kernel.Block) bool { return n.Payload() == nil && !requested(n.Point().Seq) }
	k := slices.IndexFunc(blocks, wanted)
	if k < 0 {
		return message.Fetch{}, false
	}
	first := blocks[k]
	want := message.Fetch{From: message.Point{Seq: first.Point().Seq - 1}, Want: first.Point(), Bodies: true}
	size := first.Size()
	a.block = size
	for _, n := range blocks[k+1:] {
		size += n.Size()
		if size > a.answer() || !wanted(n) {
			break
		}
		want.Want = n.Point()
	}
	return want, true
}

// answeredBy reports whether m answers this pull of inherited blocks. Its blocks and links must lead to the requested
// block. Headers do not answer a pull of bodies, so their sender times out. Bodies do not answer a pull of headers,
// because they belong to an ordinary pull, which would otherwise never advance.
func (q *rangePull) answeredBy(m *message.Blocks) bool {
	if !q.inherited() || q.from != m.From.Seq || len(m.Blocks) == 0 {
		return false
	}
	headers := m.Blocks[0].Payload == nil
	return headers == q.headers && topOf(m) == message.Point{Seq: q.to, Chain: q.chain}
}

// takeInherited applies the answer to a pull of inherited blocks, and reports whether v is one.
func (c *Puller) takeInherited(i int, v message.Verified, advance func()) bool {
	m := blocksOf(v)
	if !slices.ContainsFunc(c.prefetch.pullsTo(i), func(q rangePull) bool { return q.answeredBy(m) }) {
		return false
	}
	c.noteRangeAnswer(i, m)
	c.applyAnswer(&openPull{kind: needBodies}, v, advance)
	c.Actions.Keep(topOf(m), m.From.Seq)
	c.pullInherited()
	return true
}
