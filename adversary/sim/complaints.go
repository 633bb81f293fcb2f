package sim

import "github.com/twothirds-bft/twothirds/pbft/message"

// This file carries the complaints of clients, and the pings that precede them (spec T13).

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
			c.caller.Heard(c.index(h.id), c.w.now)
			c.turn()
		}
	}})
}
