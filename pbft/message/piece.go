package message

import "math/bits"

// PieceLevel is the feature level from which a primary may disperse its blocks (spec P2).
const PieceLevel = 2

// Piece is one backup's part of an erasure-coded BODY frame. The primary of View sends it to that backup, which
// forwards it unchanged to the other backups. It is not signed (spec P3).
type Piece struct {
	Epoch Epoch
	View  View
	Seq   Seq
	Size  uint32   // of the BODY frame, in bytes
	Index uint32   // the backup's position among the members without the primary
	Root  Digest   // of the Merkle tree over the Data of all pieces
	Path  []Digest // the siblings on the way from Data to Root
	Data  []byte
}

// Kind implements Message.
func (*Piece) Kind() Kind { return KindPiece }

// bodyHeadMax bounds the bytes of a BODY frame beside its payload.
const bodyHeadMax = 256

// treeDepth returns the length of every path. The members fix it, so a leaf cannot pass for an inner node.
func treeDepth(pieces int) int { return bits.Len(uint(pieces - 1)) }

func (m *Piece) leaf() Digest { return hashFor(len(m.Data)).digest(m.Data) }

// SealPieces sets Index, Root and Path in all pieces of one body, which must be in order.
func SealPieces(list []*Piece) {
	depth := treeDepth(len(list))
	tree := make([]Digest, 2<<depth) // node i has the children 2i and 2i+1
	for i, p := range list {
		tree[1<<depth+i] = p.leaf()
	}
	for i := 1<<depth - 1; i > 0; i-- {
		tree[i] = tree[2*i].Extend(tree[2*i+1])
	}
	for i, p := range list {
		p.Index, p.Root, p.Path = uint32(i), tree[1], make([]Digest, depth)
		for d := range p.Path {
			p.Path[d] = tree[(1<<depth+i)>>d^1]
		}
	}
}

// checkPiece checks a piece's bounds, and that its root covers its data at its index (spec P3).
func (d *Door) checkPiece(m *Piece) error {
	pieces := d.members.Len() - 1
	switch {
	case m.Epoch != d.members.epoch:
		return ErrEpoch
	case !isBlock(m.Seq), m.Size == 0, int64(m.Size) > int64(d.limits.PayloadBytes)+bodyHeadMax,
		m.Index >= uint32(pieces), len(m.Path) != treeDepth(pieces):
		return ErrForm
	}
	node := m.leaf()
	for level, sibling := range m.Path {
		if m.Index>>level&1 == 0 {
			node = node.Extend(sibling)
		} else {
			node = sibling.Extend(node)
		}
	}
	if node != m.Root {
		return ErrForm
	}
	return nil
}
