package node

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Input is what the rest of a replica tells each turn.
type Input struct {
	SyncTime clock.Duration // see SyncTimes
	Fill     message.Seq    // the block up to which filler blocks are wanted, or 0 (spec C8)
	Retire   bool           // the replica hands over before a graceful stop (spec V8)

	Avoid []message.ReplicaID // the operator's list of members that should not lead; read-only (spec V10)
}

// HandoverLimit returns how long a stopping replica with this timeout waits for its core to retire (spec V8).
func HandoverLimit(timeout clock.Duration) clock.Duration { return min(2*timeout, 2*clock.Second) }

// Begin does what is due at the time of a turn, after its messages and executed blocks.
func (n *Node) Begin(now clock.Instant, in Input) error {
	if n.cfg.Arriving != nil {
		n.core.Arriving(n.cfg.Arriving)
	}
	if !n.deadline.IsZero() && !now.Before(n.deadline) {
		n.cfg.Observer.Ticking(now)
		n.core.Tick(now)
	}
	if in.Retire { // in each turn, since a new epoch brings a new core
		n.core.Retire(now)
	}
	n.fill = in.Fill
	n.core.Avoid(in.Avoid)
	n.core.Measured(in.SyncTime, 0)
	if err := n.reserve(now); err != nil {
		return err
	}
	return n.makeStatements(now)
}

// Output returns the next output of the turn, with its messages signed. It contains at most one PREPARE and one COMMIT
// (spec N2). more says that the core has yet to count these votes, so that another output follows. After an error
// nothing of the output may be logged or sent, as if the replica had crashed before it (spec D4).
//
// If the output has a Fault, it has only the records that prove the fault. Earlier outputs must still be carried out,
// because the other replicas need their messages to detect the same fault (spec C2).
func (n *Node) Output(now clock.Instant) (out core.Output, more bool, err error) {
	for _, v := range n.own {
		n.core.Step(now, v)
	}
	clear(n.own)
	n.own = n.own[:0]
	if err := n.endEpoch(now); err != nil {
		return out, false, err
	}
	if err := n.proposeFiller(); err != nil {
		return out, false, err
	}
	out = n.core.Output()
	for _, m := range out.Sign {
		v, err := n.cfg.Sign(m)
		if err != nil {
			return core.Output{}, false, err
		}
		n.own = append(n.own, v)
	}
	if out.Fault != nil {
		return core.Output{Persist: out.Persist, Fault: out.Fault}, false, nil //nolint:nilerr // the driver logs the fault before it stops
	}
	n.noteOpenings(&out)
	n.creditLinks(now, &out)
	for i := range out.Execute {
		n.pieces.Decided(int(out.Execute[i].Block.Header.PayloadSize))
	}
	if n.broadcast != nil {
		out.Early = append(out.Early, core.Outgoing{All: true, Msg: &message.Requests{List: n.broadcast}})
	}
	n.deadline, n.broadcast = out.Deadline, nil
	return out, len(n.own) > 0, nil
}

// Deadline returns when the next turn is due, or the zero Instant if only input needs one.
func (n *Node) Deadline() clock.Instant {
	if at := n.statements.Deadline(n.core.Sessions()); n.deadline.IsZero() || !at.IsZero() && at.Before(n.deadline) {
		return at
	}
	return n.deadline
}

// endEpoch begins the next epoch if the core has seen its own end, or the driver has.
func (n *Node) endEpoch(now clock.Instant) error {
	if cert := n.core.Ended(); cert != nil && n.cfg.Advance != nil {
		if err := n.cfg.Advance(cert); err != nil {
			return err
		}
	}
	n.followEpoch(now)
	return nil
}

// proposeFiller has a primary propose the blocks that a snapshot or the end of an epoch waits for (spec C8, G5).
func (n *Node) proposeFiller() error {
	through := max(n.fill, n.core.End())
	if through == 0 {
		return nil
	}
	if !n.signed {
		if err := n.cfg.SignRequest(&n.filler); err != nil {
			return err
		}
		n.signed = true
	}
	n.core.Fill(through, &n.filler)
	return nil
}
