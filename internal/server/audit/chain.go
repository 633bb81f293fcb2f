package audit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// decidedChain finds out which decided blocks a log holds. It is given blocks and certificates in the order of writing,
// so a block that was refetched arrives after the certificates above it. It keeps a block only until a certificate has
// been traced through it.
type decidedChain struct {
	top        message.Point                // the highest certified point
	spans      []span                       // the parts below top that are not traced yet, in ascending order
	links      map[message.Digest]chainLink // the blocks in spans and above top, by the chain that ends with them
	operations int                          // in the traced blocks
	sought     message.Point                // gets its Chain once a certificate has been traced to its Seq
}

// pass takes a point of the decided chain.
func (c *decidedChain) pass(p message.Point) {
	if p.Seq == c.sought.Seq {
		c.sought = p
	}
}

// span is the range of blocks after one decided point, up to and including another. from.Chain is zero if it is
// unknown.
type span struct{ from, to message.Point }

// chainLink is what the audit keeps of a block.
type chainLink struct {
	parent     message.Digest
	seq        message.Seq
	operations int
}

// spanOf returns the index of the span that contains a block, or -1.
func (c *decidedChain) spanOf(seq message.Seq) int {
	i, _ := slices.BinarySearchFunc(c.spans, seq, func(s span, seq message.Seq) int { return cmp.Compare(s.to.Seq, seq) })
	if i == len(c.spans) || seq <= c.spans[i].from.Seq {
		return -1
	}
	return i
}

// wants reports whether a block may still become part of the chain.
func (c *decidedChain) wants(seq message.Seq) bool { return seq > c.top.Seq || c.spanOf(seq) >= 0 }

// add records a block under the digest of the chain that ends with it.
func (c *decidedChain) add(chain message.Digest, b chainLink) {
	if c.wants(b.seq) {
		c.links[chain] = b
	}
}

// certify records a point that a certificate proves to be decided. It returns an error if two certificates contradict
// each other.
func (c *decidedChain) certify(p message.Point) error {
	if p.Seq == c.top.Seq && p != c.top { // no span may be left in which trace would notice it
		return contradiction(p.Seq)
	}
	if p.Seq > c.top.Seq {
		c.spans, c.top = append(c.spans, span{c.top, p}), p
	} else if i := c.spanOf(p.Seq); i >= 0 {
		c.spans = slices.Replace(c.spans, i, i+1, span{c.spans[i].from, p}, span{p, c.spans[i].to})
	}
	c.pass(p)
	return c.trace()
}

// trace shortens each span from its upper end, by following the parent digests of the known blocks.
func (c *decidedChain) trace() (err error) {
	for i := range c.spans {
		s := &c.spans[i]
		for b, ok := c.links[s.to.Chain]; ok && s.to.Seq > s.from.Seq; b, ok = c.links[s.to.Chain] {
			s.to = message.Point{Seq: s.to.Seq - 1, Chain: b.parent}
			c.pass(s.to)
			c.operations += b.operations
		}
		if s.to.Seq == s.from.Seq && s.to != s.from && !s.from.Chain.IsZero() {
			err = contradiction(s.from.Seq)
		}
	}
	c.spans = slices.DeleteFunc(c.spans, func(s span) bool { return s.to.Seq == s.from.Seq })
	maps.DeleteFunc(c.links, func(_ message.Digest, b chainLink) bool { return !c.wants(b.seq) })
	return err
}

func contradiction(seq message.Seq) error {
	return fmt.Errorf("the certificates contradict each other: they name two chains for block %d", seq)
}

// gaps returns the decided blocks that cannot be traced, together with all blocks below first.
func (c *decidedChain) gaps(first message.Seq) (list []recovery.Range) {
	if first > 1 {
		list = append(list, recovery.Range{First: 1, Last: first - 1})
	}
	for _, s := range c.spans {
		if n := len(list); n > 0 && list[n-1].Last >= s.from.Seq {
			list[n-1].Last = max(list[n-1].Last, s.to.Seq)
		} else {
			list = append(list, recovery.Range{First: s.from.Seq + 1, Last: s.to.Seq})
		}
	}
	return list
}

// lacksAny reports whether a block from first to last cannot be traced.
func (c *decidedChain) lacksAny(first, last message.Seq) bool {
	return slices.ContainsFunc(c.spans, func(s span) bool { return s.from.Seq < last && first <= s.to.Seq })
}
