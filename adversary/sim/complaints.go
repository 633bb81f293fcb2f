package sim

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file carries the complaints of clients, and the pings that precede them. It also draws false complaints (spec T13).

// onPrefer handles a PREFER that arrives on a client link.
func (h *host) onPrefer(client message.PublicKey, m *message.Prefer) {
	if h.pausesClient(client) || !h.preferring.table.Prefer(client, m) {
		return
	}
	v, err := h.validator.VerifyClient(client, m)
	if err == nil {
		h.push(v)
	}
}

// Ping asks all members for a sign of life. Package caller calls it. A Byzantine replica gives none.
func (c *simClient) Ping() {
	c.lateness.pinged = true
	for _, h := range c.w.hosts {
		if h.core != nil && h.liar == nil && c.index(h.id) >= 0 {
			c.w.links.send(c.linkEnd, h.at, &message.FetchHealth{}, action{run: func() { h.answerPing(c) }})
		}
	}
}

func (h *host) answerPing(c *simClient) {
	if h.core == nil {
		return
	}
	h.w.links.send(h.at, c.linkEnd, &message.Health{}, action{run: func() {
		if c.caller != nil && c.index(h.id) >= 0 {
			c.noteHeard(h.id)
			c.caller.Heard(c.index(h.id), c.w.now)
			c.turn()
		}
	}})
}

// complain sends the next complaint of a FloodComplaints. Each key has a link on which it has stated no preference.
func (f *flood) complain(key message.PublicKey) {
	for _, h := range f.w.hosts {
		if h.core == nil {
			continue
		}
		leads := h.leads(h.core.Progress().Target)
		if f.Audience == "all" || f.Audience == "backups" && !leads || f.Audience == "primary" && leads || f.Audience == "" && h.at == f.Replica {
			h.onPrefer(key, &message.Prefer{})
		}
	}
}

// planShortTerms keeps a light load on the cluster, with terms that are long enough for a complaint to shorten them.
func (g *gen) planShortTerms() {
	g.planTerms()
	g.s.Term = clock.Duration(8+g.draw("term", 8)) * floor
	g.s.SyncMax = clock.Millisecond // or the queue would keep most terms long
	g.s.ExecMax = clock.Millisecond
}

// complainFalsely has a client complain, repeatedly or only once, and often in the first floor of a term. A Byzantine
// replica suspects every primary, so that one correct suspicion ends a view.
func (g *gen) complainFalsely(r int) {
	pursue(oneOf(g.src, "behaviour", "cut-terms", "overstay", "censor-one"))(g, r)
	f := Flood{Kind: FloodComplaints, Keys: 1, Replica: g.replica(), Audience: oneOf(g.src, "audience", "all", "all", "backups", "primary", "")}
	f.Every = floor / 2 << g.draw("every", 4)
	f.From = clock.Duration(g.draw("from", uint64(5*floor))) >> g.draw("early", 3)
	f.To = f.From + oneOf(g.src, "for", f.Every/2, g.s.Load)
	g.s.Floods = append(g.s.Floods, f)
}

// complainAsMember has a Byzantine replica complain to all backups, or to some.
func (g *gen) complainAsMember(r int) {
	pursue(oneOf(g.src, "behaviour", "complain", "compose(complain,cut-terms)", "towards(upper,complain)", "towards(victim,complain)"))(g, r)
}
