package replicasim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/addrbook"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// addRenumbering gives machines new addresses in one schedule of four, and twice in every other one that changes the
// members. Up to two other actions strike before the operator overrides the addresses.
func addRenumbering(cfg config, actions []action) []action {
	g := &generator{Rand: rand.New(rand.NewPCG(cfg.Seed, 2)), config: cfg}
	times := pick(g, 0, 0, 0, 1)
	if cfg.Changes {
		times = pick(g, 0, 2)
	}
	for range times {
		at := g.IntN(len(actions) + 1)
		actions = slices.Insert(actions, min(at+g.IntN(3), len(actions)), action{Do: "override"})
		actions = slices.Insert(actions, at, g.action(kindOf("renumber")))
	}
	return actions
}

// address returns the only address at which the machine can be dialled.
func (n *node) address() string { return fmt.Sprintf("machine%d.net%d:7600", n.id, n.moves) }

// plannedAddress returns what a plan records: nothing for a founder, unless it has moved.
func (n *node) plannedAddress() string {
	if n.joiner() || n.moves > 0 {
		return n.address()
	}
	return ""
}

// addresses returns what a program knows from the genesis and a history.
func (c *cluster) addresses(history *message.Epochs) addrbook.Book {
	return addrbook.Next(c.members, history.Members())
}

// overrideOf is the addresses.toml of all replicas and clients.
func (c *cluster) overrideOf(key transport.Peer) string {
	if address := c.machine(key).override.Load(); address != nil {
		return *address
	}
	return ""
}

// renumber gives machines new addresses, and tells nobody. If N is odd, their replicas also restart.
func renumber(c *cluster, a action) bool {
	for _, n := range c.on(a) {
		n.moves++
		c.network.SetAddress(n.key.Public(), n.address())
	}
	if len(c.on(a)) == len(c.nodes) {
		c.reach(reachAllRenumbered)
		if c.history.Epoch() > 0 {
			c.reach(reachRecordsOutdated)
		}
	}
	return a.N%2 == 0 || restart(c, a)
}

// override overrides the addresses of all machines that have moved, and waits for the next dial (spec G11).
func override(c *cluster, _ action) (done bool) {
	for _, n := range c.machines {
		if n.moves > 0 && c.overrideOf(n.key.Public()) != n.address() {
			n.override.Store(new(n.address()))
			done = true
		}
	}
	if done {
		c.pass(time.Second)
	}
	return done
}
