package flood

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// refilling keeps the pools full of a request, without so many refusals that the attacker's link is paused.
func refilling(q message.Request) func(*cluster) {
	return func(c *cluster) {
		var round uint64
		c.repeat(1, func() error {
			round++
			c.broadcast(c.frame(q, 10, round))
			time.Sleep(100 * time.Millisecond)
			return nil
		})
	}
}

// resubmitting is like submitting, and lets simulated time pass.
func resubmitting(inFlight, size int) func(*cluster) {
	return func(c *cluster) {
		c.repeat(inFlight, func() error {
			time.Sleep(200 * time.Millisecond)
			_, err := c.attacker.replica.Submit(c.ctx, make([]byte, size))
			return err
		})
	}
}

func TestFloodGetsAFixedShareAndDeposesNobody(t *testing.T) {
	longtest.Slow(t)
	bundle := message.Request{Type: message.RequestBundle, Op: message.AppendBundle(nil, slices.Repeat([][]byte{small.Op}, message.BundleMax))}
	for name, row := range map[string]struct {
		flood     func(*cluster)
		perSecond int64
	}{
		"bundles": {refilling(bundle), 20 * message.BundleMax},
		"large":   {resubmitting(36, 100_000), 50},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const seconds = 8
				c := start(t, backup, 255<<10)

				row.flood(c)
				time.Sleep(seconds * time.Second)
				require.NoError(t, c.correct[1].execute(c.ctx, []byte("k=v")))

				require.Less(t, c.ordered.Load(), seconds*row.perSecond)
				for _, v := range c.correct {
					s := v.replica.Status()
					require.LessOrEqual(t, s.View, message.View(1))
					for _, l := range s.Left { // the attacker may complain of being held, which the primary cannot tell (spec T13)
						require.True(t, l.Own || l.Cause == core.CauseComplaint, l.String())
					}
				}
			})
		})
	}
}

// No simulated time passes during a height, so these validators are faster than any real ones.
func TestCorrectValidatorsAreNeverHeld(t *testing.T) {
	longtest.Slow(t)
	for name, row := range map[string]struct{ heights, txBytes int }{
		"many heights":  {300, 1},
		"large heights": {8, 900_000},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := start(t, backup, 64<<10)

				for i := range row.heights {
					require.NoError(t, c.correct[1].execute(c.ctx, fmt.Appendf(nil, "k=%0*d", row.txBytes, i)))
				}
				time.Sleep(time.Second)

				require.Zero(t, c.correct[primary].replica.Status().Stats.Held)
			})
		})
	}
}

// A request withdraws those with numbers below its Awaited. They are not executed, but are still ordered and stored.
func TestWithdrawnRequestsCountTowardsTheFixedShare(t *testing.T) {
	longtest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		c := start(t, backup, 255<<10)
		leader := c.correct[primary]

		for round := range uint64(10) {
			withdrawing, withdrawn := c.frame(small, 1, 2*round+2), c.frame(message.Request{Op: make([]byte, 200_000)}, 4, 2*round+1)
			c.broadcast(joined(t, withdrawing, withdrawn))
			time.Sleep(10 * time.Millisecond)
		}

		require.Positive(t, leader.replica.Status().Stats.Held)
	})
}

// joined returns one frame with the requests of several.
func joined(t *testing.T, frames ...[]byte) []byte {
	var all message.Requests
	for _, frame := range frames {
		m, err := wire.Decode(frame)
		require.NoError(t, err)
		all.List = append(all.List, m.(*message.Requests).List...)
	}
	data, err := wire.Append(nil, &all)
	require.NoError(t, err)
	return data
}
