package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// Validate returns an error if the scenario is invalid, or if it exceeds the fault model (spec M2, M3) and Beyond is
// not set. All errors wrap ErrScenario.
func (s Scenario) Validate() error { return s.validate(liar.Parse) }

func (s Scenario) validate(behaviour func(string) (*liar.Behaviour, error)) error {
	if err := bounds.Check(s); err != nil {
		return wrong("", "%w", err)
	}
	s = s.withDefaults()
	faulty, gone := s.Faulty(), s.Gone()
	both := set(slices.Concat(faulty, gone, s.harmed(losesBlocks)))
	first := s.powers(s.epochs()[0].Voters)
	f := first.weak() - 1
	switch {
	case s.Window > s.Interval:
		return wrong("window", "window %d is larger than interval %d; reduce window or increase interval (spec B4)", s.Window, s.Interval)
	case s.Costly && len(s.Mistakes) > 0:
		return wrong("costly", "wrong results would change which operations are postponed; remove costly or mistakes (spec C6)")
	case s.OpBytes != 0 && s.OpBytes < opBytesLeast:
		return wrong("op_bytes", "op_bytes is %d; it must be at least %d", s.OpBytes, opBytesLeast)
	case s.OpSize > new(s.Genesis()).Limits().OpBytes:
		return wrong("op_size", "op_size is %d, more than the limit of an operation; reduce it or raise op_bytes", s.OpSize)
	case s.Unsigned && len(s.Byzantine) > 0:
		return wrong("unsigned", "a Byzantine primary could forge unsigned requests; remove unsigned or byzantine (spec X6)")
	case s.Proofs && len(s.Changes) > 0:
		return wrong("changes", "proofs are not simulated together with changes of members; remove one or the other")
	case (session.Config{Window: uint64(s.SessionWindow)}).Validate() != nil:
		return wrong("session_window", "session_window is %d; it must be a power of two, and at least %d", s.SessionWindow, session.WindowMin)
	case s.Cap < floor:
		return wrong("cap", "cap is %v; it must be at least %v", s.Cap, floor)
	case len(both) > 0 && (both[0] < 0 || both[len(both)-1] >= s.Replicas):
		return wrong("", "there is no replica %d", both[len(both)-1])
	case !first.tolerates(faulty) && !s.Beyond:
		return wrong("", "replicas %v are faulty, more than f = %d of %d; remove a fault or set beyond_f = true", faulty, f, first.total())
	case !first.tolerates(both) && !s.Beyond:
		return wrong("", "replicas %v are faulty or permanently unavailable, more than f = %d, so no quorum remains; remove a fault", both, f)
	}
	for i, l := range s.Byzantine {
		if _, err := behaviour(l.Behaviour); err != nil {
			return wrong(fmt.Sprintf("byzantine[%d].behaviour", i), "replica %d: %w", l.Replica, err)
		}
	}
	return s.validateFaults(both)
}

// fault is an error in a scenario. key names the offending field, such as cuts[1], or is "".
type fault struct {
	key  string
	what error
}

func (f *fault) Error() string   { return fmt.Sprintf("%v: %v", ErrScenario, f.what) }
func (f *fault) Unwrap() []error { return []error{ErrScenario, f.what} }

func wrong(key, format string, args ...any) error {
	return &fault{key, fmt.Errorf(format, args...)}
}

// validateFaults checks each fault separately: it must name existing replicas, and end early enough for the run to
// finish.
func (s *Scenario) validateFaults(failed []int) error {
	c := checks{s: s}
	c.links()
	for i := range s.Crashes {
		x := &s.Crashes[i]
		c.key = fmt.Sprintf("crashes[%d]", i)
		c.process("a crash", x.Replica)
		c.times("a crash", x.At, x.At+x.Down)
	}
	for i := range s.Pauses {
		x := &s.Pauses[i]
		c.key = fmt.Sprintf("pauses[%d]", i)
		c.process("a pause", x.Replica)
		c.times("a pause", x.From, x.To)
	}
	for i := range s.Disks {
		c.key = fmt.Sprintf("disks[%d]", i)
		c.disk(&s.Disks[i])
	}
	for i := range s.Clocks {
		c.key = fmt.Sprintf("clocks[%d]", i)
		c.clock(&s.Clocks[i])
	}
	for i := range s.Flips {
		x := &s.Flips[i]
		c.key = fmt.Sprintf("flips[%d]", i)
		c.process("a flipped bit", x.Replica)
		c.times("a flipped bit", x.At, x.At)
		c.must(!x.Result || s.Levels.First > 0, "checkpoints cover results only from feature level 1 on; set levels.first or remove result (spec C9)")
	}
	for i := range s.Mistakes {
		x := &s.Mistakes[i]
		c.key = fmt.Sprintf("mistakes[%d]", i)
		c.replicas("a mistake", x.Replicas)
		c.must(s.Keep == 0 || len(x.Replicas) < 2, "replicas %v share a mistake and compact their logs, so the compacted blocks could not be corrected; remove keep or give each its own mistake (spec C6)", x.Replicas)
	}
	c.key = "query_views"
	c.must(s.QueryViews != 1, "one view is reserved for short queries; use at least 2")
	c.key = "older_members"
	c.replicas("the list", s.OlderMembers)
	c.floods()
	c.avoids()
	c.changes(failed)
	return c.err
}

