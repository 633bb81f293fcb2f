package kernel_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec N5: a CC for a block of the local chain decides that block without building a path to it, so it allocates nothing.
func TestDecisionOnTheLocalChainAllocatesNothing(t *testing.T) {
	const runs = 10
	r := newBackup(t)
	end := r.Follow(runs + 1) // AllocsPerRun warms up with one more run
	var certs []message.Verified
	for s := range end.Seq {
		certs = append(certs, r.Verified(0, r.Cert(r.Point(s+1))))
	}

	allocations := testing.AllocsPerRun(runs, func() { r.Kernel.Step(certs[r.Decided().Seq]) })

	require.Equal(t, end, r.Decided())
	require.Zero(t, allocations)
}
