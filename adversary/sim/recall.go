package sim

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// recall checks whether a peer's message shows that this replica has forgotten something that it signed, as a real
// replica does before handling the message (spec R6). That must never happen to a correct replica. A real replica that
// has lost its disk would halt. Here it continues, so that runs also cover replicas that never receive such a message.
func (h *host) recall(m message.Message) {
	shown, forgotten := h.core.Recall(m)
	h.w.Sometimes(ownVoteShown, shown > 0)
	switch {
	case forgotten == nil:
	case h.faulty:
		h.w.Sometimes(lossNoticed, true)
	default:
		h.w.fail("R6", fmt.Sprintf("replica %d (incarnation %d) would halt: %v", h.at, h.starts, forgotten))
	}
}

// recallAll shows a starting replica everything that it has signed and sent in its epoch. Real peers would return only
// the newest votes.
func (h *host) recallAll() {
	l := h.w.oracle.epochs[h.epoch()].ledgers[h.at]
	show := func(m message.Message) {
		hello := &message.Hello{}
		hello.Keep(m)
		h.recall(hello)
	}
	for _, m := range l.prepares { // order: each is judged alone
		show(m)
	}
	for _, m := range l.commits { // order: likewise
		show(m)
	}
	for _, m := range l.changes { // order: likewise
		show(m)
	}
	for _, b := range l.checkpoints { // order: likewise
		show(&message.Checkpoint{CheckpointBody: b, Signer: h.id})
	}
}
