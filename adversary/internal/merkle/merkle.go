// Package merkle follows the path of a piece, for the forger and for the oracle that rechecks admitted messages. It does not
// call the engine's own check, so a mistake in that check cannot hide itself.
package merkle

import "github.com/twothirds-bft/twothirds/pbft/message"

// RootOf returns the root to which the data and the path of a piece lead.
func RootOf(p *message.Piece) message.Digest {
	leaf := &message.Piece{Data: p.Data}
	message.SealPieces([]*message.Piece{leaf})
	node := leaf.Root
	for level, sibling := range p.Path {
		if p.Index>>level&1 == 0 {
			node = node.Extend(sibling)
		} else {
			node = sibling.Extend(node)
		}
	}
	return node
}
