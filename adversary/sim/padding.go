package sim

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"sync"

	"github.com/twothirds-bft/twothirds/pbft/message"
	form "github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// Scenario.Padding puts whole chunks in front of each snapshot. They come from a fixed set that all runs share, so a
// large snapshot costs neither memory nor hashing until it is downloaded.

// paddingMost is the size of that set.
const paddingMost = 32

// paddingChunks returns the set twice in a row, so that a snapshot can begin anywhere in it. The chunks are overlapping
// windows of one buffer, and must not be changed.
var paddingChunks = sync.OnceValue(func() (list []transfer.Chunk) {
	buf := make([]byte, form.ChunkBytes+paddingMost)
	buf[paddingMost] = 1
	for i := range paddingMost {
		data := buf[i:][:form.ChunkBytes:form.ChunkBytes]
		list = append(list, transfer.Chunk{Digest: sha256.Sum256(data), Data: data})
	}
	return append(list, list...)
})

// paddingAt returns the first chunks of a block's snapshot. Snapshots of nearby blocks have some of them in common.
func (s *Scenario) paddingAt(seq message.Seq) []transfer.Chunk {
	if s.Padding == 0 {
		return nil
	}
	return paddingChunks()[seq%paddingMost:][:s.Padding]
}

// isPadding reports whether a chunk and its digest are from the set, which is much faster than to hash it.
func (s *Scenario) isPadding(c transfer.Chunk) bool {
	same := func(p transfer.Chunk) bool { return p.Digest == c.Digest && bytes.Equal(p.Data, c.Data) }
	return s.Padding > 0 && slices.ContainsFunc(paddingChunks(), same)
}

// outrunsDownload reports whether the run has had its load, and a replica downloads a padded snapshot. Each block
// replaces a chunk, so clients that went on sending until that replica is done could change the state faster than any
// link carries it.
func (w *World) outrunsDownload() bool {
	if w.sc.Padding == 0 || w.loaded() || len(w.oracle.chain) < max(w.sc.Until, w.sc.Decisions) {
		return false
	}
	return slices.ContainsFunc(w.hosts, func(h *host) bool { return h.running() && h.states.fetching != nil })
}
