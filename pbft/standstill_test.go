package pbft_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// A replica that reads nothing for a minute, under load, costs the others a bounded queue at each and no time. Of the
// votes of that minute only the newest wait for it (spec D1), and a second after it reads again it is with the others.
func TestPeerThatReadsNothing(t *testing.T) {
	longtest.Slow(t)
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		const framesMax = 500
		reading := make(chan struct{}, 1) // full while replica 3 reads nothing
		readAgain := sync.OnceFunc(func() { <-reading })
		c.tune = func(cfg *pbft.Config) {
			keepPrimary(cfg) // a Submit on a backup takes one more hop
			self := cfg.Self
			cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
				return c.net.Join(c.keys[self].Public(), transport.Config{
					Members: c.members, OnUp: up, Limits: transport.Limits{QueueFramesMax: framesMax},
					Handler: func(from transport.Peer, data []byte) {
						if self == 3 {
							reading <- struct{}{}
							<-reading
						}
						h(from, data)
					},
				})
			}
			slow(func(message.ReplicaID, transport.Peer, transport.Frame) time.Duration { return 25 * time.Millisecond })(cfg)
		}
		c.startAll()
		c.submit(0, "one")
		work := func(operations int) time.Duration {
			begun := time.Now()
			for range operations {
				c.submit(0, "one")
			}
			return time.Since(begun)
		}
		before := work(100)
		reading <- struct{}{}
		defer readAgain()
		const operations = 800
		during := work(operations)
		require.GreaterOrEqual(t, during, time.Minute)
		require.InEpsilon(t, operations/100*before, during, 0.05, "the others are as fast as before")

		all := c.reps[0].Status().Links
		link := all[slices.IndexFunc(all, func(l transport.Link) bool { return l.Peer == c.keys[3].Public() })]
		require.Positive(t, link.Dropped, "the queue is full")
		require.LessOrEqual(t, link.QueuedFrames, 3*framesMax)
		require.Greater(t, int(link.Superseded), operations, "old votes wait with the newest")
		readAgain()
		require.Less(t, work(10), time.Second)
		require.Less(t, c.reps[0].Status().Executed, c.reps[3].Status().Executed+5, "it is with the others")
	})
}
