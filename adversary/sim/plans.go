package sim

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/confirm"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has the operator's part from feature level 2 on, when changes are steps of plans, and the invariants of
// such steps (spec G14, G15). leaks.go has the adversary's part.

// planning is the state of the operator and the adversary in one epoch.
type planning struct {
	next     message.Epoch // the epoch that the steps begin; 0 before the first is signed
	steps    []*signedStep // the operator's step, and its rival
	void     []*signedStep // steps of abandoned plans, which only the adversary submits
	hadState map[int]bool  // the replicas that ran with the state of this epoch when they were asked to confirm
}

// signedStep is a step that a quorum has signed.
type signedStep struct {
	*message.Change

	collector *confirm.Collector
	submitted *message.Requests                            // the operator's latest request, or nil
	hoard     map[message.ReplicaID][]message.Confirmation // the first and the latest that the adversary got from each member
}

// operateByPlan does what is due for the change that ends an epoch, and reports whether that change is a step. The
// voters sign a step that leaks as early as they can.
func (w *World) operateByPlan(e *epochModel, c *Change) bool {
	op, due := &w.operator, w.elapsed() >= c.At
	if c.Plain || w.oracle.sessions.level < message.PlanLevel || op.last != nil && op.last.From == e.listed {
		return false
	}
	if op.plan.next != e.number+1 && (due || c.Leaked) {
		w.signSteps(e, c)
		w.offerEarly(c)
	}
	if op.plan.next != e.number+1 {
		return true
	}
	for i, s := range op.plan.steps {
		if due {
			w.submitStep(e, i, s)
		}
	}
	if c.Leaked {
		w.abusePlans(e)
	}
	return true
}

// signSteps has a change signed as the next step of the plan that has begun the epoch, or as the first of a new one. A
// member that may never be ready gains power only by force.
func (w *World) signSteps(e *epochModel, c *Change) {
	op := &w.operator
	op.plan = planning{next: e.number + 1, hadState: map[int]bool{}}
	forced := c.Forced || slices.ContainsFunc(c.Voters, func(r int) bool { return !e.votes(w.hosts[r].id) && !w.hosts[r].available() })
	for i := range op.keys {
		if i > 0 && !c.Rival {
			break
		}
		change := w.listed(c, i)
		change.Forced, change.Step = forced, message.StepID{Plan: planID(e.number, i)}
		if began := w.oracle.began(e.number); i == 0 && !began.Plan.IsZero() && chance(op.src, "continue", 80) {
			change.Step = message.StepID{Plan: began.Plan, Index: began.Index + 1}
		}
		op.plan.steps = append(op.plan.steps, w.signStep(e, change))
	}
	if c.Leaked {
		w.abandonPlans(e)
	}
}

func planID(epoch message.Epoch, i int) message.Digest {
	return sha256.Sum256(fmt.Appendf(nil, "plan %d of epoch %d", i, epoch))
}

func (w *World) signStep(e *epochModel, c message.Change) *signedStep {
	w.authorize(&c, w.someQuorum(e))
	history := w.operator.epochs
	next, err := history.Next(c.To)
	if err != nil {
		panic(err)
	}
	collector := confirm.NewCollector(c.Digest(history.Cluster()), history.Members(), next, w.verifier.Verifier)
	return &signedStep{Change: &c, collector: collector, hoard: map[message.ReplicaID][]message.Confirmation{}}
}

// submitStep is one round of an operator: like a real client, it asks all members to confirm a step, and sends them the
// request that lasts longest.
func (w *World) submitStep(e *epochModel, operator int, s *signedStep) {
	op := &w.operator
	key := op.keys[operator]
	if list := s.collector.Best(); list != nil || s.Forced {
		if r := s.ConfirmedRequest(key.Public(), e.number, list); s.submitted == nil || r.Number > s.submitted.List[0].Number {
			s.submitted = w.signed(key, r)
		}
	}
	for _, h := range w.hosts {
		if h.core == nil {
			continue
		}
		m := s.submitted
		h.schedule(w.now.Add(w.links.delay(op.src)), func() {
			if m != nil {
				h.onClientRequests(key.Public(), m)
			}
			if a := h.confirm(s); a != nil && !s.Forced {
				s.collector.Add(h.signer.Public(), a)
			}
		})
	}
}

