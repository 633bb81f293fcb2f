package sim

import (
	"math"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has an adversary that has seen every signed step, and wants to stop the cluster with them, to revive an
// abandoned plan or to keep the operator's step out. It has the Byzantine replicas' keys, and invents clients.

// inventedOperators is the number of keys under which the adversary submits steps.
const inventedOperators = 64

// abandonPlans has the voters sign steps of plans that have been cancelled by the start of an epoch. Each would take
// the power of a voter. Their ids are as close to the current plan's as possible.
func (w *World) abandonPlans(e *epochModel) {
	op, began := &w.operator, w.oracle.began(e.number)
	ids := []message.StepID{{Plan: planID(e.number, 2), Index: began.Index + 1}} // it shares the steps so far
	if before := w.oracle.began(max(e.number, 1) - 1); !before.Plan.IsZero() && before.Plan != began.Plan {
		ids = append(ids, message.StepID{Plan: before.Plan, Index: before.Index + 2}) // another change has replaced one step
	}
	for _, id := range ids {
		members := op.epochs.Members()
		c := message.Change{From: members.Digest(), To: members.List(), Step: id, Forced: chance(op.src, "forced", 50)}
		victim := e.Voters[op.src.Draw("victim", uint64(len(e.Voters)))]
		if len(e.Voters) > 1 {
			c.To[members.Index(message.ReplicaID(victim))].Power = 0
			op.plan.void = append(op.plan.void, w.signStep(e, c))
		}
	}
}

// abusePlans asks all members to confirm each step, and submits it with a selection of all that it has ever got. It
// often leaves out some replicas, so that a request that is about to lapse waits at backups only.
func (w *World) abusePlans(e *epochModel) {
	op := &w.operator
	for _, s := range slices.Concat(op.plan.steps, op.plan.void) {
		for _, h := range w.hosts {
			if h.core == nil {
				continue
			}
			if a := h.confirm(s); a != nil && a.Obstacle == 0 {
				s.hoard[h.id] = append(s.hoard[h.id][:min(len(s.hoard[h.id]), 1)], *a)
			}
		}
		key := op.invent(int(op.src.Draw("key", inventedOperators)))
		m := w.signed(key, s.ConfirmedRequest(key.Public(), e.number, w.selectConfirmations(s)))
		spared := op.src.Draw("spared", 2) * op.src.Draw("replicas", 1<<min(len(w.hosts), 62))
		for i, h := range w.hosts {
			if h.core != nil && spared>>i&1 == 0 {
				h.schedule(w.now.Add(w.links.delay(op.src)), func() { h.onClientRequests(key.Public(), m) })
			}
		}
	}
}

// selectConfirmations draws the confirmations with which the adversary submits a step. Byzantine replicas confirm
// whether or not they run.
func (w *World) selectConfirmations(s *signedStep) (list []message.Confirmation) {
	src := w.operator.src
	for _, m := range s.To {
		switch h, got := w.hosts[m.ID], s.hoard[m.ID]; {
		case s.Forced || m.Power == 0 || chance(src, "omit", 10):
		case h.liar != nil:
			a := message.Confirmation{Step: s.Digest(w.validator.Cluster()), Signer: m.ID, Last: math.MaxUint64}
			h.distort(&a)
			if a.Obstacle == 0 {
				list = append(list, *h.signConfirmation(a))
			}
		case len(got) > 0:
			list = append(list, got[src.Draw("which", uint64(len(got)))])
		}
	}
	return list
}

// distort may turn a Byzantine replica's answer into one that is about to lapse, has another generation, or calls the
// step void.
func (h *host) distort(a *message.Confirmation) {
	switch src := h.w.operator.src; src.Draw("answer", 6) {
	case 0, 1, 2:
		a.Obstacle, a.Signer, a.Last = 0, h.id, h.w.oracle.released+message.Seq(src.Draw("left", 4))
	case 3:
		a.Again++
	case 4:
		*a = message.Confirmation{Step: a.Step, Obstacle: message.ObstacleVoid}
	}
}
