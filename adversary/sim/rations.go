package sim

import (
	"github.com/twothirds-bft/twothirds/internal/base/ration"
)

// startRations gives a new process its rate limits, if the scenario has them (spec D2).
func (h *host) startRations() {
	if h.w.sc.Rations && !h.w.sc.Unsigned {
		h.rations = ration.New(h.validator.Members())
	}
}

// sawMember counts the work that a member's valid message shows.
func (h *host) sawMember(p *packet) {
	if h.rations != nil {
		h.rations.Saw(h.now(), ration.Work(h.validator.Members(), h.view, p.from, p.msg))
	}
}
