package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// Change is a change of members, which begins the next epoch (spec G1). An operator submits each change once the
// previous one has taken effect, whether or not the members are ready, and starts the replicas that it adds. A replica
// must join and leave as an observer (spec G2). Invalid changes precede each one, and no replica may execute them.
type Change struct {
	Voters    []int          `toml:"voters"`                       // the members with voting power after the change
	Observers []int          `toml:"observers,omitempty,omitzero"` // the members without
	At        clock.Duration `toml:"at,omitempty,omitzero"`        // earliest time at which the change is submitted
	Rival     bool           `toml:"rival,omitempty,omitzero"`     // a second operator submits the same members with other addresses at the same time

	// From feature level 2 on a change is a step of a plan, which takes effect only once the members are ready (spec
	// G14).
	Plain  bool           `toml:"plain,omitempty,omitzero"`  // it has the form of level 1 all the same
	Forced bool           `toml:"forced,omitempty,omitzero"` // the voters sign that it needs no confirmations
	Leaked bool           `toml:"leaked,omitempty,omitzero"` // the adversary submits it at will, and also steps of abandoned plans
	Late   clock.Duration `toml:"late,omitempty,omitzero"`   // the replicas that it adds start that much later
}

func (c *Change) lists(replica int) bool {
	return slices.Contains(c.Voters, replica) || slices.Contains(c.Observers, replica)
}

// founders returns the number of members in the genesis.
func (s *Scenario) founders() int { return s.Replicas - s.Joiners }

// epochs returns the members of each epoch, beginning with those of the genesis.
func (s *Scenario) epochs() []Change {
	var first Change
	for r := range s.founders() {
		first.Voters = append(first.Voters, r)
	}
	return append([]Change{first}, s.Changes...)
}

// overwhelmed returns the first epoch in which more than f voters are among the failed replicas, or -1.
func (s *Scenario) overwhelmed(failed []int) int {
	return slices.IndexFunc(s.epochs(), func(c Change) bool { return !s.powers(c.Voters).tolerates(failed) })
}

// deadline returns the time by which a run must have ended. Each change may cost view changes, and two intervals of
// blocks that wait for retransmitted votes.
func (s *Scenario) deadline() clock.Duration {
	end := max(s.Heal+s.Load, s.Trickle)
	for i := range s.Changes {
		end = max(end, s.Changes[i].At) + s.Changes[i].Late + s.Cap + clock.Duration(2*s.Interval)*clock.Second
	}
	if s.Reads { // each open read may be ordered alone after a retry, and clients may have to take turns with a session
		end += clock.Duration(s.Clients*readsMost) * retryMax
	}
	if len(s.Misled) > 0 {
		end += thiefSteps * thiefPause
	}
	if s.Watch > 0 { // a waiting WATCH that is lost, or replaced by an earlier one, is repeated only then (spec W5)
		end += clock.Duration(2*s.Replicas) * clock.Second
	}
	return end + s.Limit
}

// changes checks the changes of members, and that the faults stay within f in every epoch.
func (c *checks) changes(failed []int) {
	s, epochs := c.s, c.s.epochs()
	c.key = "heavy"
	c.replicas("heavy", s.Heavy)
	c.key = "joiners"
	c.must(s.Joiners < s.Replicas, "joiners is %d, so none of the %d replicas is in the genesis; replicas includes the joiners", s.Joiners, s.Replicas)
	for r := s.founders(); r < s.Replicas; r++ {
		c.must(slices.ContainsFunc(s.Changes, func(x Change) bool { return x.lists(r) }), "replica %d is a joiner, but no change adds it", r)
	}
	for i, x := range s.Changes {
		c.key = fmt.Sprintf("changes[%d]", i)
		all := slices.Concat(x.Voters, x.Observers)
		c.must(!x.Forced && !x.Leaked || !x.Plain, "only a step of a plan can be forced or leak; remove plain")
		c.replicas("a change", all)
		c.must(len(x.Voters) > 0 && len(set(slices.Clone(all))) == len(all), "a change needs at least one voter, and must name each replica once")
		for _, r := range all {
			left := slices.ContainsFunc(epochs[:i], func(old Change) bool { return old.lists(r) })
			c.must(epochs[i].lists(r) || !left, "replica %d has been removed and cannot return; add another replica (spec G2)", r)
			c.must(epochs[i].lists(r) || !slices.Contains(x.Voters, r), "replica %d must join as an observer, and can vote after the next change (spec G2)", r)
		}
		for _, r := range epochs[i].Voters {
			c.must(x.lists(r), "replica %d must become an observer in one change before the next removes it (spec G2)", r)
		}
		c.must(s.Beyond || s.powers(x.Voters).tolerates(failed), "replicas %v are faulty or permanently unavailable, more than f of the voters %v; remove a fault", failed, x.Voters)
	}
	for i, x := range s.Crashes {
		c.key = fmt.Sprintf("crashes[%d]", i)
		c.must(x.Epoch <= len(s.Changes), "a crash waits for epoch %d, but there are only %d changes", x.Epoch, len(s.Changes))
		c.must(x.Epoch == 0 || x.Effect > 0, "a crash with epoch also needs effect")
	}
}

