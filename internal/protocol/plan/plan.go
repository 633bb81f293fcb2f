// Package plan splits a membership change into the consecutive steps that lead to the desired members. There are at
// most three, because members enter and leave as observers (spec G2): one adds the new members, one sets the powers,
// and one removes the former voters. It also describes each step in words, for those who sign it. It does no I/O.
//
//	p := plan.New(history)
//	err := p.Replace(3, message.Member{ID: p.NextID(), Key: key, Address: "10.0.0.5:7600"})
//	steps, err := p.Steps()
//	plan.Bind(steps, false)
package plan

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// ErrNothing reports a plan whose members are the current ones.
var ErrNothing = errors.New("the cluster has these members already, so there is nothing to change")

// Step is one change, with the members before and after it. The voters of Before must sign Change (spec G1).
type Step struct {
	Before, After *message.Members
	Change        *message.Change
}

// NewStep returns the unsigned step from some members to the next list. It does not check spec G2.
func NewStep(before *message.Members, to []message.Member) (Step, error) {
	after, err := message.NewMembers(before.Epoch()+1, to)
	if err != nil {
		return Step{}, err
	}
	return Step{Before: before, After: after, Change: &message.Change{From: before.Digest(), To: after.List()}}, nil
}

// Bind makes unsigned changes the steps of one plan, which needs message.PlanLevel. The plan's id is a hash of all that
// it does, so that no other plan can continue it, or be continued by it (spec G15).
func Bind(steps []Step, forced bool) {
	b := fmt.Appendf(nil, "twothirds plan %t\n", forced)
	for _, s := range steps {
		before, after := s.Before.Digest(), s.After.Digest()
		b = slices.Concat(b, before[:], after[:])
	}
	for i, s := range steps {
		s.Change.Step, s.Change.Forced = message.StepID{Plan: sha256.Sum256(b), Index: uint32(i)}, forced
	}
}

// Plan collects edits of the newest members of a history. An edit that fails leaves it as it was.
type Plan struct {
	history *message.Epochs
	current []message.Member
	target  []message.Member
}

// New returns a plan without edits. It records only the addresses that its edits name. Everyone has those of the
// founders in their own genesis, where they may differ, as with the ends of tunnels.
func New(history *message.Epochs) *Plan {
	current := history.Members().List()
	return &Plan{history: history, current: current, target: slices.Clone(current)}
}

// NextID returns an id that no member has had: the one after the highest, if there is one.
func (p *Plan) NextID() message.ReplicaID {
	used, all := make(map[message.ReplicaID]bool), slices.Clone(p.target)
	for epoch := range p.history.Epoch() + 1 {
		all = append(all, p.history.Through(epoch).Members().List()...)
	}
	var next message.ReplicaID
	for _, m := range all {
		used[m.ID] = true
		if m.ID < math.MaxUint32 {
			next = max(next, m.ID+1)
		}
	}
	for used[next] {
		next++
	}
	return next
}

// Add adds a member, which ends with the power m.Power.
func (p *Plan) Add(m message.Member) error {
	if p.history.Listed(m.ID, m.Key) || slices.ContainsFunc(p.target, func(o message.Member) bool { return o.ID == m.ID || o.Key == m.Key }) {
		return fmt.Errorf("the key or the id of new replica %d belongs to a current or former member; a new member needs a new key and id", m.ID)
	}
	p.target = append(p.target, m)
	return nil
}

// Remove removes a member.
func (p *Plan) Remove(id message.ReplicaID) error {
	return p.edit(id, func(i int) error { p.target = slices.Delete(p.target, i, i+1); return nil })
}

// Replace removes a member, and adds one that takes over its power. m.Power is ignored.
func (p *Plan) Replace(id message.ReplicaID, m message.Member) error {
	return p.edit(id, func(i int) error {
		m.Power = p.target[i].Power
		if err := p.Add(m); err != nil {
			return err
		}
		return p.Remove(id)
	})
}

// Power sets a member's voting power. With 0 it becomes an observer.
func (p *Plan) Power(id message.ReplicaID, power uint64) error {
	return p.edit(id, func(i int) error { p.target[i].Power = power; return nil })
}

// Move sets a member's address.
func (p *Plan) Move(id message.ReplicaID, address string) error {
	return p.edit(id, func(i int) error { p.target[i].Address = address; return nil })
}

func (p *Plan) edit(id message.ReplicaID, f func(i int) error) error {
	if i := index(p.target, id); i >= 0 {
		return f(i)
	}
	return fmt.Errorf("replica %d is not a member in epoch %d", id, p.history.Epoch())
}

func index(list []message.Member, id message.ReplicaID) int {
	return slices.IndexFunc(list, func(m message.Member) bool { return m.ID == id })
}

// Steps returns the unsigned changes that lead to the edited members, in order. It returns ErrNothing if there are
// none.
func (p *Plan) Steps() ([]Step, error) {
	if !slices.ContainsFunc(p.target, func(m message.Member) bool { return m.Power > 0 }) {
		return nil, errors.New("no voter would be left; keep or add a member with power")
	}
	var joined, powered []message.Member // the lists after the first and the second change
	for _, m := range p.target {
		powered = append(powered, m)
		m.Power = 0
		if index(p.current, m.ID) >= 0 {
			m.Power = p.current[index(p.current, m.ID)].Power
		}
		joined = append(joined, m)
	}
	for _, m := range p.current {
		if index(p.target, m.ID) < 0 && m.Power > 0 {
			joined = append(joined, m)
			m.Power = 0
			powered = append(powered, m)
		}
	}
	lists := [][]message.Member{joined, powered, p.target}
	if !slices.ContainsFunc(p.target, func(m message.Member) bool { return index(p.current, m.ID) < 0 }) {
		lists = lists[1:]
	}
	return p.chain(lists)
}

// Cancel returns the unsigned change to the same members, whatever the edits. It ends the epoch, and so cancels every
// plan that has been signed for it (spec G1, G15).
func (p *Plan) Cancel() ([]Step, error) {
	step, err := NewStep(p.history.Members(), p.current)
	if err == nil {
		_, err = p.history.Next(step.Change.To)
	}
	return []Step{step}, err
}

// chain returns a step for each list that differs from the one before it.
func (p *Plan) chain(lists [][]message.Member) (steps []Step, err error) {
	before, last := p.history.Members(), p.current
	for _, list := range lists {
		step, err := NewStep(before, list)
		if err != nil {
			return nil, err
		}
		if !slices.Equal(step.Change.To, last) {
			steps, before, last = append(steps, step), step.After, step.Change.To
		}
	}
	if len(steps) == 0 {
		return nil, ErrNothing
	}
	_, err = p.history.Next(steps[0].Change.To)
	return steps, err
}
