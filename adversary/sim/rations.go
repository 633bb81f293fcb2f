package sim

import (
	"slices"

	"github.com/twothirds-bft/twothirds/internal/base/ration"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// startRations gives a new process its rate limits, if the scenario has them (spec D2).
func (h *host) startRations() {
	if h.w.sc.Rations && !h.w.sc.Unsigned {
		h.rations = ration.New(h.validator.Members())
	}
}

// rationMember returns a member's packet without the requests that exceed its rations, or nil if none is left. The link
// is never paused, because reading a frame takes no virtual time.
func (h *host) rationMember(p *packet) *packet {
	m, ok := p.msg.(*message.Requests)
	if !ok || h.rations == nil {
		return p
	}
	m = new(*m) // other replicas get the same message
	m.List = slices.Clone(m.List)
	h.rations.FromMember(h.now(), h.validator.Members().Index(p.from), m)
	if len(m.List) == 0 {
		return nil
	}
	return &packet{from: p.from, msg: m}
}

// sawMember counts the work that a member's valid message shows.
func (h *host) sawMember(p *packet) {
	if h.rations != nil {
		h.rations.Saw(h.now(), ration.Work(h.validator.Members(), h.view, p.from, p.msg))
	}
}
