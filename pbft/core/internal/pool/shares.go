package pool

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/share"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file divides the executor's time among the sources of requests (spec T12). Package share explains the rule.
//
// Every replica keeps prices by client, from the times that its driver reports. The primary also keeps accounts by source,
// so that the keys which a member invents share one. It charges an estimate when it proposes a request, because a source
// could otherwise fill the executor's queue before the first time is known. The execution then corrects that charge.

// Times has the fields of core.Times.
type Times struct {
	Requests []clock.Duration
	Common   clock.Duration
}

// shares is the state of that rule.
type shares struct {
	fixedShares bool // see shares_fixed.go

	prices   share.Prices[source]   // each client is a source by itself
	fixed    clock.Duration         // a low estimate of the common time of a block with operations; zero if that is unknown
	unpriced share.Accounts[source] // the clients whose queries this replica has recently skipped

	sources   share.Accounts[source]
	clients   share.Accounts[source] // like sources, by client, because one client can alternate between groups
	gate      share.Gate
	next      share.Pass     // the block that is being built
	blocks    []charged      // proposed in this view, and not executed
	charges   []charge       // one for each request of those blocks, in order
	agreement clock.Duration // a high estimate of the time from a proposal to its decision
}

type charged struct {
	share.Pass

	point message.Point
}

type charge struct {
	source, client source
	estimate       share.Work
}

func (s *shares) age(now clock.Instant) {
	s.prices.Age(now)
	s.unpriced.Age(now)
	s.sources.Age(now)
	s.clients.Age(now)
}

// restart begins a view. A new primary thus knows whom its predecessor had to hold.
func (s *shares) restart() {
	s.sources, s.clients = s.prices.Work.Clone(), s.prices.Work.Clone()
	s.blocks, s.charges = nil, nil
	s.gate.Empty()
	if s.fixedShares { // a faulty predecessor may have ordered a correct member's requests many times
		s.sources = share.Accounts[source]{}
	}
}

// greedy reports whether a client is over its share of this replica's executor, on whichever routes.
func (s *shares) greedy(client message.PublicKey) bool {
	if s.fixedShares {
		return s.prices.Work.Of(sourceOf(ownLink, client)) > fixedShare
	}
	return s.prices.Work.Over(sourceOf(ownLink, client)) || s.clients.Over(sourceOf(ownLink, client))
}

// isHeld reports whether the requests of a client must wait.
func (p *Pool) isHeld(cl *client) bool {
	s := &p.shares
	over := s.over(sourceOf(cl.route, cl.key)) || cl.route != ownLink && s.greedy(cl.key)
	return over && !p.hasSpareCapacity()
}

// hasSpareCapacity reports whether any source may add to the next block.
func (p *Pool) hasSpareCapacity() bool {
	s := &p.shares
	if s.fixedShares {
		return p.needsProgress()
	}
	portion := s.gate.Portion()
	if !s.sources.Contested() {
		portion *= 4
	}
	worthwhile := 8 * s.fixed.Microseconds()
	return s.gate.Spare(p.Now) && s.next.Work <= max(portion, worthwhile)
}

// backupsMayIdle reports whether the backups need a block soon. Their executors may be ahead of the primary's, and their
// progress timers then run (spec T1).
func (p *Pool) backupsMayIdle() bool {
	blocks := p.shares.blocks
	if len(blocks) == 0 || p.peers.BackupsBehind() {
		return false
	}
	return p.Now.Sub(blocks[len(blocks)-1].Entered) > 3*p.Floor/4
}

// holdMax returns the longest time for which an overdue request is held.
func (p *Pool) holdMax() clock.Duration { return min(8*p.Floor, p.Cap/4) }

// chargeEstimate charges for a request that joins the next block. If clients do not sign, nobody is charged or held,
// because backups could not report a request as overdue (spec X6).
func (p *Pool) chargeEstimate(cl *client, r *message.Request) {
	if p.cfg.Unsigned {
		return
	}
	s, from := &p.shares, sourceOf(cl.route, cl.key)
	client := sourceOf(ownLink, cl.key)
	estimate := s.prices.Estimate(client, workOf(r))
	if s.sources.Of(from) < s.sources.Sum()/2 {
		s.next.Light += estimate
	}
	s.sources.Reserve(from, estimate)
	s.clients.Reserve(client, estimate)
	s.next.Work += estimate
	s.charges = append(s.charges, charge{from, client, estimate})
}

