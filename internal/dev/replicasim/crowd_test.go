package replicasim

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// crowdSize is enough further clients for blocks to which the clients' preferences apply (spec H2).
const crowdSize = 10

const reachAskedRest = "(a client asked replicas that were no repliers)"

// drawCrowd adds a crowd to a few schedules. It has a stream of its own, so that the rest of the schedule is the same
// with and without it.
func (g *generator) drawCrowd() {
	c, own := &g.config, &generator{Rand: rand.New(rand.NewPCG(g.config.Seed, 1))}
	if c.Sessions > 0 || !own.percent(5) {
		return
	}
	c.Crowd = crowdSize
	if c.Byzantine != nil && own.percent(50) {
		c.Behaviour = pick(own, liar.Repliers...).Name
	}
}

// Clients of real replicas get all their results although one replier fails them, a second one restarts, and the others
// leave out their replies (spec H1, H2, H3).
func TestCrowdWithFaultyReplier(t *testing.T) {
	longtest.Slow(t)
	s := schedule{
		config: config{
			Seed: 1, Replicas: 4, Interval: 8, Segment: 16 << 10, App: appVolatile,
			Crowd: 2 * crowdSize, Byzantine: []int{2}, Behaviour: "fickle-replies",
		},
		actions: []action{{Do: "load", N: 20}, {Do: "restart", On: []int{1}}, {Do: "load", N: 4}},
	}
	if r := run(t, s); passed(t, s, r) {
		require.Contains(t, r.reached, reachAskedRest)
	}
}