// confirm returns a running replica's answer to FETCH-CONFIRMATION, or nil if it gives none.
func (h *host) confirm(s *signedStep) *message.Confirmation {
	v, err := h.validator.VerifyClient(message.PublicKey{}, &message.FetchConfirmation{Step: s.Change})
	if err != nil || h.lost && h.w.elapsed() >= h.w.sc.Heal {
		return nil
	}
	if p := &h.w.operator.plan; p.next == v.Epoch()+1 && h.app.seq >= h.validator.Epochs().Root().Seq {
		p.hadState[int(h.id)] = true
	}
	self := h.node.Confirmer(new(h.core.Progress()))
	a := self.Answer(h.validator.Cluster(), v.Epoch(), s.Change)
	if a.Obstacle == message.ObstacleVoid && !h.faulty && slices.Contains(h.w.operator.plan.steps, s) {
		h.w.fail("G15", fmt.Sprintf("replica %d calls a step void that continues the plan of epoch %d", h.at, v.Epoch()))
	}
	if h.liar != nil {
		h.distort(&a)
	}
	return h.signConfirmation(a)
}

func (h *host) signConfirmation(a message.Confirmation) *message.Confirmation {
	if a.Obstacle == 0 {
		var err error
		if a.Sig, err = h.signer.Sign(a.AppendSigned(nil)); err != nil {
			panic(err)
		}
	}
	return &a
}

// began returns the step that has begun an epoch, or the zero StepID.
func (o *oracle) began(epoch message.Epoch) message.StepID {
	if epoch == 0 {
		return message.StepID{}
	}
	return o.epochs[epoch-1].ending
}

// onStep applies a step of a block. It is the counterpart of onChange.
func (o *oracle) onStep(seq message.Seq, r *message.Request) {
	e := o.epochAt(seq)
	c, _, err := r.Change()
	if err != nil || r.Awaited != uint64(e.number)+1 {
		o.w.fail("G3", fmt.Sprintf("block %d of epoch %d has a step that is not valid there", seq, e.number))
		return
	}
	began := o.began(e.number)
	if e.end == 0 && (c.Step.Index == 0 || began.Plan == c.Step.Plan && began.Index+1 == c.Step.Index) {
		o.w.Sometimes(stepApplied, true)
		o.checkReadiness(e, c)
		e.ending = c.Step
		o.endEpoch(e, seq, c)
	}
	if r.Number < uint64(seq) || e.checker.Step(r.Op, r.Number) != nil {
		o.w.fail("G14", fmt.Sprintf("block %d has a step that lacks signatures, or confirmations that reach the block", seq))
	}
}

// checkReadiness checks that a step which is not forced gives power only to replicas that ran with the epoch's state,
// and leaves a quorum of such replicas. It relies on no confirmation. Faulty replicas count as ready, since they can
// claim it.
func (o *oracle) checkReadiness(e *epochModel, c *message.Change) {
	var voters, missing []int
	for _, m := range c.To {
		r := int(m.ID)
		if m.Power > 0 {
			voters = append(voters, r)
			if !o.w.operator.plan.hadState[r] && !o.w.hosts[r].faulty {
				missing = append(missing, r)
			}
		}
	}
	gains := slices.ContainsFunc(missing, func(r int) bool { return !slices.Contains(e.Voters, r) })
	if p := o.w.sc.powers(voters); !c.Forced && (gains || p.total()-p.powerOf(missing) < p.quorum()) {
		o.w.fail("G14", fmt.Sprintf("a step that is not forced makes replicas %v the voters, although %v have not run with the state of epoch %d", voters, missing, e.number))
	}
}

// checkEnd checks that a replica's session table ends the epoch of a block as the model does. It does not if the step
// of a cancelled plan has taken effect (spec G15).
func (o *oracle) checkEnd(h *host, seq message.Seq) {
	e := o.epochAt(seq)
	if _, next := h.app.Table().Ends(e.number); o.sessions.level >= message.PlanLevel && next != nil && !slices.Equal(next.List(), e.next) {
		o.w.fail("G15", fmt.Sprintf("after block %d, replica %d has executed a step that does not continue the plan of epoch %d", seq, h.at, e.number))
	}
}

// drawFormsOfChanges draws how the changes are submitted.
func (g *gen) drawFormsOfChanges() {
	for i := range g.s.Changes {
		c := &g.s.Changes[i]
		if !c.Leaked {
			c.Plain = chance(g.src, "plain", 15)
			c.Forced = !c.Plain && chance(g.src, "forced", 20)
			c.Leaked = !c.Plain && chance(g.src, "leaked", 50)
		}
	}
}

// planLeak has a member replaced by a machine that starts late, while the adversary has the signed steps.
func (g *gen) planLeak() {
	s := &g.s
	if len(s.Changes) == 0 {
		g.planChanges()
	}
	s.Levels.First = max(s.Levels.First, message.PlanLevel)
	for i := range s.Changes {
		c := &s.Changes[i]
		c.Leaked, c.Late = true, clock.Duration(g.draw("late", 4))*floor
	}
}
