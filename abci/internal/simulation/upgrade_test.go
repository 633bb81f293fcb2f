package simulation

import "slices"

// The rules of a chain. A replica that holds its application version stands for one of release 0.3, whose real binary
// runs in .ci/released.
const (
	fromGenesis = "turns from the genesis on"
	oldRules    = "the rules of release 0.3"
	upgraded    = "a switch to turns"
	forced      = "a switch to turns beside a validator that refuses"
)

// upgrade restarts a machine with this release, if the chain is to switch and the machine does not refuse.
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
