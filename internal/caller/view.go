package caller

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// noteView takes a member's word for the view that it has entered, as its replies tell (Castro and Liskov, section
// 4.1), and reports whether requests go elsewhere for it. One member's word is worth nothing; but what weak power has
// at least entered, a correct replica has (spec X2). It matters where only the primary takes requests (spec X6): else
// members are judged by how they do. A member's view only rises, except on a new link: all replicas may have been
// restored from a backup.
func (c *Caller) noteView(member int, view message.View, now clock.Instant) bool {
	v := &c.reports[member]
	if c.route.relays || view <= v.view && !v.relinked {
		return false
	}
	v.view, v.relinked = view, false
	w := c.entered()
	if w == c.view {
		return false
	}
	c.view = w
	c.follow(c.members.Index(c.members.Primary(w)), now)
	return true
}

// entered returns the latest view that weak power has entered or left behind, by what members say.
func (c *Caller) entered() message.View {
	order := make([]int, len(c.reports))
	for i := range order {
		order[i] = i
	}
	q := c.members.Quorums()
	k := q.Reach(q.Weak(), order, func(a, b int) int { return cmp.Compare(c.reports[b].view, c.reports[a].view) })
	return c.reports[order[k-1]].view
}

// follow has requests go to a new primary, also those that only an older one was given, and those that all were asked
// for and it had no room for then: the others wait for it to order them (spec T1). What was turned away and given up
// was the older one's doing.
func (c *Caller) follow(primary int, now clock.Instant) {
	c.route.choose(primary, now)
	c.flow.renew(now)
	for x := c.under.front; x != nil; {
		next := x.next
		if x.state == outstanding && (!x.all && x.target != primary || x.all && x.refused(primary)) {
			c.setAside(x)
			x.all, x.tries = false, 1
		}
		x = next
	}
}
