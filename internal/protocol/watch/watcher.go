// Package watch decides which replicas Client.Watch asks for an application's events, and which events it accepts (spec
// W2, W3, W5 to W8). It is a pure state machine, which the client and the simulator share.
package watch

import (
	"math"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Config describes a Watcher.
type Config struct {
	Cluster message.Digest
	Members *message.Members
	// FirstID is the ID of the first message, and later ones count up. It must be below 2^63, and far from the IDs that
	// the client's key has used before.
	FirstID uint64
	// Timeout is how long to wait for an answer before the first retransmission.
	Timeout clock.Duration
	// Ended is called when a Fetch has an outcome. It must not call the Watcher.
	Ended func(*Fetch)
}

// Fetch is one wait for events. The driver sets the fields before Result, and then calls Watcher.Submit.
type Fetch struct {
	After   uint64      // the events after this one are wanted
	Pinned  bool        // only the events of one recovery generation are wanted
	Again   uint64      // that generation
	Survey  bool        // ask only which events exist
	AtLeast message.Seq // refusals, and the answers to a survey, count only from states that include this block
	Source  any         // on whose behalf it waits; comparable. Sources take turns, however many fetches each has.
	Tag     any         // for use by the driver

	Check    bool           // a survey may end without a range, once f+1 members can continue from After
	OrOldest bool           // the Watcher raises After instead of reporting an expiry
	Patience clock.Duration // how long the members may fail to show that there is no event; 0 is unlimited

	Result

	since uint64 // the ID of the first message that was sent for it

	turn   clock.Duration // the delay between ticks at which it must give way
	missed bool           // its next event was out of reach at a tick of its turn
	lead   uint64         // how many retained events the next skip passes over

	firstRemoved map[int]uint64 // by member, at the first skip that it has supported

	heard    uint64 // Watcher.heard when its patience last began
	deadline clock.Instant
}

// Watcher serves any number of fetches with one WATCH at each member. They take turns, and share the events that
// arrive.
//
// The driver calls Output after any other method, and at the time that the last Output has named. Members are
// identified by their index.
type Watcher struct {
	cfg    Config
	voters []voter
	nextID uint64

	fetches, surveys []*Fetch // those that have waited longest first
	current          *Fetch   // the one of fetches that the members are asked for

	delay   clock.Duration // between the last two ticks
	tick    clock.Instant
	refresh clock.Instant // when the WATCHes are repeated at the latest; unlike tick, no new fetch defers it

	heard uint64        // counts the answers
	check clock.Instant // when to look for stalled fetches, or zero
}

// voter is the exchange with one member.
type voter struct {
	index  int
	power  uint64
	asked  *message.Watch  // the last one; nil if the link is new
	answer *message.Events // the last one, or nil
	after  uint64          // of the WATCH that answer belongs to
	heard  uint64          // Watcher.heard at that answer
	probed bool            // its WATCHes do not wait until it has answered one
}

func (v *voter) pending() bool {
	return v.asked != nil && (v.answer == nil || v.answer.ID != v.asked.ID)
}

// event returns the event that follows one, if the member's last answer has it.
func (v *voter) event(after uint64) *message.Event {
	if v.answer == nil || after < v.after || after-v.after >= uint64(len(v.answer.List)) {
		return nil
	}
	return &v.answer.List[after-v.after]
}

// fresh reports whether the member's last answer was given during x, from a state that is new enough.
func (v *voter) fresh(x *Fetch) bool {
	return v.answer != nil && v.answer.ID >= x.since && v.answer.Seq >= x.AtLeast
}

func (v *voter) serves() bool { return v.answer != nil && v.answer.Refusal == 0 }

// lacks reports whether the member has said that it has no event after the given one yet.
func (v *voter) lacks(after uint64) bool { return v.serves() && v.answer.Last <= after }

// New returns a Watcher without fetches.
func New(cfg Config) *Watcher {
	w := &Watcher{cfg: cfg, nextID: cfg.FirstID}
	w.SetMembers(cfg.Members)
	return w
}

// SetMembers passes to the members of a later epoch, and discards all answers.
func (w *Watcher) SetMembers(members *message.Members) {
	w.cfg.Members, w.voters, w.current = members, nil, nil
	for _, x := range w.fetches {
		clear(x.firstRemoved)
	}
	for i := range members.Len() {
		if power := members.At(i).Power; power > 0 {
			w.voters = append(w.voters, voter{index: i, power: power})
		}
	}
}

// Submit begins a fetch.
func (w *Watcher) Submit(x *Fetch, now clock.Instant) {
	if !x.Survey {
		w.fetches = append(w.fetches, x)
		w.renew(x, now)
		w.scheduleCheck(x, now)
		return
	}
	if len(w.surveys) == 0 || w.delay > w.cfg.Timeout && now.Add(w.cfg.Timeout).Before(w.tick) {
		w.restartTicks(now)
	}
	x.since, w.surveys = w.nextID, append(w.surveys, x)
}

// Cancel forgets a fetch, unless it has ended.
func (w *Watcher) Cancel(x *Fetch) {
	is := func(y *Fetch) bool { return y == x }
	w.fetches, w.surveys = slices.DeleteFunc(w.fetches, is), slices.DeleteFunc(w.surveys, is)
	if w.current == x {
		w.current = nil
	}
}

// LinkUp records that the link to a member has come up. Messages on earlier links are lost, and the member may have
// restarted with other events.
func (w *Watcher) LinkUp(member int) {
	if v := w.voter(member); v != nil {
		v.asked, v.answer = nil, nil
	}
}

// Hear takes an answer from a member's authenticated link. It keeps m.
func (w *Watcher) Hear(member int, m *message.Events) {
	if v := w.voter(member); v != nil && v.pending() && m.ID == v.asked.ID {
		v.answer, v.after = m, v.asked.After
		w.heard++
		v.heard, v.probed = w.heard, false
	}
}

func (w *Watcher) voter(member int) *voter {
	if i := slices.IndexFunc(w.voters, func(v voter) bool { return v.index == member }); i >= 0 {
		return &w.voters[i]
	}
	return nil
}

// Output is what the driver must do.
type Output struct {
	Send  []Send
	Fetch bool          // ask for a later epoch, because too many members are silent (spec G11)
	Next  clock.Instant // when to call Output again, or zero
}

// Send is a message for one member.
type Send struct {
	To    int
	Watch *message.Watch
}

// Output ends the fetches that the answers settle, and returns what to ask next.
func (w *Watcher) Output(now clock.Instant) (out Output) {
	w.end(&w.surveys, w.survey)
	w.end(&w.fetches, w.withdrawal)
	w.end(&w.fetches, w.lateExpiry)
	for _, x := range w.fetches {
		w.pin(x)
	}
	if !now.Before(w.tick) {
		w.end(&w.surveys, w.weakSurvey)
		w.giveWay()
	}
	w.passTurn(now)
	probe := w.endStalled(now)
	w.settleAll(now)
	if w.current == nil && len(w.surveys) == 0 {
		return out
	}
	period := w.period()
	if !now.Before(w.tick) {
		out.Fetch = len(w.surveys) > 0 || !w.most(func(v *voter) bool { return v.lacks(w.current.After) })
		w.delay = min(2*w.delay, period)
		w.tick = now.Add(w.delay)
	}
	repeat := probe || out.Fetch || !now.Before(w.refresh)
	if probe || repeat && slices.ContainsFunc(w.fetches, w.shelved) {
		w.probe()
	}
	if repeat {
		w.refresh = now.Add(period)
	}
	for i := range w.voters {
		if v := &w.voters[i]; w.ask(v, repeat) {
			out.Send = append(out.Send, Send{v.index, v.asked})
		}
	}
	out.Next = w.tick
	if w.refresh.Before(w.tick) {
		out.Next = w.refresh
	}
	if !w.check.IsZero() && w.check.Before(out.Next) {
		out.Next = w.check
	}
	return out
}

// period is the longest time between ticks. A WATCH and its answer for each member then make one message a second.
func (w *Watcher) period() clock.Duration { return clock.Duration(2*len(w.voters)) * clock.Second }

// settleAll gives turns to fetches until one must wait for answers.
func (w *Watcher) settleAll(now clock.Instant) {
	w.choose(now)
	for w.current != nil && w.settle(now) {
		w.choose(now)
	}
}

func (w *Watcher) restartTicks(now clock.Instant) {
	w.delay, w.tick = w.cfg.Timeout, now.Add(w.cfg.Timeout)
}

// settle ends the current fetch if it has an outcome, together with the others that have the same.
func (w *Watcher) settle(now clock.Instant) bool {
	after, atLeast, result := w.current.After, w.current.AtLeast, w.judge(w.current)
	if result.Outcome == Open {
		return false
	}
	generation := w.wanted(w.current)
	w.requeueSource(w.current.Source)
	if result.Outcome == Expired && w.current.OrOldest {
		w.skip(w.current, result.Removed)
		return true
	}
	if result.Outcome == Confirmed {
		w.renewQueued(now)
	}
	w.current = nil
	w.end(&w.fetches, func(x *Fetch) Result {
		if w.wanted(x) != generation || result.Outcome == Withdrawn && !x.Pinned || result.Outcome == Expired && x.OrOldest {
			return Result{}
		}
		if x.After == after && x.AtLeast <= atLeast {
			return result
		}
		if x.After >= after && x.After-after < uint64(len(result.Events)) {
			return Result{Outcome: Confirmed, Events: result.Events[x.After-after:], Generation: result.Generation}
		}
		return Result{}
	})
	return true
}

// end removes the fetches from a list for which f has an outcome.
func (w *Watcher) end(list *[]*Fetch, f func(*Fetch) Result) {
	*list = slices.DeleteFunc(*list, func(x *Fetch) bool {
		x.Result = f(x)
		if x.Outcome == Open {
			return false
		}
		if x == w.current {
			w.current = nil
		}
		w.cfg.Ended(x)
		return true
	})
}

// ask reports whether a member must be sent a WATCH, which is then v.asked. The first one on a link does not wait,
// because its answer establishes the connection (spec D1).
func (w *Watcher) ask(v *voter, repeat bool) bool {
	m := message.Watch{Cluster: w.cfg.Cluster, Epoch: w.cfg.Members.Epoch(), After: math.MaxUint64}
	if w.current != nil {
		m.After = w.current.After
		m.Wait = v.asked != nil && !v.probed && v.lacks(m.After) && !slices.ContainsFunc(w.surveys, func(x *Fetch) bool { return !v.fresh(x) })
	}
	if !repeat && !w.supersedes(v, &m) {
		return false
	}
	if !v.pending() || m.After != v.asked.After || m.Wait != v.asked.Wait { // otherwise a late answer still counts
		v.asked = new(m)
		v.asked.ID = w.nextID
		w.nextID++
	}
	return true
}

// supersedes reports whether m can bring news that the member's last WATCH cannot. A slow member is not asked again
// before it has answered, so no backlog grows on its link.
func (w *Watcher) supersedes(v *voter, m *message.Watch) bool {
	if v.asked == nil {
		return true
	}
	surveyed := len(w.surveys) > 0 && v.asked.ID < w.surveys[len(w.surveys)-1].since
	if v.pending() {
		return v.asked.Wait && (surveyed || m.After < v.asked.After)
	}
	return surveyed || w.current != nil && v.event(m.After) == nil && (v.asked.ID < w.current.since || m.Wait && !v.asked.Wait)
}
