package sim

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file checks how a replica with a new log joins, and what a replica does when it switches to another epoch (spec
// R6, G5, G8, G10).

// joining is the state of these checks since the replica last started.
type joining struct {
	newLog   bool // the replica has made no hard state yet
	switched bool // it has switched since its last output
	// While the log is new: the voters that have answered a ping, and those that have reported progress of their epoch.
	answered, progressed map[voterIn]bool
}

// voterIn is a voter of one epoch.
type voterIn struct {
	epoch message.Epoch
	id    message.ReplicaID
}

func newJoining(newLog bool) joining {
	return joining{newLog: newLog, answered: map[voterIn]bool{}, progressed: map[voterIn]bool{}}
}

// onStatus records a STATUS of any epoch, because the core may still run an earlier one than the validator.
func (j *joining) onStatus(o *oracle, from message.ReplicaID, m *message.Status) {
	if !j.newLog || m.Epoch >= message.Epoch(len(o.epochs)) {
		return
	}
	e, v := o.epochs[m.Epoch], voterIn{m.Epoch, from}
	j.answered[v] = j.answered[v] || m.Echo != 0
	j.progressed[v] = j.progressed[v] || m.Entered > 0 || m.Decided > e.root.Seq
}

// count returns the power of the voters that are in a set.
func (e *epochModel) count(set map[voterIn]bool) int {
	return e.powerIf(func(r int) bool { return set[voterIn{e.number, message.ReplicaID(r)}] })
}

// checkOutput returns a violation if the replica does not log a switch at once, or if its first hard state comes too
// early or makes it mute without a reason. Otherwise it returns "".
func (j *joining) checkOutput(o *oracle, h *host, out *core.Output) string {
	if j.switched && !slices.ContainsFunc(out.Persist, func(r core.Record) bool { return r.Kind == core.RecordEpochs }) {
		return fmt.Sprintf("switches to epoch %d without logging its certificate (G10)", h.epoch())
	}
	j.switched = false
	if !j.newLog {
		return ""
	}
	var s *core.HardState
	for i := range out.Persist {
		s = cmp.Or(out.Persist[i].State, s)
	}
	if s == nil {
		return ""
	}
	j.newLog = false
	for _, e := range o.epochs {
		j.answered[voterIn{e.number, h.id}] = true
	}
	if !slices.ContainsFunc(o.epochs, func(e *epochModel) bool { return e.count(j.answered) >= e.quorum() }) {
		return "takes part with a new log, although no quorum has answered its pings (R6, G10)"
	}
	if e := o.epochs[s.Epoch]; s.Over && s.Tip == e.root && s.View == 0 && e.count(j.progressed) < e.weak() {
		return fmt.Sprintf("is mute in view 0, although no f+1 voters have reported progress of epoch %d (R6, G10)", e.number)
	}
	return ""
}

// checkWithin returns a violation if an output of the epoch's core passes on a change of an earlier epoch (G8), or logs
// a block above the end that a change in the replica's next unexecuted block would set (G5). Otherwise it returns "".
func (e *epochModel) checkWithin(h *host, out *core.Output) string {
	interval := message.Seq(h.w.sc.Interval)
	end := (max(h.app.seq, e.root.Seq)/interval + 2) * interval
	for i := range out.Persist {
		if b := out.Persist[i].Block; b != nil && b.Header.Seq > end {
			return fmt.Sprintf("takes block %d, although a change in its next unexecuted block would end the epoch at block %d (G5)", b.Header.Seq, end)
		}
	}
	outdated := func(r message.Request) bool { next, ok := r.Changes(); return ok && next <= e.number }
	for i := range out.Send {
		if m, ok := out.Send[i].Msg.(*message.Requests); ok && slices.ContainsFunc(m.List, outdated) {
			return fmt.Sprintf("forwards a change of an earlier epoch in epoch %d, for which its peers reject the whole message (G8)", e.number)
		}
	}
	return ""
}
