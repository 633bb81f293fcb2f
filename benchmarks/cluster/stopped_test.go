package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// The figures of a run are false if a replica has stopped without a fault that says so.
func TestCheckFindsAReplicaThatHasStopped(t *testing.T) {
	longtest.Slow(t)
	for class, reason := range map[string]string{"A": "its process has ended", "B": "closed"} {
		t.Run(class, func(t *testing.T) {
			c, err := Start(t.Context(), Config{Dir: t.TempDir(), Class: class})
			require.NoError(t, err)
			defer func() { require.NoError(t, c.Close()) }()

			require.NoError(t, c.slots[2].member.Kill()) // without telling the cluster

			require.ErrorContains(t, c.Kill(2), reason, "a fault cannot hit it")
			require.ErrorContains(t, c.Pause(2), reason)
			err = c.Check(t.Context(), 0, 0)
			require.ErrorContains(t, err, "replica 2 stopped")
			require.ErrorContains(t, err, reason)
		})
	}
}
