package story

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
)

// This file and network.go put the faults of a scenario into words. TestEveryFieldIsDescribed fails if a field of
// sim.Scenario has no effect on these words, unless the test lists it as a setting.

// fault is one fault of the scenario. A scenario only plans its faults, so the outcome says whether the run reached it.
type fault struct {
	Text    string
	Parts   []string // what a Byzantine replica does
	Outcome string   // the steps that show it, or that it did not take effect; "" if it lasts for the whole run

	shows    func(*sim.Event) bool // recognizes its events; nil if it causes none
	timed    bool                  // it causes no events, so the timeline adds steps at from and to
	from, to clock.Duration        // to is 0 if no step marks the end
}

// Unreached reports whether the fault did not take effect.
func (f fault) Unreached() bool { return f.Outcome == noEffect }

// lasting returns a fault that holds for the whole run.
func lasting(format string, args ...any) fault { return fault{Text: fmt.Sprintf(format, args...)} }

// listFaults describes all faults of the scenario, beginning with those of single replicas.
func (s *Story) listFaults() []fault {
	sc := &s.Scenario
	return slices.Concat(
		each(sc.Byzantine, s.byzantine), each(sc.Twins, s.twins), each(sc.Misled, s.misled), each(sc.Lost, s.lost),
		each(sc.Flips, s.flip), each(sc.Mistakes, s.mistake), each(sc.Disks, s.disk), each(sc.Crashes, s.crash),
		each(sc.Pauses, s.pause), s.clocks(), each(sc.Floods, s.flood), s.features(), s.changes(),
		s.links(), each(sc.Cuts, s.cut), each(sc.Pipes, s.pipe), each(sc.Rules, s.rule),
	)
}

func each[T any](list []T, describe func(T) fault) (out []fault) {
	for _, x := range list {
		out = append(out, describe(x))
	}
	return out
}

// phrase is a part of a description, which applies if its condition holds.
type phrase struct {
	applies bool
	text    string
}

// applying returns the texts of the phrases that apply.
func applying(list []phrase) (out []string) {
	for _, p := range list {
		if p.applies {
			out = append(out, p.text)
		}
	}
	return out
}

// joined appends the phrases that apply to a text.
func joined(text string, list []phrase) string { return text + strings.Join(applying(list), "") }

// reported returns a function that recognizes the EventFault with this note at one of the replicas.
func reported(note string, replicas ...int) func(*sim.Event) bool {
	return func(e *sim.Event) bool {
		return e.Kind == sim.EventFault && e.Note == note && slices.Contains(replicas, e.Replica)
	}
}

func (s *Story) byzantine(l sim.Liar) fault {
	return fault{Text: s.label(l.Replica) + " is Byzantine", Parts: s.behaviour(l.Behaviour, nil)}
}

func (s *Story) twins(replica int) fault {
	return lasting("%s runs as twins: two processes with the same key and separate disks", s.label(replica))
}

func (s *Story) misled(replica int) fault {
	return lasting("%s hears no member until all changes of members have taken effect, and then gets blocks that a thief "+
		"has forged with the keys of former voters", s.label(replica))
}

func (s *Story) lost(replica int) fault {
	heal := s.Scenario.Heal
	return fault{Text: fmt.Sprintf("%s is permanently disconnected from %s on", s.label(replica), formatDuration(heal)), timed: true, from: heal}
}

func (s *Story) flip(f sim.Flip) fault {
	what := "the state of its application"
	if f.Result {
		what = "the results of one block"
	}
	return fault{
		Text:  fmt.Sprintf("%s has a bit flipped in %s, when it executes a block after %s", s.label(f.Replica), what, formatDuration(f.At)),
		shows: reported(bitFlipped, f.Replica),
	}
}

func (s *Story) mistake(m sim.Mistake) fault {
	return fault{
		Text:  fmt.Sprintf("the application of %s has a bug from block %d on, until it is fixed", s.list(m.Replicas), m.Block),
		shows: reported(applicationBug, m.Replicas...),
	}
}

// diskFaults describes each fault of a disk. Unless it is tolerated, its replica counts among the f faulty ones.
var diskFaults = map[sim.DiskFault]struct {
	what      string
	tolerated bool
}{
	sim.Slow:        {"syncs are slow", true},
	sim.BadState:    {"its newest snapshot is unreadable at a start", true},
	sim.RottenState: {"one of its snapshots is damaged", true},
	sim.NoStates:    {"its snapshots are missing at a start", false},
	sim.GoneStates:  {"its snapshots are deleted", false},
	sim.LostBlocks:  {"blocks are missing from its log at a start", false},
	sim.Rot:         {"a synced record of its log is damaged", false},
	sim.Misdirected: {"a write overwrites an older record of its log", false},
	sim.SyncError:   {"a sync fails", false},
	sim.Full:        {"its disk is full", false},
	sim.LostSync:    {"a crash loses records whose sync was silently skipped", false},
	sim.StaleRead:   {"a start does not see the last records of its log", false},
	sim.OldImage:    {"a start finds an old image of its disk", false},
}

