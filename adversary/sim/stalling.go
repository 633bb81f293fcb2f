package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file checks that a primary with a behaviour of liar.Stalling fails to reach its goal (spec T8, F3, G5).

// planReplacement replaces the first primary in three changes, unless the scenario has changes already.
func (g *gen) planReplacement() {
	s := &g.s
	if len(s.Changes) > 0 || s.Replicas >= replicasMost {
		return
	}
	before := s.epochs()[0].Voters
	after := append(slices.Clone(before[1:]), s.Replicas)
	s.Changes = []Change{{Voters: before, Observers: []int{s.Replicas}}, {Voters: after, Observers: []int{0}}, {Voters: slices.Clone(after)}}
	s.Replicas, s.Joiners = s.Replicas+1, 1
	if g.large || chance(g.src, "long", 10) { // many filler blocks end each epoch
		s.Interval = 16 + int(g.draw("interval", 32))
		s.Window = s.Interval / 2
	}
}

// planLevel begins below the newest level, often in a cluster that can pass many intervals in a timeout.
func (g *gen) planLevel() {
	s := &g.s
	s.Levels = Levels{Period: clock.Second, First: uint32(g.draw("first", uint64(message.NewestLevel())))}
	if chance(g.src, "fast", 50) {
		s.Interval, s.Window = 1, 1
		s.Links.DelayMax, s.SyncMax, s.ExecMax = clock.Millisecond, clock.Millisecond/2, clock.Millisecond/2
	}
}

// planSmallTable gives the clients a session table that a few invented ones can fill.
func (g *gen) planSmallTable() {
	s := &g.s
	s.Levels = Levels{Period: clock.Second, First: message.NewestLevel()}
	s.Clients, s.Sessions = 3, 1+int(g.draw("sessions", 3))
}

// planTerms keeps a light load on the cluster for three of the shortest terms.
func (g *gen) planTerms() {
	g.s.Load = 3 * termTimeouts * floor
	g.s.Burst = false
	g.s.Ahead = 1
}

// These are the parts of the bound on a task, besides the terms of faulty primaries.
const (
	// failedTimeouts is the cost of a view that fails: the NEW-VIEW timer and the progress timer.
	failedTimeouts = 2
	// serveTimeouts is for the task to reach the other replicas, for a correct primary's handover, and for its
	// successor to order the task. Each takes up to two timeouts (spec T8, T9).
	serveTimeouts = 6
)

// stalls times the tasks that a stalling primary attacks. Time counts only after the other faults have ended.
type stalls struct {
	now      timeouts
	epoch    message.Epoch
	change   timeouts                 // spent on the change that ends that epoch
	changes  timeouts                 // spent on all changes
	reached  uint32                   // the feature level
	level    timeouts                 // spent on the next one
	requests map[heldRequest]timeouts // when each must be decided
}

// heldRequest is a request that a process of a correct replica holds.
type heldRequest struct {
	at, life int
	key      requestKey
}

// stallCheck is the time between two checks.
const stallCheck = floor / 4

// watchStalls starts the checks if a Byzantine replica has such a goal, or leads under a lasting load. They need a
// synchronous network.
func (w *World) watchStalls() {
	stalling := func(l Liar) bool {
		loaded := w.sc.Load > 0 && w.sc.Term > 0 && len(w.sc.Rules) == 0
		return loaded || slices.ContainsFunc(liar.Stalling, func(b liar.Behaviour) bool { return b.Name == l.Behaviour })
	}
	if slices.ContainsFunc(w.sc.Byzantine, stalling) && !w.sc.Beyond && !slices.ContainsFunc(w.sc.Rules, losesVotes) {
		w.stalls.requests = map[heldRequest]timeouts{}
		w.after(w.sc.lastFault(), w.checkStalls)
	}
}

