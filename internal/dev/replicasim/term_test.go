package replicasim

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const reachHandover = "(hand-over at the end of a term)"

// The defaults of pbft.Config.
const (
	timeoutFloor = 500 * time.Millisecond
	defaultTerm  = 60 * timeoutFloor
)

// drawTerm gives most schedules a term so short that hand-overs coincide with their faults. It has a stream of its own,
// so that the rest of the schedule does not depend on the term.
func (g *generator) drawTerm() {
	own := &generator{Rand: rand.New(rand.NewPCG(g.config.Seed, 8))}
	g.config.Term = pick(own, 0, 2000, 2000, 5000)
}

// drawAvoid has all founders avoid the same member in some schedules, and each avoid one of its own choice in others.
func (g *generator) drawAvoid() {
	own := rand.New(rand.NewPCG(g.config.Seed, 75))
	n := g.config.Replicas
	switch own.IntN(8) {
	case 0:
		g.config.Avoid = slices.Repeat([]int{own.IntN(n)}, n)
	case 1:
		for range n {
			g.config.Avoid = append(g.config.Avoid, own.IntN(n))
		}
	}
}

// avoid gives a replica that has just started its list, unless a change of members has made that invalid.
func (c *config) avoid(r *pbft.Replica, id int) {
	if id < len(c.Avoid) {
		_ = r.SetAvoid(message.ReplicaID(c.Avoid[id]))
	}
}

func (c *config) term() time.Duration {
	return cmp.Or(time.Duration(c.Term)*time.Millisecond, defaultTerm)
}

// faultyView returns how long a Byzantine primary can lead under load, while timeouts are at the floor (spec T8).
func (c *config) faultyView() time.Duration { return c.term() + 3*timeoutFloor + timeoutFloor/2 }
