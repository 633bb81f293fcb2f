package transport_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/limits"
	"github.com/twothirds-bft/twothirds/transport"
)

// Reasons serve as errors and metrics labels, so each has its own text.
func TestReasons(t *testing.T) {
	texts := map[string]transport.Reason{}
	for r := transport.Reason(0); r < transport.ReasonsMax; r++ {
		if r.String() == "unknown reason" {
			continue
		}
		require.NotContains(t, texts, r.String())
		texts[r.String()] = r
		require.ErrorIs(t, fmt.Errorf("%w: %w", r, errors.New("cause")), r)
		require.NotErrorIs(t, r, r+1)
	}
	require.Len(t, texts, 23)
	require.Equal(t, "unknown reason", transport.Reason(255).String())
}

func TestLimits(t *testing.T) {
	d := transport.Limits{}.WithDefaults()
	require.Equal(t, transport.Limits{
		FrameBytesMax: 4 << 20, ClientFrameBytesMax: 256 << 10,
		QueueBytesMax: 64 << 20, ClientQueueBytesMax: 1 << 20, ClientBacklogBytesMax: limits.ClientBytes(), QueueFramesMax: 4096, ClientsMax: 256,
	}, d)
	require.Equal(t, d, d.WithDefaults())
	long := transport.Limits{FrameBytesMax: 128 << 20, ClientFrameBytesMax: 128 << 20}
	require.Equal(t, 512<<20, long.WithDefaults().ClientBacklogBytesMax, "the longest frames fit into the budget")
	require.NoError(t, transport.Limits{FrameBytesMax: 1 << 30}.Validate(), "other defaults follow a large frame")
	require.NoError(t, transport.Limits{FrameBytesMax: 1}.Validate(), "and a small one")
}