func (w *World) checkStalls() {
	w.after(stallCheck, w.checkStalls)
	if w.quorumAwaitsSnapshot() { // lag bounds that wait
		return
	}
	longest := floor
	for _, h := range w.hosts {
		switch {
		case !h.available():
		case h.core != nil:
			longest = max(longest, h.core.Status().Timeout)
		case h.life > 0: // it has crashed
			return
		}
	}
	s, step := &w.stalls, inTimeouts(stallCheck, longest)
	s.now += step
	if slices.ContainsFunc(w.hosts, (*host).needsSnapshot) { // a change or a level may need each member's confirmation
		step = 0
	}
	if e := w.operator.epochs.Epoch(); e != s.epoch {
		s.epoch, s.change = e, 0
	}
	if int(s.epoch) < len(w.sc.Changes) && w.elapsed() >= w.sc.Changes[s.epoch].At && w.oracle.sessions.level >= message.ChangeLevel {
		s.change, s.changes = s.change+step, s.changes+step
	}
	if l := w.oracle.sessions.level; l != s.reached {
		s.reached, s.level = l, 0
	}
	if w.awaitsLevel() {
		s.level += step
	}
	if most := w.sc.viewsBound() + w.sc.epochBound(); s.change > most {
		w.fail("T1", fmt.Sprintf("the change of members that ends epoch %d takes more than %.0f timeouts: %s", s.epoch, most, w.describeProgress()))
	}
	if most := w.sc.viewsBound(); s.level > most {
		w.fail("F3", fmt.Sprintf("a feature level that a correct quorum supports does not begin within %.0f timeouts: %s", most, w.describeProgress()))
	}
	for _, h := range w.hosts {
		if h.running() && !h.needsSnapshot() {
			w.checkHeldRequests(h)
		}
	}
}

// checkHeldRequests allows each request of a correct client one more timeout for each request that was ahead of it.
func (w *World) checkHeldRequests(h *host) {
	s, o, ahead := &w.stalls, w.oracle, timeouts(0)
	for _, r := range o.received[h.at].requests.list {
		if o.orderedAt[r.key] != 0 || o.rejected[r.key] {
			continue
		}
		ahead++
		if !r.admitted {
			continue
		}
		k := heldRequest{h.at, h.life, r.key}
		if due, ok := s.requests[k]; !ok {
			s.requests[k] = s.now + ahead + w.sc.viewsBound() + timeouts(len(w.sc.Changes))*(w.sc.epochBound()+w.sc.faultyBound()) // each epoch begins a term
		} else if s.now > due {
			w.fail("T1", fmt.Sprintf("replica %d holds request %d of session %v beyond its bound in timeouts: %s", h.at, r.key.number, r.key.session, w.describeProgress()))
		}
	}
}

// viewsBound returns how long it may take until a correct primary has served a task.
func (s *Scenario) viewsBound() timeouts {
	round := s.faultyBound() + failedTimeouts*timeouts(len(s.Faulty())+len(s.Gone())) + serveTimeouts
	if s.Answer > 0 && !s.Links.InOrder {
		// Blocks that overtake their NEW-VIEW are pulled in many small answers, at the pace of N9. Correct primaries
		// fail until the timeout has grown to that time (T2), so the faulty ones may lead again.
		return 2 * round
	}
	return round
}

// faultyBound returns how long faulty primaries can lead in a row.
func (s *Scenario) faultyBound() timeouts { return timeouts(len(s.Faulty())) * s.turnBound() }

// turnBound returns how long one primary can lead: a term and three timeouts (spec T8).
func (s *Scenario) turnBound() timeouts { return inTimeouts(s.term(), floor) + graceTimeouts + 1 }

// epochBound returns how long the two intervals that end an epoch may take: a timeout for each window of blocks, and
// their execution (spec G5).
func (s *Scenario) epochBound() timeouts {
	blocks := timeouts(2 * s.Interval)
	return 1 + blocks/timeouts(s.Window) + blocks*timeouts(s.ExecMax)/timeouts(floor)
}

// replacement returns the time that the changes of members took, if they have removed a Byzantine voter.
func (w *World) replacement() float64 {
	removed := func(l Liar) bool {
		return l.Replica < w.sc.founders() && w.operator.epochs.Members().Index(message.ReplicaID(l.Replica)) < 0
	}
	if !slices.ContainsFunc(w.sc.Byzantine, removed) {
		return 0
	}
	return float64(w.stalls.changes)
}
