package simulation

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/turns"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// faulty is the machine that attacks the schedule, forges the heights that it serves, and refuses to upgrade.
const faulty = founders - 1

// The attacks. Each attacker claims every turn.
const (
	flooding   = "flooding"     // submits bursts of proposals, by both rules and for any turn
	eager      = "eager"        // proposes for the current turn and the next, whoever holds them
	silent     = "silent"       // never proposes
	justInTime = "just in time" // withholds the last part of its proposal until the turn is about to expire
	lying      = "lying"        // reports other states, a clock in the future and the longest wait, and passes its turns
	rushing    = "rushing"      // proposes at once, and reports the longest wait to hurry the other holders
	sneaking   = "sneaking"     // proposes as soon as the others would not count the height as early
)

var attacks = []string{flooding, eager, silent, justInTime, lying, rushing, sneaking}

// AdmitClient silences the attacker's own reporter and proposer, which would withdraw its claims and use its turns.
func (w watched) AdmitClient(client message.PublicKey, op []byte) error {
	r, isReport := turns.ParseReport(op)
	part, isPart := turns.ParsePart(op)
	if w.p.id == faulty && w.p.c.attacking.Load() && (isReport && r.Clock != 0 && r.Clock != math.MaxInt64 || isPart && part.Nonce != 0) {
		return errors.New("the attacker has taken over")
	}
	return w.Machine.AdmitClient(client, op)
}

func (w watched) TwothirdsClientRequests() int {
	if w.p.id < w.p.c.unlimited {
		return 0
	}
	return w.Machine.TwothirdsClientRequests()
}

func (w watched) TwothirdsPrice() func(*message.Request) time.Duration {
	if w.p.id < w.p.c.unlimited { // nil would select measured shares, which can hold a flood too (spec T12)
		return func(*message.Request) time.Duration { return 0 }
	}
	return w.Machine.TwothirdsPrice()
}

// attacker drives the faulty machine's replica.
type attacker struct {
	*cluster

	height int64     // the last one that it has seen
	turn   uint64    // the last one in which it has proposed
	due    time.Time // of its next burst, or of the part that it withholds
}

// beginAttack attacks until end is called.
func (c *cluster) beginAttack() (end func()) {
	if c.attack == "" {
		return func() {}
	}
	c.attacking.Store(true)
	ctx, cancel := context.WithCancel(c.ctx)
	c.workers.Go(func() {
		for a := (&attacker{cluster: c}); ctx.Err() == nil; time.Sleep(c.attackPause) {
			if p := c.machines[faulty].serving.Load(); p != nil {
				var all sync.WaitGroup
				for _, op := range a.next(p.adapter.View()) {
					all.Go(func() { _, _ = p.replica.Submit(ctx, op) }) // observe counts those that are ordered
				}
				all.Wait()
			}
		}
	})
	return func() { cancel(); c.attacking.Store(false) }
}

func emptyProposal(turn uint64) []byte {
	return turns.Split(turns.Label{Turn: turn}, chain.Proposal{}.Encode(), opBytes)[0]
}

// next returns the operations to submit.
func (a *attacker) next(v *chain.View) (ops [][]byte) {
	if a.attack == flooding && time.Now().After(a.due) {
		a.due = time.Now().Add(2 * time.Second)
		for i := range a.burst {
			ops = append(ops, chain.Proposal{}.Encode(), emptyProposal(a.turn+i))
		}
	}
	self := a.machines[faulty].key.Public()
	if !v.TakesTurns || v.Turns.Voter(self) == nil {
		return ops
	}
	s, me, r := v.Turns, v.Turns.Voter(self), v.Report
	r.Claims = true
	switch a.attack {
	case flooding, eager:
		a.turn, ops = s.Turn, append(ops, emptyProposal(s.Turn), emptyProposal(s.Turn+1))
	case justInTime:
		parts := turns.Split(turns.Label{Turn: s.Turn}, chain.Proposal{Txs: [][]byte{make([]byte, opBytes)}}.Encode(), opBytes)
		if me.Holds && a.turn != s.Turn {
			a.turn, a.due, ops = s.Turn, time.Now().Add(turnTimeout-2*a.attackPause), parts[1:]
		} else if me.Holds && time.Now().After(a.due) {
			ops = parts[:1]
		}
	case rushing:
		r.Turn, r.Steps = s.Turn, turns.StepsMax
		if s.Lets(self) {
			ops = append(ops, emptyProposal(s.Turn))
		}
	case sneaking:
		if a.height != v.Height {
			a.height, a.due = v.Height, time.Now().Add(a.minInterval*3/4)
		}
		if s.Lets(self) && time.Now().After(a.due) {
			ops = append(ops, emptyProposal(s.Turn))
		}
	case lying:
		r.State[0]++
		r.Turn, r.Steps, r.Clock, r.Claims = s.Turn+uint64(a.rand(2)), math.MaxUint8, math.MaxInt64, !me.Holds
	}
	if r != me.Said {
		ops = append(ops, r.Encode())
	}
	return ops
}
