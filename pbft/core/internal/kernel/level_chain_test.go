package kernel_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec F5: only a request for the next feature level begins it, and only if the replica has the block's body.
func TestWhichUnexecutedBlockBeginsALevel(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(s *kernel.HardState, b *message.Block)
		begun  bool
	}{
		"the next level": {func(*kernel.HardState, *message.Block) {}, true},
		"a later level":  {func(_ *kernel.HardState, b *message.Block) { b.Payload.Requests[0].Awaited = 2 }, false},
		"an operation":   {func(_ *kernel.HardState, b *message.Block) { b.Payload.Requests[0].Type = message.RequestOperation }, false},
		"a missing body": {func(_ *kernel.HardState, b *message.Block) { b.Payload = nil }, false},
		"a block below a gap": {func(s *kernel.HardState, _ *message.Block) {
			base := message.Point{Seq: 2, Chain: message.Digest{2}}
			s.View, s.Base, s.Tip = 1, base, base
		}, false},
	} {
		r := parttest.Start(t, parttest.Options{N: 4, Self: 3})
		b := message.Block{
			Header:  message.Header{Seq: 1, PayloadKind: message.PayloadBatch + 1},
			Payload: &message.Payload{Requests: []message.Request{{Type: message.RequestLevel, Awaited: 1}}},
		}
		restored := kernel.Assemble(nil, r.Root)
		restored.State.Tip = message.Point{Seq: 1, Chain: r.Root.Chain.Extend(b.Header.Digest())}
		tc.change(&restored.State, &b)
		restored.Blocks = []kernel.RestoredBlock{{Parent: r.Root.Chain, Block: b}}

		restartFrom(r, restored)

		require.Equal(t, tc.begun, r.HasLevel(1, 1), name)
	}
}
