package kernel_test

import (
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
)

// restartFrom replaces the kernel of r by one that starts from a durable state.
func restartFrom(r *parttest.Replica, restored kernel.Restored) {
	r.T.Helper()
	cfg := kernel.Config{Self: r.ID, Members: r.Members, Root: r.Root, Interval: r.Interval, Window: 64, WindowBytes: 64 << 20}
	k, err := kernel.New(cfg, restored, r.Hook)
	require.NoError(r.T, err)
	r.Kernel, r.Handles = k, k.Handles()
}
