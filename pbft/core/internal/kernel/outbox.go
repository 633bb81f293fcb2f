package kernel

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// outbox holds this replica's newest signed messages, which are retransmitted unchanged (spec S3).
type outbox struct {
	prepare     *message.Prepare
	commit      *message.Commit
	change      *message.ViewChange
	leaves      []*message.Leave         // see addLeave; cleared when a view is entered
	checkpoints []*message.Checkpoint    // above low
	computed    []message.CheckpointBody // the states above low that this process has computed, signed or not
}

func (o *outbox) enter() { o.prepare, o.commit, o.leaves = nil, nil, nil }

// addLeave keeps a LEAVE for retransmission. A LEAVE with the messages of a weak quorum supersedes all earlier ones.
// Evidence or a resignation only moves peers on by one view, so the earlier ones are still needed (spec S3).
func (o *outbox) addLeave(why *message.Leave) {
	switch {
	case why == nil:
	case why.Proof == nil && len(why.Suspects)+len(why.Changes) > 1, len(o.leaves) >= LeavesMax:
		o.leaves = []*message.Leave{why}
	default:
		o.leaves = append(o.leaves, why)
	}
}

// mergeLeaves combines the stored LEAVEs into one, because a restart reads only the newest LEAVE record. Evidence leads
// out of the first view, and each resignation out of another.
func (o *outbox) mergeLeaves() *message.Leave {
	l := *o.leaves[len(o.leaves)-1]
	for _, old := range o.leaves[:len(o.leaves)-1] {
		if l.Proof == nil {
			l.Proof = old.Proof
		}
		for _, m := range old.Changes {
			if !slices.ContainsFunc(l.Changes, func(o message.ViewChange) bool { return o.Signer == m.Signer }) {
				l.Changes = append(slices.Clip(l.Changes), m)
			}
		}
	}
	return &l
}

// LeavesMax bounds the stored LEAVEs, each of which is for another view. Beyond it only the newest is kept.
const LeavesMax = 64

// Sent holds this replica's newest signed messages, for retransmission. Each may be nil (spec S3).
type Sent struct {
	Prepare     *message.Prepare
	Commit      *message.Commit
	Change      *message.ViewChange
	Leaves      []*message.Leave
	Checkpoints []*message.Checkpoint
}

// Sent returns the messages to retransmit.
func (s State) Sent() Sent {
	o := &s.c.outbox
	return Sent{o.prepare, o.commit, o.change, o.leaves, o.checkpoints}
}
