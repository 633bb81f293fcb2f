package kernel_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// alwaysBacklogged keeps a backup from accepting any block.
type alwaysBacklogged struct{ parttest.Silent }

func (alwaysBacklogged) Backlogged(message.Seq) bool { return true }

// Spec B4, N2: a primary proposes only above a block that it has accepted, or that is decided and held.
func TestProposalNeedsAnAcceptedOrDecidedParent(t *testing.T) {
	request := parttest.Operation(1, 1, 0)
	accept := func(r *parttest.Replica) { r.ProposeWhole(request) }
	decide := func(r *parttest.Replica) { r.Decide(request) }
	decideHeader := func(r *parttest.Replica) {
		body, p := r.Body(r.Root, request)
		r.Receive(0, &message.PrePrepare{Parent: body.Parent, Header: body.Header})
		r.Receive(0, r.Cert(p))
	}
	hold := func(r *parttest.Replica) {
		r.Hook.Policy = alwaysBacklogged{}
		body, p := r.Body(r.Root, request)
		r.Receive(0, body)
		for _, i := range []int{0, 2, 3} {
			r.Receive(i, &message.Prepare{Seq: p.Seq, Chain: p.Chain, Signer: message.ReplicaID(i)})
		}
	}
	for name, tc := range map[string]struct {
		self               int
		reach              func(*parttest.Replica)
		tip, decided, held message.Seq
		open               bool
	}{
		"accepted":         {reach: accept, tip: 1, held: 1, open: true},
		"decided and held": {reach: decide, decided: 1, held: 1, open: true},
		"only decided":     {self: 1, reach: decideHeader, decided: 1},
		"only held":        {self: 1, reach: hold, held: 1},
	} {
		r := parttest.Start(t, parttest.Options{N: 4, Self: tc.self})

		tc.reach(r)

		require.Equal(t, []message.Seq{1, tc.tip, tc.decided, tc.held}, []message.Seq{r.Top(), r.Tip().Seq, r.Decided().Seq, r.Held()}, name)
		require.Equal(t, tc.open, r.WindowOpen(), name)
	}
}