// operator submits the changes of a scenario.
type operator struct {
	epochs  *message.Epochs // the longest history that a correct replica has made durable
	keys    [2]crypto.Signer
	src     Source
	pending []*message.Requests // the change that was signed last, and its rival
	last    *message.Change     // the first of these
	plan    planning
	invent  func(int) crypto.Signer // returns one of the adversary's keys
}

// firstOperatorKey lies between the keys of clients and those of floods.
const firstOperatorKey = 500_000

// operate submits the next change if it is due, and repeats that until all changes have taken effect.
func (w *World) operate() {
	op := &w.operator
	for _, c := range w.clients {
		if !slices.ContainsFunc(w.hosts, func(h *host) bool { return h.available() && c.index(h.id) >= 0 }) {
			c.follow(op.epochs) // no member that it knows is left, so it needs Config.Epochs (spec G11)
		}
	}
	e := int(op.epochs.Epoch())
	if e == len(w.sc.Changes) {
		return
	}
	w.after(floor/4, w.operate)
	if c := &w.sc.Changes[e]; !w.operateByPlan(w.oracle.epochs[e], c) && w.elapsed() >= c.At {
		if op.pending == nil || op.pending[0].List[0].Number != uint64(e)+1 {
			w.submitPending() // the previous change, which has become invalid
			w.signChange(c)
			w.offerEarly(c)
		}
		w.submitPending()
	}
}

// submitPending sends the pending changes to all running replicas.
func (w *World) submitPending() {
	op := &w.operator
	for _, h := range w.hosts {
		for _, m := range op.pending {
			if h.core != nil {
				h.schedule(w.now.Add(w.links.delay(op.src)), func() { h.onClientRequests(m.List[0].Client, m) })
			}
		}
	}
}

// signChange has a random quorum of the voters sign a change, and its rival if it has one.
func (w *World) signChange(c *Change) {
	op, current := &w.operator, w.oracle.epochs[w.operator.epochs.Epoch()]
	op.pending = nil
	for i, key := range op.keys {
		if i > 0 && !c.Rival {
			break
		}
		change := w.listed(c, i)
		w.authorize(&change, w.someQuorum(current))
		if i == 0 {
			w.submitInvalid(current, &change, op.last)
			op.last = &change
		}
		op.pending = append(op.pending, w.signed(key, change.Request(key.Public(), current.number)))
	}
}

// listed returns an unsigned change from the newest members, with the addresses of one operator.
func (w *World) listed(c *Change, operator int) message.Change {
	change := message.Change{From: w.operator.epochs.Members().Digest()}
	for _, r := range set(slices.Concat(c.Voters, c.Observers)) {
		m := message.Member{ID: message.ReplicaID(r), Key: w.hosts[r].signer.Public(), Address: fmt.Sprintf("site%d:%d", operator, r)}
		m.Power = uint64(w.sc.powers(c.Voters)[r])
		change.To = append(change.To, m)
	}
	return change
}

// someQuorum draws a quorum of an epoch's voters.
func (w *World) someQuorum(e *epochModel) (signers []int) {
	for _, place := range permutation(w.operator.src, len(e.Voters)) {
		if e.powerOf(signers) < e.quorum() {
			signers = append(signers, e.Voters[place])
		}
	}
	return signers
}

// authorize has some replicas sign a change.
func (w *World) authorize(c *message.Change, signers []int) {
	for _, r := range signers {
		if err := c.Sign(w.validator.Cluster(), w.hosts[r].id, w.hosts[r].signer); err != nil {
			panic(err)
		}
	}
}

// issue signs a request that belongs to no simulated client, and tells the invariants that it may be executed.
func (w *World) issue(key crypto.Signer, r *message.Request) {
	if err := w.validator.SignRequest(key, r); err != nil {
		panic(err)
	}
	w.oracle.onIssued(r, r.Digest(w.validator.Cluster()), nil)
}

// signed issues a request that floods may replay, and returns a message with it.
func (w *World) signed(key crypto.Signer, r message.Request) *message.Requests {
	w.issue(key, &r)
	w.remember(&r)
	return &message.Requests{List: []message.Request{r}}
}

// offerEarly makes the Byzantine replicas that a change adds offer a version while they are still clients. Such an
// offer must never count (spec G12).
func (w *World) offerEarly(c *Change) {
	for _, h := range w.hosts {
		if w.programs == nil || h.liar == nil || h.given != nil || !c.lists(h.at) {
			continue
		}
		h.versions.early = true
		offer := h.app.Table().Awaited(session.Offer{Newest: 1, Alone: true})
		m := w.signed(h.signer, message.Request{Type: message.RequestOpen, Client: h.signer.Public(), Number: 1 << 36, Awaited: offer})
		for _, to := range w.hosts {
			if to.core != nil {
				to.onClientRequests(h.signer.Public(), m)
			}
		}
	}
}

