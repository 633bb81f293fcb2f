package httpgateway

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A write that has outlasted its turn does not end the turn of the next one.
func TestTurnEndsExactlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := make(turns, 1)
		endSlow := turns.take(t.Context(), shortWrite+1)
		time.Sleep(turnMax)
		endNext := turns.take(t.Context(), shortWrite+1)

		endSlow()
		require.Len(t, turns, 1)

		endNext()
		require.Empty(t, turns)
	})
}

func TestEndedStreamWaitsForNoTurn(t *testing.T) {
	simulate(t, named(Config{}), func(t *testing.T, r *rig) {
		block := func() io.Closer {
			c := r.send(events, "", greedy)
			follow(t, c.header()).begins(cursor(0))
			r.events <- strings.Repeat("x", shortWrite)
			synctest.Wait()
			return c
		}
		writers := cap(newTurns())
		for range writers {
			block()
		}
		waiting := block()

		require.NoError(t, waiting.Close())
		synctest.Wait()

		require.Equal(t, writers, r.g.stats().Streams)
	})
}
