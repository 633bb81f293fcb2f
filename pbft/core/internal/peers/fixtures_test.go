package peers

import (
	"testing"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
)

const msec = clock.Millisecond

func second(n int) clock.Instant { return clock.At(int64(n) * int64(clock.Second)) }

// replica is a Table on a real kernel.
type replica struct {
	*Table

	host *parttest.Replica
}

// newReplica returns a member of a new cluster, whose shortest round trip to each peer is 100 ms.
func newReplica(t *testing.T, o parttest.Options) *replica {
	t.Helper()
	host := parttest.Start(t, o)
	c := &replica{New(host.Env, nil), host}
	c.setLeast(100 * msec)
	return c
}

// setLeast sets the shortest round trip to each peer.
func (c *replica) setLeast(d clock.Duration) {
	for i := range c.peers {
		if c.IsPeer(i) {
			c.peers[i].Least = d
		}
	}
}
