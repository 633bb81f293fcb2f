package sim

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// submitInvalid sends changes that each break one rule, just ahead of the valid change for an epoch. previous is the
// change that was signed for the epoch before, or nil. Correct replicas drop them all, so the run goes on as it would
// without them (spec G1, G2, G3).
func (w *World) submitInvalid(e *epochModel, valid, previous *message.Change) {
	few := *valid
	for e.signedBy(few.Votes) >= e.quorum() {
		few.Votes = few.Votes[1:]
	}
	list := []*message.Change{&few}
	if previous != nil {
		list = append(list, previous)
	}
	abrupt := message.Change{From: valid.From}
	abrupt.To = slices.DeleteFunc(slices.Clone(valid.To), func(m message.Member) bool { return int(m.ID) == e.Voters[0] })
	w.authorize(&abrupt, e.Voters)

	key := w.operator.keys[1]
	for _, c := range append(list, &abrupt) {
		r := c.Request(key.Public(), e.number)
		w.issue(key, &r)
		for _, h := range w.hosts {
			if h.core != nil && h.epoch() == e.number {
				h.onClientRequests(r.Client, &message.Requests{List: []message.Request{r}})
			}
		}
	}
}