// checks keeps the first error that it finds.
type checks struct {
	s   *Scenario
	key string // of the field that is being checked
	err error
}

func (c *checks) must(ok bool, format string, args ...any) {
	if !ok && c.err == nil {
		c.err = wrong(c.key, format, args...)
	}
}

// process checks the processes that a fault names.
func (c *checks) process(what string, list ...int) {
	n := c.s.Replicas + len(c.s.Twins)
	for _, i := range list {
		c.must(i >= 0 && i < n, "%s names process %d, but there are only %d, numbered from 0", what, i, n)
	}
}

// replicas checks the replicas that a fault names.
func (c *checks) replicas(what string, list []int) {
	for _, i := range list {
		c.must(i >= 0 && i < c.s.Replicas, "%s names replica %d, but there are only %d, numbered from 0", what, i, c.s.Replicas)
	}
}

// ends checks the link endpoints (processes and clients) that a fault names.
func (c *checks) ends(what string, lists ...[]int) {
	n := c.s.Replicas + len(c.s.Twins) + c.s.Clients
	for _, i := range slices.Concat(lists...) {
		c.must(i >= 0 && i < n, "%s names process or client %d, but there are only %d, numbered from 0", what, i, n)
	}
}

// times checks that a fault does not end before it begins, and that it ends within the first half of the time limit
// after Heal.
func (c *checks) times(what string, from, to clock.Duration) {
	most := c.s.Heal + c.s.Limit/2
	c.must(from <= to, "%s lasts from %v to %v; it must not end before it begins", what, from, to)
	c.must(to <= most, "%s lasts until %v, later than heal + limit/2 = %v; end it earlier or increase heal", what, to, most)
}

func (c *checks) links() {
	l := &c.s.Links
	c.key = "links"
	c.must(l.DelayMin <= l.DelayMax, "delay_min = %v is greater than delay_max = %v", l.DelayMin, l.DelayMax)
	c.must(slices.Contains([]Spread{Uniform, Exponential, HeavyTail}, l.Spread), "unknown spread %q; use exponential or heavy-tail, or omit it for uniform delays", l.Spread)
	for i := range c.s.Pipes {
		p := &c.s.Pipes[i]
		c.key = fmt.Sprintf("pipes[%d]", i)
		c.ends("a pipe", p.From, p.To)
		c.times("a pipe", p.Begin, max(p.End, p.Begin))
		c.must(p.Rate > 0 && p.Queue/p.Rate < 10, "a pipe of %d bytes/s takes 10 s or more to drain its queue of %d bytes; increase rate or reduce queue", p.Rate, p.Queue)
	}
	for i := range c.s.Cuts {
		x := &c.s.Cuts[i]
		c.key = fmt.Sprintf("cuts[%d]", i)
		c.ends("a cut", x.Side, x.Others)
		c.times("a cut", x.From, x.To)
	}
	for i := range c.s.Rules {
		c.key = fmt.Sprintf("rules[%d]", i)
		c.rule(&c.s.Rules[i])
	}
}

func (c *checks) floods() {
	for i := range c.s.Floods {
		c.key = fmt.Sprintf("floods[%d]", i)
		c.flood(&c.s.Floods[i])
	}
}

func (c *checks) rule(r *Rule) {
	c.must(slices.Contains([]Deed{Drop, Delay, Duplicate, Replay, Corrupt}, r.Do), "unknown action %q in a rule; use drop, delay, duplicate, replay or corrupt", r.Do)
	c.ends("a rule", r.From, r.To)
	for _, k := range r.Kinds {
		c.must(kindOf(k) != 0, "a rule names the unknown message kind %q; use a name such as PREPARE or COMMIT", k)
	}
}

func (c *checks) disk(d *Disk) {
	_, known := harms[d.Fault]
	c.must(known, "unknown disk fault %q; docs/scenario.schema.json lists the names", d.Fault)
	c.must(c.s.Keep > 0 || !slices.Contains([]DiskFault{BadState, NoStates, RottenState, GoneStates}, d.Fault), "this disk fault affects snapshot files, which exist only with log compaction; set keep")
	c.process("a disk", d.Replica)
	c.times("the fault of a disk", d.From, max(d.To, d.From))
}

func (c *checks) clock(k *Clock) {
	c.process("a clock", k.Replica)
	c.must(max(k.Skew, -k.Skew)+k.Drift <= rateMost, "a clock has a skew of %d ppm and a drift of %d ppm; together they must not exceed %d ppm", k.Skew, k.Drift, rateMost)
	c.must(k.Period == 0 || k.Period >= clock.Millisecond, "the drift period of a clock is %v; it must be at least %v", k.Period, clock.Millisecond)
}

// kindOf returns the message kind with the given name, or 0.
func kindOf(name string) message.Kind {
	for k := message.Kind(1); k < message.KindCount; k++ {
		if strings.EqualFold(k.String(), name) {
			return k
		}
	}
	return 0
}
