package pool

import (
	"encoding/binary"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// workOf returns the number of operations or queries in a request, and 1 for any other request.
func workOf(r *message.Request) int {
	if !r.Type.Bundled() {
		return 1
	}
	return int(binary.BigEndian.Uint32(r.Op))
}

// Work returns the number of operations and queries in a block, as far as it is known (spec B5).
func Work(n *kernel.Block) int {
	if n.Notes.Work == 0 {
		for i := range n.Requests() {
			n.Notes.Work += workOf(&n.Requests()[i])
		}
	}
	return n.Notes.Work
}

// HasOperations reports whether a block has anything for the application.
func HasOperations(n *kernel.Block) bool {
	return slices.ContainsFunc(n.Requests(), func(r message.Request) bool { return r.Count() > 0 })
}
