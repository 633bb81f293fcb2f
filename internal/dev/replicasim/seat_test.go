package replicasim

import (
	"time"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// goalKeepSeat is also the name of the behaviour that pursues it.
const goalKeepSeat = "keep-seat"

// unseatLimit is how long the replacement of a Byzantine primary may take, in addition to the views that it leads.
const unseatLimit = 15 * time.Second

// firstInventedKey lies above all other keys.
const firstInventedKey = 1 << 20

// drawSeat draws a schedule in which the operator replaces the first primary, which wants to stay.
func drawSeat(g *generator) []action {
	c := &g.config
	c.App, c.Flush = pick(g, appVolatile, appSnapshotter, appDurable), 1
	c.Interval, c.Level, c.Changes = pick(g, 2, 4, 8), pick(g, message.ChangeLevel, message.NewestLevel()), true
	c.Byzantine, c.Behaviour = []int{0}, goalKeepSeat
	return []action{{Do: "unseat", Ms: 20 + g.IntN(40)}, {Do: "load", N: 1 + g.IntN(4)}}
}

// equip returns a behaviour that also knows the interval, can invent clients, and follows config.Draws.
func (c *cluster) equip(b liar.Behaviour) *liar.Behaviour {
	begin := b.New
	b.New = func(e *liar.Env) liar.Sender {
		e.Interval, e.Invent = c.genesis.Interval, func(i int) message.Signer { return c.key(firstInventedKey + i) }
		draw := e.Draw
		e.Draw = func(label string, n uint64) uint64 {
			if v, ok := c.config.Draws[label]; ok {
				return v % n
			}
			return draw(label, n)
		}
		return begin(e)
	}
	return &b
}

// unseat replaces the Byzantine members without force, while a decision and an execution each take Ms.
func unseat(c *cluster, a action) bool {
	founders, began := c.nodes, time.Now()
	slow := func(d time.Duration) {
		for _, n := range founders {
			n.slowness.Store(int64(d))
		}
	}
	slow(a.duration())
	defer slow(0)
	if !changeTo(replaceFaulty)(c, action{}) {
		return false
	}
	limit := 2*c.config.faultyView() + unseatLimit // it leads the first view of both epochs in which it votes
	if !c.await(limit, c.changed) {
		c.fail("replacement in time", "a Byzantine member has kept its seat for %v:\n%s", time.Since(began), c.describe())
	}
	c.logf("the replacement has taken %v", time.Since(began))
	return true
}