// OnProposed notes that the block with the last batch from Take is complete.
func (p *Pool) OnProposed(at message.Point) {
	s := &p.shares
	if len(s.charges) == 0 {
		return
	}
	s.gate.Enter(p.Now, &s.next)
	s.blocks = append(s.blocks, charged{s.next, at})
	s.next = share.Pass{}
}

// chargeTimes charges for the requests of an executed block. Missing times count as zero.
func (p *Pool) chargeTimes(n *kernel.Block, times Times) {
	if p.cfg.Unsigned {
		return
	}
	s := &p.shares
	s.age(p.Now)
	if HasOperations(n) {
		s.updateFixed(times)
	}
	charges := p.finishCharged(n)
	for i := range n.Requests() {
		var work share.Work
		if i < len(times.Requests) {
			work = s.updatePrice(&n.Requests()[i], times.Requests[i])
		}
		if charges != nil {
			s.sources.Settle(charges[i].source, charges[i].estimate, work)
			s.clients.Settle(charges[i].client, charges[i].estimate, work)
		}
	}
	s.charges = slices.Delete(s.charges, 0, len(charges))
}

// updateFixed falls at once, and rises slowly, because commits may become slower. It does not rise if all of the time is
// common, which says nothing about a shorter block.
func (s *shares) updateFixed(times Times) {
	var whole clock.Duration
	for _, took := range times.Requests {
		whole += took
	}
	switch {
	case s.fixed == 0 || times.Common < s.fixed:
		s.fixed = max(times.Common, 1)
	case times.Common < whole:
		s.fixed += min(times.Common-s.fixed, s.fixed+clock.Millisecond) / 8
	}
}

// unpricedMark is an amount that fades in about five seconds.
const unpricedMark share.Work = 1000

// updatePrice records the time of a request, and returns the work that its source owes.
func (s *shares) updatePrice(r *message.Request, took clock.Duration) share.Work {
	client := sourceOf(ownLink, r.Client)
	if took < 0 {
		s.unpriced.Add(client, unpricedMark-s.unpriced.Of(client))
		return 0
	}
	s.prices.Add(client, workOf(r), took.Microseconds())
	return took.Microseconds()
}

// finishCharged returns the charges for an executed block, or nil if this replica has not built it.
func (p *Pool) finishCharged(n *kernel.Block) []charge {
	s := &p.shares
	if len(s.blocks) == 0 || s.blocks[0].point.Seq != n.Point().Seq {
		return nil
	}
	if n.Point() != s.blocks[0].point { // a later view has replaced this replica's blocks
		s.restart()
		return nil
	}
	b := s.blocks[0]
	s.blocks = slices.Delete(s.blocks, 0, 1)
	target := s.target(p.Floor, n.Notes.Dispatched.Sub(b.Entered), b.Work)
	s.gate.Leave(p.Now, b.Pass, target)
	return s.charges[:len(n.Requests())]
}

// target takes the time of a block's agreement, and returns how long the block may take until the end of its execution. That
// covers the fixed cost of several blocks, or the executor would spend its time on those.
//
// If agreement is slow, the target also covers the block's own work. Otherwise every long bundle would miss its target, the gate
// would shrink below one bundle, and the executor would wait for each agreement. If agreement is quick, light callers return
// soon enough to keep the executor busy, and a second bundle in the queue would only delay them.
func (s *shares) target(floor, agreement clock.Duration, work share.Work) clock.Duration {
	queue := floor / 16
	own := min(clock.Duration(work)*clock.Microsecond, 16*max(agreement-queue, 0))
	s.agreement = max(s.agreement*15/16, agreement)
	if s.sources.Dominated() { // nobody else would keep the executor busy during the next slow agreement
		agreement = 3 * s.agreement / 2
	}
	if !s.sources.Contested() { // short blocks would cost a busy gateway more than the others take in all
		queue = floor / 2
	}
	return queue + agreement + own + 16*s.fixed
}
