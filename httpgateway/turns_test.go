package httpgateway

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A write that has outlasted its turn does not end the turn of the next one.
func TestTurnEndsExactlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := make(turns, 1)
		endSlow := turns.take(shortWrite + 1)
		time.Sleep(turnMax)
		endNext := turns.take(shortWrite + 1)

		endSlow()
		require.Len(t, turns, 1)

		endNext()
		require.Empty(t, turns)
	})
}