// onEpochDurable is called when a correct replica has made a history durable. If that is news, the operator starts the
// replicas that were added, and the run no longer waits for those that were removed.
func (w *World) onEpochDurable(history *message.Epochs) {
	op := &w.operator
	if history.Epoch() <= op.epochs.Epoch() {
		return
	}
	op.epochs, w.finalSeq = history, 0
	w.Sometimes(epochBegun, true)
	w.oracle.lostViews.onRestart(w.elapsed())
	w.disturb(0)
	for _, h := range w.hosts {
		if h.absent = history.Members().Index(h.id) < 0; !h.absent && h.given == nil {
			h.given = history
			w.after(w.sc.Changes[history.Epoch()-1].Late+clock.Duration(op.src.Draw("join", uint64(2*floor)))>>op.src.Draw("soon", 8), func() { h.boot(true) })
		}
	}
	for _, c := range w.clients {
		if c.hasSession {
			w.after(0, c.submitMore)
		}
	}
}

// awaitsChange reports whether a change has yet to take effect, or a correct member has yet to follow it.
func (w *World) awaitsChange() bool {
	if len(w.sc.Changes) == 0 || w.oracle.sessions.level < message.ChangeLevel {
		return false
	}
	last := message.Epoch(len(w.sc.Changes))
	return w.operator.epochs.Epoch() < last || slices.ContainsFunc(w.clients, (*simClient).unserved) ||
		slices.ContainsFunc(w.hosts, func(h *host) bool { return h.available() && h.epoch() < last })
}

// planChanges draws the changes of members.
func (g *gen) planChanges() {
	s := &g.s
	now := s.epochs()[0]
	change := func(voters, observers []int) {
		now = Change{Voters: set(slices.Clone(voters)), Observers: set(slices.Clone(observers)), Rival: chance(g.src, "rival", 25)}
		s.Changes = append(s.Changes, now)
	}
	for range 1 + g.upTo("plans", 0, 1) {
		join, leave := g.drawMove(now.Voters)
		var added []int
		for range min(join, replicasMost-s.Replicas) {
			added = append(added, s.Replicas)
			s.Replicas, s.Joiners = s.Replicas+1, s.Joiners+1
		}
		before := now.Voters
		if len(added) > 0 {
			change(before, slices.Concat(now.Observers, added))
		}
		stay := slices.DeleteFunc(slices.Concat(before, added), func(r int) bool { return slices.Contains(leave, r) })
		if len(stay) == 0 {
			stay, leave = before, nil
		}
		change(stay, leave)
		switch end := g.draw("end", 4); {
		case len(leave) == 0 || end == 0: // the former voters stay as observers
		case end == 1:
			change(slices.Concat(stay, leave), nil)
		default:
			change(stay, nil)
		}
	}
	if s.Interval > 4 && chance(g.src, "short", 90) { // each change costs up to two intervals
		s.Interval = 1 + int(g.draw("interval", 4))
		s.Window = min(s.Window, s.Interval)
	}
}

// replicasMost is the number of replicas at which the generator adds no more.
const replicasMost = 100

// drawMove draws how many replicas become voters, and which voters lose their power.
func (g *gen) drawMove(voters []int) (join int, leave []int) {
	switch g.upTo("move", 5, 8) {
	case 0:
		return 1 + g.upTo("grow", 0, 2), nil
	case 1:
		return 0, []int{oneOf(g.src, "who", voters...)}
	case 2, 3:
		return 1, voters[:1] // the primary of view 0
	case 4, 5:
		return 1, []int{oneOf(g.src, "who", voters...)}
	}
	return min(len(voters), 4), voters
}

// disturbChanges draws the times of the changes, crashes around the switches, and a replica that sleeps through them.
func (g *gen) disturbChanges() {
	s := &g.s
	for i := range s.Changes {
		if chance(g.src, "later", 40) {
			s.Changes[i].At = g.time() / 2
		}
	}
	if g.barred["crash"] {
		return
	}
	for range g.draw("crashes", 4) {
		e := int(g.draw("epoch", uint64(len(s.Changes))))
		c := Crash{Replica: g.replica(), Epoch: e + 1, Effect: 1 + int(g.draw("effect", 24))}
		switch g.draw("how", 6) {
		case 0, 1:
			c.Replica = s.epochs()[e+int(g.draw("next", 2))].Voters[0]
		case 2:
			c.All = true
		case 3:
			c.Orderly = true
		}
		g.crash(c)
	}
	if chance(g.src, "sleep", 25) {
		at := g.time() / 4
		s.Crashes = append(s.Crashes, Crash{Replica: g.replica(), At: at, Down: s.Heal - at})
	}
}
