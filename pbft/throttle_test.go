package pbft_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// startBehind starts a cluster in which a replica gets a frame only once pass has returned true.
func (c *cluster) startBehind(pass func(to message.ReplicaID, from transport.Peer, data []byte) bool) {
	c.tune = func(cfg *pbft.Config) {
		connect := cfg.Connect
		cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			return connect(func(from transport.Peer, data []byte) {
				if pass(cfg.Self, from, data) {
					h(from, data)
				}
			}, up)
		}
	}
	c.startAll()
}

// sendGarbage sends all replicas an invalid frame.
func (r *remote) sendGarbage(bytes int) {
	data := make([]byte, bytes)
	for peer := range r.c.members {
		r.net.Send(peer, transport.Frame{Data: data})
	}
}

// floodWithGarbage sends all replicas 200 KB a second until the test ends.
func (r *remote) floodWithGarbage() {
	for {
		select {
		case <-r.t.Context().Done():
			return
		case <-time.After(100 * time.Millisecond):
			r.sendGarbage(20_000)
		}
	}
}

func (c *cluster) hasThrottled(i int) bool {
	return measure.OfReplica(c.reps[i]).ClientPauses.Load() > 0
}

func hasKind(data []byte, kinds ...message.Kind) bool {
	m, err := wire.Decode(data)
	return err == nil && slices.Contains(kinds, m.Kind())
}

// Sixteen clients offer each backup three times what its link carries, and blocks still get most of it (spec D5). The
// primary's link is fast, because the rule does not protect it.
func TestBackupsThrottleAFlood(t *testing.T) {
	longtest.Slow(t)
	const linkRate, packet, opBytes = 1_000_000, 4000, 50_000
	for _, unsigned := range []bool{false, true} {
		inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
			var links [4]chan struct{}
			for i := range links {
				links[i] = make(chan struct{}, 1)
			}
			c.genesis.Unsigned = unsigned
			c.startBehind(func(to message.ReplicaID, _ transport.Peer, data []byte) bool {
				if to == 0 {
					return true
				}
				for range len(data) / packet {
					links[to] <- struct{}{}
					time.Sleep(packet * time.Second / linkRate)
					<-links[to]
				}
				return true
			})
			for range 16 {
				flooder := newRemote(t, c)
				go flooder.floodWithGarbage()
			}
			var ordered atomic.Int64 // bytes
			for range 4 {
				go func() {
					for t.Context().Err() == nil {
						primary := c.reps[c.reps[0].Status().Primary]
						if _, err := primary.Submit(t.Context(), make([]byte, opBytes)); err == nil {
							ordered.Add(opBytes)
						}
					}
				}()
			}
			time.Sleep(10 * time.Second)
			view := c.reps[0].Status().View
			ordered.Store(0)

			time.Sleep(5 * time.Second)

			t.Logf("%d bytes a second in view %d", ordered.Load()/5, view)
			require.Greater(t, ordered.Load()/5, int64(linkRate/2))
			require.Equal(t, view, c.reps[0].Status().View)
		})
	}
}

// Clients may send far more than the members while bodies are on time, and also if the primary crashes between a header
// and its body.
func TestFastLinksAreNotThrottled(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		var crashing atomic.Bool
		c.startBehind(func(_ message.ReplicaID, from transport.Peer, data []byte) bool {
			return !crashing.Load() || from != c.keys[0].Public() || hasKind(data, message.KindPrePrepare, message.KindPrepare)
		})
		flooder := newRemote(t, c)
		go flooder.floodWithGarbage()

		for i := range 40 {
			crashing.Store(i >= 20)
			c.submit(1, strings.Repeat("x", 2000))
			time.Sleep(100 * time.Millisecond)
		}

		require.EqualValues(t, 1, c.reps[1].Status().View)
		for i := range c.reps {
			require.False(t, c.hasThrottled(i))
		}
	})
}

// A faulty primary turns a backup's throttle on by withholding a body for a while, and then censors a client.
func TestThrottleDoesNotHideCensorship(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		var withholding atomic.Bool
		c.genesis.Unsigned = false
		c.startBehind(func(to message.ReplicaID, _ transport.Peer, data []byte) bool {
			if to == 0 {
				return !hasKind(data, message.KindRequests)
			}
			return to != 1 || !withholding.Load() || !hasKind(data, message.KindBody, message.KindBlocks)
		})
		victim := newRemote(t, c)
		heavy := newRemote(t, c)
		flooder := newRemote(t, c)
		go flooder.floodWithGarbage()
		withholding.Store(true)
		c.submit(0, strings.Repeat("x", 2000))
		time.Sleep(2 * time.Second)
		require.True(t, c.hasThrottled(1))
		require.Zero(t, c.reps[1].Status().View)
		sessions := measure.OfReplica(c.reps[0]).Sessions.Load()

		// The first frame on a link is handled at once, and one behind a long frame waits.
		opening := message.Request{Type: message.RequestOpen, Number: 1}
		heavy.sendGarbage(200_000)
		heavy.send(1, opening)
		time.Sleep(100 * time.Millisecond) // so that no timer of that pause fires together with the view change
		victim.send(1, opening)
		synctest.Wait()
		require.Equal(t, 1, c.reps[1].Status().Pending)

		// Replica 1 takes over, and reads on at once.
		withholding.Store(false)
		reply := <-victim.replies
		for reply.Number != opening.Number { // skips the announcements of the view
			reply = <-victim.replies
		}
		synctest.Wait()
		require.EqualValues(t, 1, c.reps[1].Status().View)
		require.Equal(t, message.ReplyOK, reply.Code)
		require.Equal(t, sessions+2, measure.OfReplica(c.reps[1]).Sessions.Load())
	})
}
