package client_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/measure"
)

// Only a sample of the reads is timed, and the others add nothing to the histogram.
func TestUntimedReadsAddNoLatency(t *testing.T) {
	withOracles(t, nil, func(t *testing.T, f *fleet) {
		const calls = 32
		for range calls {
			counted(t)(f.admin.Read(within(t, time.Minute), nil))
		}

		timed, _, _ := measure.OfClient(f.admin.Client).Reads.Read()

		require.Less(t, timed, uint64(calls))
	})
}
