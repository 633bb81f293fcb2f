package harness

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReplicaReadsWhatAnotherWroteInItsZone(t *testing.T) {
	everywhere(t, func(t *testing.T, p Place) {
		cfg := script(p, "")
		cfg.Replicas, cfg.VaryLocale = 2, true
		c := open(t, cfg)
		_, err := c.Run(t.Context(), 1, "-c", "mkdir data && echo $LANG $(date +%z) >data/file")
		require.NoError(t, err)

		path, err := c.Share(t.Context(), 1, 0, "data")
		require.NoError(t, err)

		output, err := c.Run(t.Context(), 0, "-c", "cat "+path+"/file")
		require.NoError(t, err)
		require.Equal(t, "tr_TR.UTF-8 +1400\n", string(output))
	})
}
