package replicasim

import (
	"cmp"
	"math/rand/v2"
	"time"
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

func (c *config) term() time.Duration {
	return cmp.Or(time.Duration(c.Term)*time.Millisecond, defaultTerm)
}

// faultyView returns how long a Byzantine primary can lead under load, while timeouts are at the floor (spec T8).
func (c *config) faultyView() time.Duration { return c.term() + 3*timeoutFloor + timeoutFloor/2 }