func (s *Story) disk(d sim.Disk) fault {
	text := fmt.Sprintf("%s has the disk fault %s: %s", s.label(d.Replica), d.Fault, diskFaults[d.Fault].what)
	to := s.untilHeal(d.To)
	switch d.Fault {
	case sim.Slow:
		return during(fmt.Sprintf("%s, by up to %s", text, formatDuration(d.By)), d.From, to)
	case sim.LostSync:
		text += ", " + period(d.From, to)
	case sim.OldImage:
		text += fmt.Sprintf(", taken at %s and restored after %s", formatDuration(d.From), formatDuration(max(d.From, d.To)))
	default:
		text += ", after " + formatDuration(d.From)
	}
	return fault{Text: text, shows: reported(string(d.Fault), d.Replica)}
}

func (s *Story) crash(c sim.Crash) fault {
	verb := "crashes"
	if c.Orderly {
		verb = "stops gracefully"
	}
	when, exact := crashTime(&c)
	handsOver := c.Orderly && c.Handover
	text := fmt.Sprintf("%s %s %s", s.label(c.Replica), verb, when)
	allAlike := c.All && exact && !c.Orderly && !c.Amnesia
	if allAlike {
		text = "a power failure crashes all running replicas " + when
	}
	text = joined(text, []phrase{
		{handsOver, ", after handing over if it is the primary"},
		{c.Amnesia, ", and loses its disk"},
		{c.All && !allAlike, ", if it is running; a power failure crashes all others at that instant"},
		{true, "; the restart follows " + formatDuration(c.Down) + " later"},
		{c.Swap, ", with the next release of the application"},
		{c.Mend, ", with the fixed application"},
	})
	return fault{Text: text, shows: func(e *sim.Event) bool {
		switch {
		case !mayCause(&c, e):
			return false
		case exact:
			return e.At == c.At || handsOver && e.At > c.At
		}
		return !slices.ContainsFunc(s.Scenario.Crashes, func(other sim.Crash) bool {
			_, timed := crashTime(&other)
			return timed && other.At == e.At && mayCause(&other, e)
		})
	}}
}

// mayCause reports whether an event fits a crash, apart from its time. An event does not say which crash has caused it.
func mayCause(c *sim.Crash, e *sim.Event) bool {
	return e.Kind == sim.EventCrash && e.Until == c.Down && (e.Replica == c.Replica || c.All)
}

// crashTime says when a crash is due, and reports whether that is at c.At.
func crashTime(c *sim.Crash) (when string, exact bool) {
	switch {
	case c.Epoch > 0:
		return fmt.Sprintf("after write, sync or send number %d, counted from its switch to epoch %d", c.Effect, c.Epoch), false
	case c.Effect > 0:
		return fmt.Sprintf("after its write, sync or send number %d", c.Effect), false
	case c.Step > 0:
		return fmt.Sprintf("after its write number %d of a view change, checkpoint or snapshot", c.Step), false
	case c.Mend:
		return formatDuration(c.At) + " after an application's bug first takes effect", false
	}
	return "at " + formatDuration(c.At), true
}

func (s *Story) pause(p sim.Pause) fault {
	return fault{
		Text: fmt.Sprintf("%s is paused from %s to %s", s.label(p.Replica), formatDuration(p.From), formatDuration(p.To)),
		shows: func(e *sim.Event) bool {
			return e.Kind == sim.EventPause && e.Replica == p.Replica && e.At == p.From && s.pauses[e].from < s.pauses[e].to
		},
	}
}

func (s *Story) clocks() (out []fault) {
	for _, c := range s.Scenario.Clocks {
		ways := applying([]phrase{
			{c.Skew > 0, fmt.Sprintf("runs %d ppm fast", c.Skew)},
			{c.Skew < 0, fmt.Sprintf("runs %d ppm slow", -c.Skew)},
			{c.Drift != 0, fmt.Sprintf("drifts by up to %d ppm every %s", c.Drift, formatDuration(cmp.Or(c.Period, 100*clock.Millisecond)))},
			{c.Grain != 0, "has a resolution of " + formatDuration(c.Grain)},
			{c.Late != 0, "fires timers up to " + formatDuration(c.Late) + " late"},
		})
		if len(ways) > 0 {
			out = append(out, lasting("the clock of %s %s", s.label(c.Replica), strings.Join(ways, ", ")))
		}
		for _, x := range c.Wall {
			text := joined("the clock of "+s.label(c.Replica)+" moves its wall time", []phrase{
				{x.By >= 0, " forward by " + formatDuration(x.By)},
				{x.By < 0, " back by " + formatDuration(-x.By)},
				{true, " at " + formatDuration(x.At)},
				{x.Over > 0, ", spread over " + formatDuration(x.Over)},
			})
			out = append(out, fault{Text: text, timed: true, from: x.At})
		}
	}
	return out
}

