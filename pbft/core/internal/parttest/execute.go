package parttest

import (
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// ExecuteDecided ends the turn, discards its output, and tells the kernel that all dispatched blocks are executed.
func (r *Replica) ExecuteDecided() {
	r.T.Helper()
	r.Turn()
	for r.Applied() < r.Dispatched() {
		r.Kernel.Executed(kernel.Executed{Seq: r.Applied() + 1})
		r.Kernel.Advance()
	}
}

// ProposeWhole has a primary propose and accept one more block, without dispersal.
func (r *Replica) ProposeWhole(reqs ...message.Request) *kernel.Block {
	r.T.Helper()
	n := r.Actions.Propose(reqs, func(*kernel.Block) bool { return false })
	require.NotNil(r.T, n, "the replica may not propose")
	return n
}

// EnterAsPrimary has the kernel begin a view of its own, whose base is the root. Nothing may be prepared yet.
func (r *Replica) EnterAsPrimary(view message.View) {
	r.T.Helper()
	r.Actions.Leave(view, nil)
	r.Turn()
	for i := range r.N {
		if i != r.Self {
			r.Receive(i, &message.ViewChange{View: view, Chain: r.Root.Chain, Signer: message.ReplicaID(i)})
		}
	}
	require.Equal(r.T, view, r.View())
}
