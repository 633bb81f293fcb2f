package simulation

import "slices"

// The rules of a chain.
const (
	fromGenesis = "turns from the genesis on"
	oldRules    = "no turns"
	upgraded    = "a switch to turns"
	forced      = "a switch to turns beside a validator that refuses"
)

// Versions lets a machine refuse turns until it is upgraded, so that a run can write and replay a history without them.
func (w watched) Versions() (oldest, newest uint32) {
	if !w.p.upgraded && !w.View().TakesTurns {
		return 0, 0
	}
	return w.Machine.Versions()
}

// upgrade restarts a machine so that it supports turns, if the chain is to switch and the machine does not refuse.
func (c *cluster) upgrade(m *machine) {
	if !m.upgraded && (c.rules == upgraded || c.rules == forced && (m.id != faulty || c.takesTurns())) {
		m.down(0)
		m.upgraded = true
		c.logf("%v is upgraded", m)
	}
}

// finishUpgrade waits for the switch. A validator that has refused it gives in afterwards.
func (c *cluster) finishUpgrade() {
	for _, m := range c.machines {
		c.upgrade(m)
	}
	if !c.await(settleTime, func() bool { return c.takesTurns() == (c.rules != oldRules) }) {
		c.fail("the chain does not have %s:\n%s", c.rules, c.describe())
	}
	c.upgrade(c.machines[faulty])
	c.reach(c.rules)
}

func (c *cluster) takesTurns() bool {
	return slices.ContainsFunc(c.machines, func(m *machine) bool {
		p := m.serving.Load()
		return p != nil && p.adapter.View().TakesTurns
	})
}
