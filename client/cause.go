package client

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/addrbook"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// links returns the state of the links, or nil if the endpoint does not report it.
func (c *Client) links() map[transport.Peer]transport.Link {
	e, ok := c.endpoint.(interface{ Links() []transport.Link })
	if !ok {
		return nil
	}
	all := make(map[transport.Peer]transport.Link)
	for _, l := range e.Links() {
		all[l.Peer] = l
	}
	return all
}

// disconnected returns why there is no link to a member, or "" if there is one or the endpoint does not report links.
func disconnected(links map[transport.Peer]transport.Link, member transport.Peer) string {
	switch l, known := links[member]; {
	case len(links) == 0 || l.Connected:
		return ""
	case !known:
		return "the endpoint has no address for it"
	case l.LastErr != nil:
		return cmp.Or(addrbook.Blame(&l), l.LastErr).Error()
	}
	return "still connecting"
}

// connectivity says which members the client is connected to.
type connectivity struct {
	all     bool // it is known to be connected to every member
	members *message.Members
	power   uint64 // of the members that are not known to be disconnected
	missing string // suffix for an error message that names the other members, with reasons
}

// connectivity inspects the links. If fewer than a quorum are up it logs a warning, which is not repeated until another
// link has come up.
func (c *Client) connectivity() connectivity {
	var list []string
	links, members := c.links(), c.Members()
	r := connectivity{members: members, power: members.Quorums().Total()}
	for _, m := range members.List() {
		if why := disconnected(links, m.Key); why != "" {
			r.power -= m.Power
			list = append(list, fmt.Sprintf("replica %d: %s", m.ID, why))
		}
	}
	if len(list) == 0 {
		r.all = len(links) > 0
		return r
	}
	slices.Sort(list)
	text := strings.Join(list, ", ")
	if r.power < members.Quorums().Quorum() && c.warned.CompareAndSwap(false, true) {
		what := "client: too few replicas are connected"
		if r.power == 0 {
			what = "client: no replica is connected"
		}
		c.cfg.Logger.Warn(what, "why", text)
	}
	r.missing = "; not connected: " + text
	return r
}

// cause explains why operations get no answer, as a suffix for an error message. stalled is false if, as far as the
// client can tell, the cluster works and an operation merely ran out of time. The lock must not be held.
//
// Replicas do not tell clients whether they vote, so the client lists the possible reasons if enough are connected.
func (c *Client) cause() (text string, stalled bool) {
	r := c.connectivity()
	q := r.members.Quorums()
	c.mu.Lock()
	stall := c.caller.Stall(c.clock.Now())
	c.mu.Unlock()
	switch {
	case r.power < q.Quorum():
		text = fmt.Sprintf("no quorum is reachable: the connected replicas have voting power %d of %d, and %d is needed",
			r.power, q.Total(), q.Quorum())
	case stall.For > 0:
		text = fmt.Sprintf("no quorum has answered for %v", stall.For.Round(time.Millisecond))
		if r.all {
			text += ", although all replicas are connected"
		}
		text += ": too few may be voting (learners do not vote), they may be overloaded, or messages may be lost; " +
			"see the status and the log of each replica"
		if c.cfg.Genesis.Level == 0 {
			text += "; if they are at feature level 0, upgrade a quorum of them"
		}
	default:
		return r.missing, false
	}
	if stall.Opening {
		text = "cannot open a session: " + text
	}
	return "; " + text + r.missing, true
}
