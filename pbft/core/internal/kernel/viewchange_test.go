package kernel_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec V3: a primary that has lost the PC of its own report does not begin the view from the lower reports of others.
func TestNewViewIncludesThePrimarysReport(t *testing.T) {
	for reported, begins := range map[message.Seq]bool{0: true, 1: false} {
		r := parttest.Start(t, parttest.Options{N: 4, Self: 1})
		restored := kernel.Assemble(nil, r.Root)
		restored.Change = &message.ViewChange{View: 1, Rank: message.Rank{Seq: reported}, Chain: r.Root.Chain, Signer: r.ID}
		r.Sign(restored.Change)
		restartFrom(r, restored)

		for _, i := range []int{0, 2, 3} {
			r.Receive(i, &message.ViewChange{View: 1, Chain: r.Root.Chain, Signer: message.ReplicaID(i)})
		}

		require.Equal(t, begins, r.View() == 1)
	}
}
