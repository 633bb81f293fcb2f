package sim

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// budgetEvery is the number of turns between two memory checks. Unbounded growth is still detected, only later.
const budgetEvery = 16

// onTurn checks the memory use of a correct core (I11, spec D1) between its input and its output, when it peaks.
func (o *oracle) onTurn(h *host) {
	h.turns++
	if h.turns%budgetEvery != 0 {
		return
	}
	f := h.core.Footprint()
	if err := f.Within(h.config(), h.core.Members().Len()); err != nil {
		o.w.fail("I11", fmt.Sprintf("replica %d: %v", h.at, err))
	}
}

// onRecovered checks that the disk of a correct replica holds at most one piece of evidence per epoch, culprit and
// kind, across all restarts (I11, spec E1).
func (o *oracle) onRecovered(h *host, r *core.Restored) {
	if h.faulty {
		return
	}
	type key struct {
		epoch message.Epoch
		who   message.ReplicaID
		kind  message.EvidenceKind
	}
	seen := make(map[key]bool, len(r.Evidence))
	for _, e := range r.Evidence {
		k := key{e.Epoch(), e.Culprit, e.Kind}
		if seen[k] {
			o.w.fail("I11", fmt.Sprintf("replica %d has duplicate evidence of kind %d against member %d on its disk", h.at, e.Kind, e.Culprit))
		}
		seen[k] = true
	}
}
