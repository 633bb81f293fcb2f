package replicasim

import (
	"testing"
	"time"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// goalLockOut is also the name of the behaviour that pursues it.
const goalLockOut = "lock-out"

// sessionLimit is how long a known client may need to get a session in a full table.
const sessionLimit = 15 * time.Second

// drawLockOut draws a schedule in which the clients arrive after a member has filled the session table. Their sessions
// must also survive a restart.
func drawLockOut(g *generator) []action {
	c := &g.config
	c.App, c.Flush, c.Every = pick(g, appSnapshotter, appDurableSnapshotter), 1, 2*c.Interval
	c.Level, c.Sessions, c.Listed = message.NewestLevel(), 1+g.IntN(6), true
	c.Byzantine, c.Behaviour = one(g), goalLockOut
	return []action{
		{Do: "get-sessions", Ms: 2000 + g.IntN(1000)}, {Do: "load", N: 4 * c.Interval},
		{Do: "restart", On: some(g)}, {Do: "load", N: 2},
	}
}

// getSessions waits for Ms, and then has each client try an operation until it has a session (spec X13).
func getSessions(c *cluster, a action) bool {
	c.await(a.duration(), func() bool { return false })
	c.clients.crowded.Store(true)
	for range clientCount {
		if !c.await(sessionLimit, c.work(opPlain, 1)) {
			c.fail("session in time", "a client has got no session within %v:\n%s", sessionLimit, c.describe())
		}
	}
	return true
}

func TestKnownClientsAreNotLockedOut(t *testing.T) {
	longtest.Slow(t)
	s := generateGoal(1, goalLockOut)
	passed(t, s, run(t, s))
}
