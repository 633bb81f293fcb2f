package replicasim

import (
	"slices"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/pbft"
)

// greedyOperation is the time that each operation takes while a client is greedy.
const greedyOperation = 25 * time.Millisecond

// addGreed adds a greedy client before one action, in half of the schedules in which clients sign.
func addGreed(c config, actions []action) []action {
	if c.Seed%2 == 0 || !c.Signed && len(c.Byzantine) == 0 {
		return actions
	}
	return slices.Insert(actions, int(c.Seed/2%uint64(len(actions))), action{Do: "greed", N: 32})
}

// greed has one client submit N slow operations without waiting for them, beside ordinary traffic. The primary then holds it
// while the next actions are performed (spec T12).
func greed(c *cluster, a action) bool {
	c.work(opPlain, 6)
	c.repeat(func(i int) bool { return i == 0 }, func() {
		c.greedy.Store(true)
		defer c.greedy.Store(false)
		var calls sync.WaitGroup
		for range a.N {
			calls.Go(func() { c.clients.do(c.clients.list[0], opPlain, 0) })
			pause(2)
		}
		calls.Wait()
	})
	pause(2 * a.N)
	return true
}

// toil sleeps for the time of a block's operations.
func (c *cluster) toil(b *pbft.Block) {
	if c.greedy.Load() {
		sleep(greedyOperation * time.Duration(len(b.Ops)))
	}
}
