package simulation

import (
	"testing"
	"time"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// calm starts a cluster that has no faults. Its links and its application take time.
func (c *cluster) calm(rules, attack string) {
	c.settings = settings{
		initialHeight: c.initialHeight, persistEvery: 1, rules: rules, attack: attack, attackPause: 50 * time.Millisecond, burst: 100,
		latency: pick(c.plan, 5*time.Millisecond, 20*time.Millisecond), heightTime: 100 * time.Millisecond,
		unlimited: founders, // the whole of a flood is to reach the schedule
	}
	c.genesis.Interval = 64
	c.finishUpgrade()
	c.settle()
}

// expect checks how often something has happened.
func (c *cluster) expect(what string, least, most int) {
	if n := c.count(what); n < least || n > most {
		c.fail("%s: %d times, and not %d to %d", what, n, least, most)
	}
}

const often = 1 << 30

// The lower limits show that the attack takes place, and the upper ones that the attacker has to rest.
func TestAttacks(t *testing.T) {
	for _, a := range []struct {
		attack      string
		lasts       time.Duration
		event       string
		least, most int
	}{
		{flooding, 3 * time.Second, reachOutOfTurn, 150, often},
		{eager, 3 * time.Second, reachFaultyUsed, 2, often},
		{silent, 20 * time.Second, reachFaultyExpired, 2, 2},
		{justInTime, 14 * time.Second, reachFaultyLate, 2, 3},
		{lying, 3 * time.Second, reachLie, 3, often},
	} {
		t.Run(a.attack, func(t *testing.T) {
			run(t, seeds(1), func(c *cluster) {
				c.calm(pick(c.plan, fromGenesis, upgraded, forced), a.attack)
				c.checkProgress(a.lasts)
				c.expect(a.event, a.least, a.most)
				c.expect(reachExpired, 0, 0)
			})
		})
	}
}

// This shows that the invariants can fail.
func TestOldRulesBreakTheInvariants(t *testing.T) {
	run(t, seeds(1), func(c *cluster) {
		c.calm(oldRules, flooding)
		if c.overdue(3*time.Second) == nil {
			c.fail("the flood has delayed no transaction")
		}
		c.expect(reachMoved, 1, often)
	})
}

// Validators stop at any moment after they have got a transaction: with a claim, a proposal or some of its parts in
// flight.
func TestGracefulStopCostsNoTurn(t *testing.T) {
	run(t, seeds(longtest.Pick[uint64](1, 2)), func(c *cluster) {
		c.calm(fromGenesis, "")
		for i := range 6 {
			c.pass(2 * time.Second) // the turn is open again
			m := pick(c.plan, c.machines[:founders]...)
			if i%2 == 0 { // it has to claim a turn
				c.send(c.machines[(m.id+1)%founders], c.newTx(txLarge, 0, 0))
				time.Sleep(5 * c.latency)
			}
			c.send(m, c.newTx(txLarge, 0, 0))
			time.Sleep(time.Duration(i)*c.latency + c.duration(c.latency))
			began := time.Now()
			m.serving.Load().node.Leave()
			if time.Since(began) >= time.Second {
				c.fail("Leave of %v has timed out", m)
			}
			m.down(2 * turnTimeout)
			c.pass(2 * turnTimeout)
			c.settle()
		}
		c.expect(reachExpired, 0, 0)
	})
}

// One application gives other verdicts or results. Its replica must tell clients nothing wrong, stop, and return once
// the operator has done what the error says.
func TestDivergedReplicaIsCured(t *testing.T) {
	run(t, seeds(longtest.Pick[uint64](2, 4)), func(c *cluster) {
		c.rules, c.attack, c.changes = pick(c.plan, fromGenesis, upgraded), "", false
		c.finishUpgrade()
		c.settle()
		m, stop := pick(c.plan, c.machines[:founders]...), make(chan struct{})
		c.workers.Go(func() { c.load(stop) })
		m.defect.Store(pick[int32](c.plan, otherVerdict, otherResult))
		c.send(m, c.newTx(pick(c.plan, txPut, txPoison), 0, 0))
		c.await(settleTime, func() bool { return c.count(reachDiverged) > 0 })
		c.conclude(stop)
		c.expect(reachDiverged, 1, 1)
	})
}
