package client_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/statements"
)

// A long operation succeeds in a new cluster at level 0: once the level has risen, or signed whole if the blocks are
// too small for that. A block needs 547 bytes for three confirmations, and 682 for four (spec F3, F5, X12).
func TestLongOperationAtLevelZero(t *testing.T) {
	for _, c := range []struct {
		blockBytes int
		whole      bool
		level      uint32
	}{{546, true, 0}, {547, true, 3}, {681, true, 3}, {682, false, 3}} {
		t.Run(fmt.Sprint(c.blockBytes), func(t *testing.T) {
			small := func(f *fleet) {
				f.genesis.Level = 0
				f.genesis.OpBytes = 256
				f.genesis.BlockBytes = c.blockBytes
			}
			inOneFleet(t, small, func(t *testing.T, f *fleet) {
				_, err := f.admin.Do(within(t, time.Minute), make([]byte, 256))
				synctest.Sleep(time.Minute)

				require.NoError(t, err)
				require.Equal(t, c.whole, statements.MayStayAtZero(&f.genesis))
				require.Equal(t, c.level, f.replicas[0].Status().Level.Current)
				s := f.replicas[0].Status()
				require.EqualValues(t, s.View, s.Stats.Handovers, "the client may complain of its wait for the level (spec T13)")
			})
		})
	}
}
