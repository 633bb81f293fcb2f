package sim

import "slices"

// This file chooses the kinds of faults and features that a run has. A run first enables some groups, and then some
// kinds within them. A rule often fails only in the absence of the faults that would mask it, so runs with few kinds
// find more than runs with all of them (swarm testing, Groce et al., ISSTA 2012).

// groupChances lists the percentage of runs in which the faults of a group may occur. Other groups are always enabled.
var groupChances = []struct {
	group   string
	percent uint64
}{{"clients", 25}, {"links", 40}, {"processes", 50}, {"disks", 20}, {"clocks", 25}, {"states", 22}, {"pools", 8}}

// lagPercent is the part of the group "links" that goes to the kind "lag", which has faults of links too. The share of
// runs with a healthy network is then about the same whether or not a search may draw that kind.
const lagPercent = 8

// goalPercent is the percentage of runs that have a goal.
const goalPercent = 12

// needs lists the kinds that a kind or group brings with it. It is not drawn if Options.Without names one of them.
var needs = map[string][]string{
	"states": {"keep"}, "source": {"liar"}, "forger": {"liar"}, "slow-primary": {"liar"}, "programs": {"crash"}, "session-flood": {"evict"},
	"goals": {"liar"}, "keep-seat": {"members"}, "leak-plan": {"members"}, "forge-past": {"members", "keep"},
	"starve-latecomer": {"members", "keep"}, "lock-out": {"evict"}, "hold-level": {"rise"}, "spend-budget": {"budget"}, "mislead-voter": {"members", "reads"},
	"member-reads": {"reads"}, "query-views": {"reads"}, "accomplice": {"liar"},
}

// conflicts lists the pairs of kinds that Scenario.Validate refuses. Neither is drawn for a run that has the other.
var conflicts = [][2]string{{"mend", "budget"}, {"proofs", "members"}}

// in reports whether list contains the name of the kind or of its group.
func (f *Fault) in(list []string) bool {
	return slices.Contains(list, f.Name) || slices.Contains(list, f.Group)
}

// implied returns the name of the kind, and those of the kinds that it needs.
func (f *Fault) implied() []string {
	return slices.Concat([]string{f.Name}, needs[f.Name], needs[f.Group])
}

// requests reports whether every run has a kind of fault.
func (o *Options) requests(f *Fault) bool { return (f.in(o.Only) || f.in(o.With)) && !f.in(o.Without) }

// namesReplicaFault reports whether With says how the replicas that may fail do so.
func (o *Options) namesReplicaFault() bool {
	return slices.ContainsFunc(replicaFaults, func(k replicaFault) bool { return slices.Contains(o.With, k.Name) })
}

// swarm is the set of kinds that a run has.
type swarm struct {
	has    map[string]bool
	barred map[string]bool // kinds that must not be drawn
	goal   *goal           // may be nil
}

// requested returns the kinds that the options give to every run, and those that they bar.
func (o *Options) requested() swarm {
	s := swarm{has: map[string]bool{}, barred: map[string]bool{}}
	for _, f := range Faults() {
		if o.requests(&f) {
			s.take(&f)
		} else if len(o.Only) > 0 || f.in(o.Without) {
			s.barred[f.Name] = true
		}
	}
	return s
}

// drawSwarm takes the kinds that the options request, and then draws those that go with them. The kinds that make a
// replica faulty are drawn later, by makeFaulty.
func drawSwarm(src Source, o *Options) swarm {
	s := o.requested()
	s.drawGoal(split(src, 0), o)

	disabled := map[string]bool{}
	for i, x := range groupChances {
		if x.group == "links" && !s.barred["lag"] {
			x.percent -= lagPercent
		}
		disabled[x.group] = !chance(split(src, 1, uint64(i)), x.group, x.percent)
	}
	if (s.goal != nil || !disabled["states"]) && chance(split(src, 3), "undisturbed", 60) {
		// A goal or a state transfer comes about only if the cluster makes progress before Heal.
		disabled["links"], disabled["processes"] = true, true
	}
	for i := range toleratedFaults {
		k := &toleratedFaults[i]
		if !disabled[k.Group] && s.allows(&k.Fault) && chance(split(src, 2, uint64(i)), k.Name, k.percent) {
			s.take(&k.Fault)
		}
	}
	return s
}

// drawGoal draws one of the requested goals. If there is none, it sometimes draws any, unless the options say how
// replicas fail.
func (s *swarm) drawGoal(src Source, o *Options) {
	list := slices.DeleteFunc(slices.Clone(goals), func(k goal) bool { return !s.has[k.Name] })
	if len(list) == 0 && len(o.Behaviours) == 0 && !o.namesReplicaFault() && chance(src, "goals", goalPercent) {
		list = slices.DeleteFunc(slices.Clone(goals), func(k goal) bool { return !s.allows(&k.Fault) })
	}
	if len(list) > 0 {
		s.goal = new(oneOf(src, "goal", list...))
		s.take(&s.goal.Fault)
	}
}

// allows reports whether a kind may be drawn.
func (s *swarm) allows(f *Fault) bool {
	return !slices.ContainsFunc(f.implied(), func(name string) bool { return s.barred[name] })
}

// take adds a kind, and bars those that conflict with it.
func (s *swarm) take(f *Fault) {
	s.has[f.Name] = true
	for _, pair := range conflicts {
		for i, name := range pair {
			if slices.Contains(f.implied(), name) {
				s.barred[pair[1-i]] = true
			}
		}
	}
}
