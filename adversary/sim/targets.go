package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file simulates how clients learn the view from replies, and checks where they send new requests (spec X2).

// targets is an independent model of what a client process knows about the primary.
type targets struct {
	views    []message.View // by member, the highest that it has reported on its link
	relinked []bool         // by member, whether its link is new and has had no report yet
	view     message.View   // the highest that f+1 members have reported
	replaced int            // 1 + the former primary, until it answers or another member has failed the client
	fresh    []uint64       // numbers of the requests signed in this turn
	offers   []offer        // of this turn

	replied   message.MemberSet // the members that have reported any view
	confirmed bool              // f+1 of them have reported view, which is only assumed until then (spec T13)
}

// offer is a message with the members to whose links it was passed.
type offer struct {
	m  *message.Requests
	to []int
}

// namedView returns the view that the replica names in its replies.
func (h *host) namedView() message.View {
	if !h.w.sc.Views || h.core == nil {
		return 0
	}
	return h.core.Progress().Target
}

// announceView tells clients the view in a reply to no request.
func (h *host) announceView(clients ...*simClient) {
	for i := 0; i < len(clients) && h.w.sc.Views; i++ {
		h.replyTo(clients[i], &message.Reply{Replica: h.id})
	}
}

// onView records the view in a member's reply.
func (c *simClient) onView(member int, view message.View) {
	t, e := &c.targets, c.w.oracle.epochs[0]
	if !c.w.sc.Views {
		return
	}
	if t.replaced == 1+member {
		t.replaced = 0
	}
	if t.relinked[member] || view > t.views[member] {
		t.views[member], t.relinked[member] = view, false
	}
	before := t.view
	if t.view = reachedByWeak(e.powers, -1, func(r int) message.View { return t.views[r] }); e.primary(t.view) != e.primary(before) {
		t.replaced = 1 + int(e.primary(before))
		c.notePrimary()
	}
	t.replied.Add(member)
	confirms := func(r int) bool { return t.replied.Has(r) && t.views[r] == t.view }
	t.confirmed = t.confirmed || e.powerIf(confirms) >= e.weak()
}

// onOffered records that a message was passed to a member's link.
func (t *targets) onOffered(member int, m *message.Requests) {
	if n := len(t.offers); n == 0 || t.offers[n-1].m != m {
		t.offers = append(t.offers, offer{m: m})
	}
	last := &t.offers[len(t.offers)-1]
	last.to = append(last.to, member)
}

// checkTargets checks the new requests that the client has addressed to a single member in this turn. The primary gets
// a copy of each, which does not excuse a wrong target.
func (c *simClient) checkTargets() {
	t := &c.targets
	if c.openingSince != nil { // its answer may count against the new primary, although it was sent before the view change
		t.replaced = 0
	}
	for _, o := range t.offers {
		primary := int(c.w.oracle.epochs[0].primary(t.view))
		fresh := slices.ContainsFunc(o.m.List, func(r message.Request) bool { return slices.Contains(t.fresh, r.Number) })
		copied := fresh && len(o.to) < len(t.views) && slices.Equal(o.to[1:], []int{primary}) && c.reaches(c.w.hosts[o.to[0]])
		switch {
		case len(o.to) > 1 && !copied: // after a timeout or a closed link, the client may try any member
			t.replaced = 0
		case !fresh:
		case c.w.sc.Unsigned && o.to[0] != primary:
			c.w.fail("X2", fmt.Sprintf("client %d addresses a request to replica %d, which cannot forward it, although f+1 members report view %d", c.id, o.to[0], t.view))
		case o.to[0] == t.replaced-1:
			c.w.fail("X2", fmt.Sprintf("client %d addresses a request to the former primary %d, which has been silent since f+1 members reported view %d", c.id, o.to[0], t.view))
		}
	}
	t.offers, t.fresh = nil, nil
}
