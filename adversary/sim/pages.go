package sim

import (
	"bytes"
	"encoding/binary"
	"slices"

	"lukechampine.com/blake3"

	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has clients read long answers (spec Q6).

// Rare states of runs with Scenario.Pages.
const (
	readHashed = "long answer confirmed by hash"
	readSpared = "read sent to only a quorum"
)

// The query of a page is a mask of pageMaskBytes, and the length of its answer in two bytes.
const pageMaskBytes = 8

// withReads has clients read, and draws the further kinds of reads.
func (g *gen) withReads() {
	s := &g.s
	s.Reads, g.timed = true, true
	s.Pages = chance(g.src, "pages", 35)
	s.CertifiedReads = chance(g.src, "certified", 40)
}

// readsFor reports whether a run has the reads that a kind needs. It adds them only if the options ask for that kind.
func (g *gen) readsFor(kind string) bool {
	if !g.s.Reads && g.o.requests(&Fault{Name: kind, Group: kind}) {
		g.withReads()
	}
	return g.s.Reads
}

// drawQuery draws a query of the application. The first client mostly reads pages that are long enough for spares. The
// pages of the others are just too short or just long enough for a hash.
func (c *simClient) drawQuery() []byte {
	src := c.reading.src
	mask := oneOf(src, "query", queries[:]...)
	if !c.w.sc.Pages || !chance(src, "page", 85) {
		return mask
	}
	length := oneOf[uint16](src, "length", 511, 512, 512)
	if c.id == 0 {
		length = 8000
	}
	query := make([]byte, pageMaskBytes)
	copy(query, mask)
	return binary.BigEndian.AppendUint16(query, length)
}

// answerData returns the application's answer to a query in a state. Pages differ only in their last bytes.
func (w *World) answerData(state message.Digest, query []byte) []byte {
	if !w.sc.Pages || len(query) != pageMaskBytes+2 {
		return masked(state, query)
	}
	page := make([]byte, max(binary.BigEndian.Uint16(query[pageMaskBytes:]), pageMaskBytes))
	copy(page[len(page)-pageMaskBytes:], masked(state, query[:pageMaskBytes]))
	return page
}

// markSpares notes whether the first transmission of a linearizable read leaves out a voter.
func (c *simClient) markSpares(list []reads.Parcel) {
	for _, p := range list {
		if p.Read.ID <= c.reading.lastSent || p.Read.Stale || len(p.Read.Queries) == 0 {
			continue
		}
		c.reading.lastSent = p.Read.ID
		asked := c.model().powerIf(func(r int) bool {
			i := c.index(message.ReplicaID(r))
			return i >= 0 && slices.ContainsFunc(list, func(q reads.Parcel) bool { return q.Read.ID == p.Read.ID && q.To[i] })
		})
		c.w.Sometimes(readSpared, asked < c.model().total())
	}
}

func isHash(answer []byte) bool {
	return len(answer) == 1+len(message.Digest{}) && answer[0] == byte(message.AnswerHash)
}

// digestOf returns the digest of an encoded answer, which may have been replaced by its hash.
func digestOf(answer []byte) [32]byte {
	if isHash(answer) {
		return [32]byte(answer[1:])
	}
	return blake3.Sum256(answer)
}

// standsFor reports whether what a replica has sent is an answer or its hash.
func standsFor(sent, answer []byte) bool {
	return bytes.Equal(sent, answer) || isHash(sent) && digestOf(sent) == digestOf(answer)
}

// tail returns as much of an answer as traces show.
func tail(answer []byte) []byte { return answer[max(len(answer)-40, 0):] }
