package session

import (
	"crypto/sha256"
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Each kind of hashed input starts with a different byte, so that none can be taken for another.
const (
	hashSession byte = 0
	hashNode    byte = 1
	hashTable   byte = 2
)

const digestDomain = "twothirds session table 1"

// Digest returns the digest of everything that decides future outcomes: limits, sessions, their order of last use, and
// cached replies (spec C1). It is equal on all replicas that applied the same log, also after restoring a snapshot. A
// mirror's digest differs from its executor's.
//
// It is the root of a Merkle tree over the slots. A session's slot is a function of the log, so the leaves have a fixed
// order, and the digest is as collision-resistant as SHA-256. A sum of hashes would also be cheap to update, but an
// attacker who chooses many of its terms can find collisions. The cost is one leaf and one path for each session
// changed since the last call, at most 2*Sessions nodes. Each result is hashed once.
func (t *Table) Digest() message.Digest {
	t.growTree()
	slices.Sort(t.dirty)
	for _, slot := range t.dirty {
		s := t.slots[slot]
		t.tree[0][slot] = t.hashSession(s)
		s.dirty = false
	}
	nodes := t.dirty
	for row := 1; row < len(t.tree); row++ {
		nodes = t.hashParents(row, nodes)
	}
	t.dirty = t.dirty[:0]
	return t.hashTable()
}

// growTree extends the tree to all slots. Nodes without any slot below them are omitted and count as zero.
func (t *Table) growTree() {
	if t.tree == nil {
		most := t.cfg.Sessions
		if t.level > 0 {
			most = 2 * SessionsMax // with any number of members
		}
		t.tree = make([][]message.Digest, 1+bits.Len(uint(most-1)))
	}
	width := len(t.slots)
	for row, nodes := range t.tree {
		if more := width - len(nodes); more > 0 {
			t.tree[row] = append(nodes, make([]message.Digest, more)...)
		}
		width = (width + 1) / 2
	}
}

// hashParents hashes the parents, on the given row, of ascending nodes of the row below, and returns the parents in the
// same array.
func (t *Table) hashParents(row int, nodes []uint32) []uint32 {
	n, below := 0, t.tree[row-1]
	for _, node := range nodes {
		parent := node / 2
		if n > 0 && nodes[n-1] == parent {
			continue
		}
		var b [1 + 2*len(message.Digest{})]byte
		b[0] = hashNode
		copy(b[1:], below[2*parent][:])
		if right := 2*parent + 1; int(right) < len(below) {
			copy(b[1+len(message.Digest{}):], below[right][:])
		}
		t.tree[row][parent] = sha256.Sum256(b[:])
		nodes[n] = parent
		n++
	}
	return nodes[:n]
}

// hashSession hashes a session as the snapshot contains it, but with the digests of results.
func (t *Table) hashSession(s *session) message.Digest {
	b := append(t.scratch[:0], hashSession)
	b = s.appendHead(b, t.level)
	for _, c := range s.replies.live() {
		if c.digest.IsZero() {
			c.digest = sha256.Sum256(c.Result)
		}
		b = c.appendHead(b)
		b = append(b, c.digest[:]...)
	}
	t.scratch = b
	return sha256.Sum256(b)
}

// hashTable hashes the root together with the limits and the number of slots. An empty subtree is zero, which no hash
// is.
func (t *Table) hashTable() message.Digest {
	b := append(t.scratch[:0], hashTable)
	b = append(b, digestDomain...)
	b = t.cfg.append(b)
	b = binary.BigEndian.AppendUint32(b, uint32(len(t.slots)))
	var root message.Digest
	if len(t.slots) > 0 {
		root = t.tree[len(t.tree)-1][0]
	}
	b = append(b, root[:]...)
	if t.level > 0 {
		b = t.appendLevel(b)
	}
	if t.holdsOffers() {
		b = binary.BigEndian.AppendUint32(b, t.versions.last)
	}
	if t.members.changed() {
		b = t.members.append(b)
	}
	t.scratch = b
	return sha256.Sum256(b)
}
