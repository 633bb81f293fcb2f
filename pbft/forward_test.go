package pbft_test

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// Where clients do not sign, members take only a replica's own requests from it (spec X6). So it does not forward those
// of its clients, which would be refused together with its own in the same message.
func TestUnsignedRequestsAreNotForwarded(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.startAll()
		r := newRemote(t, c)
		session := r.open(0)
		c.submit(2, "opens its session")
		c.cut(0)
		r.send(2, message.Request{Session: session, Number: 1, Op: []byte("of a client")})
		synctest.Wait()
		c.submit(2, "own") // the others hear of it, and the view changes
		for i, replica := range c.reps {
			require.Zero(t, replica.Status().Frames.Refused, "replica %d", i)
		}
	})
}

// A backup cannot forward an unsigned request whose client has given up. That is no stall, and it hides none (spec X6).
func TestAbandonedUnsignedRequestIsNoStall(t *testing.T) {
	longtest.Slow(t)
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		c.startAll()
		r := newRemote(t, c)
		session := r.open(0)
		c.submit(2, "opens its session")
		r.send(2, message.Request{Session: session, Number: 1, Op: []byte("abandoned")})
		time.Sleep(time.Minute)
		require.Equal(t, 1, c.reps[2].Status().Pending)
		require.Zero(t, c.reps[2].Health())
		require.Equal(t, "idle", c.reps[2].Status().Condition.String())
		c.submit(2, "is not held up")

		c.cut(1)
		c.cut(3)
		defer c.keepBusy(0)()
		c.await("it reports the undecided block", func() bool { return c.reps[2].Status().Condition.String() == "decision" })
	})
}

// Pulled blocks wait behind first sendings, and only the newest of them. An overdue request does not wait (spec D2,
// T9).
func TestCopiesYield(t *testing.T) {
	var mu sync.Mutex
	overdue := 0
	slots := map[message.Kind]uint64{}
	tune := slow(func(_ message.ReplicaID, _ transport.Peer, f transport.Frame) time.Duration {
		m, err := wire.Decode(f.Data)
		if err != nil || f.Class != transport.Bulk {
			return 0
		}
		mu.Lock()
		defer mu.Unlock()
		if r, ok := m.(*message.Requests); ok && r.Overdue {
			overdue++
		}
		if f.Yields {
			slots[m.Kind()] = f.Slot
		}
		return 400 * time.Millisecond
	})
	inBubble(t, 4, tune, func(t *testing.T, c *cluster) {
		c.startAll()
		var wg sync.WaitGroup
		for range 3 {
			wg.Go(func() { c.submit(1, strings.Repeat("a", 40<<10)) })
		}
		wg.Wait()
		c.rest()
		require.Len(t, slots, 1)
		require.NotZero(t, slots[message.KindBlocks])
		require.Positive(t, overdue)
	})
}