// floodKinds says what each kind of flood sends.
var floodKinds = map[sim.FloodKind]string{
	"":                  "requests that open and use sessions",
	sim.FloodOpenings:   "requests that open sessions",
	sim.FloodOperations: "operations",
	sim.FloodEarly:      "operations of sessions that are not open yet",
	sim.FloodOwn:        "operations under that replica's own key",
	sim.FloodCostly:     "bundles that use up the budget of a block",
	sim.FloodBundles:    "bundles of operations",
	sim.FloodQueries:    "bundles of ordered queries",
	sim.FloodReads:      "reads with many queries",
	sim.FloodComplaints: "false complaints about the primary",
	sim.FloodNumbers:    "operations whose numbers skip through the window of their session",
}

func (s *Story) flood(f sim.Flood) fault {
	target, accomplice := s.label(f.Replica), ""
	switch {
	case f.Kind == "", f.Audience == "all":
		target = "all replicas"
	case f.Audience != "":
		target = "the " + f.Audience
	}
	if list := s.Scenario.Byzantine; len(list) > 0 {
		accomplice = s.label(list[0].Replica)
	}
	text := joined(fmt.Sprintf("an attacker floods %s with %s, one every %s", target, floodKinds[f.Kind], formatDuration(f.Every)), []phrase{
		{f.Keys > 1 && f.Kind != sim.FloodOwn, fmt.Sprintf(", under %d keys", f.Keys)},
		{f.Bytes > 0 && f.Kind != sim.FloodOpenings, fmt.Sprintf(", with %d bytes in an operation", f.Bytes)},
		{f.Kind == "" && accomplice != "", ", half of them through " + accomplice + ", which also replays members' requests"},
		{f.Forwarded, ", forwarded by " + accomplice},
		{f.Overdue, ", and reported as overdue"},
	})
	return fault{Text: fmt.Sprintf("%s, from %s to %s", text, formatDuration(f.From), formatDuration(f.To)), timed: true, from: f.From, to: f.To}
}

// features describes the faults that single keys of a scenario switch on.
func (s *Story) features() []fault {
	sc := &s.Scenario
	texts := applying([]phrase{
		{sc.DropVersions, "once all replicas have a snapshot of a later version of the application, they restart without version 0"},
		{sc.CertifiedReads, "an additional client, which the timeline does not show, is faulty and tries to get false proofs of reads"},
		{len(sc.OlderMembers) > 0, "the release of " + s.list(sc.OlderMembers) + " has no views, and refuses questions for read points"},
		{sc.Proofs, "clients also try to get false proofs of results"},
		{sc.Reopen > 0, fmt.Sprintf("clients open a new session after %d requests, and send old requests again", sc.Reopen)},
		{sc.Costly, "clients and members submit operations that use up the budgets of blocks"},
		{sc.Calls > 0, "users cancel operations and close their clients, whose signers and links also fail"},
		{sc.RealLog, "the correct replicas use the real log, on disks whose syncs fail and whose unsynced writes are lost"},
	})
	for _, a := range sc.Avoid {
		texts = append(texts, fmt.Sprintf("%s is listed by %s as a member that should not lead", s.label(a.Replica), s.list(a.By)))
	}
	return each(texts, func(text string) fault { return fault{Text: text} })
}

// changes describes what goes wrong around the changes of members.
func (s *Story) changes() (out []fault) {
	for i, c := range s.Scenario.Changes {
		ways := applying([]phrase{
			{c.Rival, "competes with that of a second operator"},
			{c.Forced, "is forced without confirmations"},
			{c.Leaked, "is leaked to the adversary, which submits it at will, and also steps of cancelled plans"},
			{c.Late > 0, "has its new replicas start " + formatDuration(c.Late) + " late"},
		})
		if len(ways) == 0 {
			continue
		}
		f := lasting("the change to epoch %d %s", i+1, strings.Join(ways, ", and "))
		early := i == s.lastEpoch && !c.Leaked && s.elapsed < c.At
		if i > s.lastEpoch || early { // a change is submitted only once the previous one has taken effect
			f.Outcome = noEffect
		}
		out = append(out, f)
	}
	return out
}
