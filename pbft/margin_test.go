package pbft_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
)

// A replica knows how many more may fail. Beyond f nothing is decided, nothing wrong either, and who waits is told why;
// once enough members are back the operations go on.
func TestMargin(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.startAll()
		c.submit(0, "one")
		margin := func() int64 {
			c.rest()
			c.rest()
			return c.reps[0].Status().Margin
		}
		require.EqualValues(t, 1, margin())
		c.cut(3)
		require.EqualValues(t, 0, margin())
		c.submit(0, "in spite of it")
		c.cut(2)
		require.EqualValues(t, -1, margin())
		decided := c.reps[0].Status().Decided

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := c.reps[0].Submit(ctx, []byte("in vain"))
		require.ErrorIs(t, err, pbft.ErrNoQuorum)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorAs(t, err, new(*pbft.UnknownOutcomeError))
		require.Equal(t, decided, c.reps[0].Status().Decided)
		require.NoError(t, pbft.SubmitExecuted(ctx, c.reps[0]), "a result that comes as ctx ends is no failure")
		c.heal(2)
		require.EqualValues(t, 0, margin())
		c.heal(3)
		c.submit(0, "again")
		require.EqualValues(t, 1, margin())
		c.settle()
	})
}
