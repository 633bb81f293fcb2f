package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/dispersal"
)

// Spec P4.
func TestDecoderIsBoundedAndSkipsEndedViews(t *testing.T) {
	for size, fit := range map[int]int{1: jobsMax, 2 << 20: 64} {
		d, ended := decoder{jobs: make(chan job, jobsMax)}, make(chan struct{})
		old, fresh := &dispersal.Job{Size: size}, &dispersal.Job{Size: size}
		for range 2 * jobsMax {
			d.put(job{old, ended})
		}
		require.Len(t, d.jobs, fit)
		require.Same(t, old, d.next(nil))
		close(ended)
		d.put(job{Job: fresh})
		require.Len(t, d.jobs, fit)
		require.Same(t, fresh, d.next(nil))
		require.Zero(t, d.bytes.Load())
	}
}
