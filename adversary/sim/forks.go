package sim

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/store/forensics"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// With more than f faulty replicas, agreement may be violated. The run then continues without the invariants that assume
// one chain, and the logs of the correct replicas must prove who is responsible (I17, spec E2).

// afterFork is the least time for which a run continues after a fork.
const afterFork = 2 * clock.Second

// expectedBeyondF reports whether more than f faulty replicas can cause a violation of this invariant. The other
// invariants, such as those about what one correct replica signs, must hold with any number of faulty replicas.
func expectedBeyondF(oracle string) bool {
	switch oracle {
	case "I1", "I2", "I6", "I8", "I9", "I10", "I13", "G6", "Q5", "W2", "W3", "X3", "halt":
		return true
	}
	return false
}

// colludes reports whether a replica is faulty by the scenario. After a fork, host.faulty is set for all.
func (w *World) colludes(id message.ReplicaID) bool { return slices.Contains(w.sc.Faulty(), int(id)) }

// reconnectAfterRules gives the replicas new links whenever a rule ends, so that the branches of a fork meet.
func (w *World) reconnectAfterRules() {
	for _, r := range w.sc.Rules {
		if r.End > 0 {
			w.after(r.End, w.reconnect)
		}
	}
}

// continuePastFork runs until the network would heal. The trace ends at the violation.
func (w *World) continuePastFork() {
	w.forked, w.trace, w.observe = true, nil, nil
	for _, h := range w.hosts {
		h.faulty = true
	}
	for end := max(w.sc.Heal, w.elapsed()+afterFork); w.failure == nil && w.steps < eventsMax; {
		at, ok := w.events.Next()
		if !ok || at.Sub(clock.At(1)) >= end {
			return
		}
		w.dispatch(w.advance())
	}
}

// haltedAsForked ends a process that has noticed a fork, and has its supervisor start it again. It reports whether the
// output has such a fault.
func (h *host) haltedAsForked(o *core.Output) bool {
	if !h.w.sc.Beyond || !errors.As(o.Fault, new(*core.ForkedError)) {
		return false
	}
	if !h.w.colludes(h.id) {
		h.w.Sometimes(forkNoticed, true)
	}
	for _, r := range slices.Concat(h.unsynced, o.Persist) {
		h.write(r)
	}
	h.syncDisk()
	h.restart(clock.Second, false, "halts, because it has noticed a fork")
	return true
}

// keepSigned keeps a message for checkConvictions.
func (o *oracle) keepSigned(m message.Message) {
	_, signed := m.(message.Signed)
	if n := len(o.signed); o.w.sc.Beyond && signed && (n == 0 || o.signed[n-1].Message != m) {
		o.signed = append(o.signed, core.Record{Message: m})
	}
}

// checkConvictions checks a run in which more than f replicas were faulty. Nothing that was ever sent may convict a
// correct replica. After a fork by less than a quorum, the logs of the correct replicas must convict f+1.
func (w *World) checkConvictions() {
	var witnesses []forensics.Log
	everything := []forensics.Log{w.oracle.signed}
	for _, h := range w.hosts {
		log := forensics.Records(slices.Concat(h.disk.records, h.unsynced))
		everything = append(everything, log)
		if !w.colludes(h.id) {
			witnesses = append(witnesses, log)
		}
	}
	history := w.operator.epochs
	all, _ := forensics.Analyse(w.validator.For(history), everything) // records in memory never fail
	culprits := all.Convicted(history.Epoch())
	w.convicted = len(culprits)
	for _, id := range culprits {
		if !w.colludes(id) {
			w.setFailure("I17", fmt.Sprintf("the messages that correct replica %d signed convict it", id))
		}
	}
	if !w.forked {
		return
	}
	found, _ := forensics.Analyse(w.validator.For(history), witnesses)
	for epoch := range history.Epoch() + 1 {
		members, model := history.Through(epoch).Members(), w.oracle.epochs[epoch]
		if model.powerOf(w.sc.Faulty()) >= model.quorum() || forensics.Power(members, found.Convicted(epoch)) >= members.Quorums().Weak() {
			return
		}
	}
	w.setFailure("I17", fmt.Sprintf("agreement was violated, but the logs of the correct replicas convict only %v: %v", found.Convicted(history.Epoch()), w.broken))
}
