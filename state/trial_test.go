package state_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state"
)

// Each trial changes the offer of one replica, and each offer makes a block. That must not go on without end (spec X17).
func TestChangingOfferLeavesTheClusterIdle(t *testing.T) {
	rules := state.Config{Apply: func(*state.Tx, pbft.Op) ([]byte, error) { return nil, nil }}
	inVirtualCluster(t, rules, func(c *virtualCluster) {
		var trials atomic.Int64
		c.delay = time.Millisecond
		c.start(0, 1, 2)
		c.rules.NewestVersion = 2
		c.rules.Migrate = func(tx *state.Tx) error {
			if tx.Version() == 2 || tx.Version() == 1 && trials.Add(1)%2 == 0 {
				return errors.New("not now")
			}
			return nil
		}

		c.start(3)
		time.Sleep(time.Second)
		synctest.Wait()

		require.Positive(t, trials.Load())
		require.Less(t, trials.Load(), int64(3))
	})
}
