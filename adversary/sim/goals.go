package sim

import "slices"

// goal is a kind of fault in which a Byzantine replica attacks one task, which must finish all the same. A run has at
// most one goal, and only on request.
type goal struct {
	Fault

	plan func(*gen)      // adds the task before any fault is drawn; may be nil
	add  func(*gen, int) // makes a replica pursue the goal, after the tolerated faults are drawn
}

var goals = []goal{
	{Fault{"keep-seat", "goals", "a Byzantine primary tries to prevent its replacement (only on request)"}, (*gen).planReplacement, pursue("keep-seat")},
	{Fault{"censor-one", "goals", "a Byzantine primary tries to censor one request (only on request)"}, nil, pursue("censor-one")},
	{Fault{"hold-level", "goals", "a Byzantine primary tries to hold back a feature level that a quorum has chosen (only on request)"}, (*gen).planLevel, pursue("hold-level")},
	{Fault{"lock-out", "goals", "a Byzantine replica tries to keep clients from getting sessions (only on request)"}, (*gen).planSmallTable, pursue("lock-out")},
	{Fault{"starve-latecomer", "goals", "a Byzantine replica tries to keep a new or returning replica from catching up (only on request)"}, (*gen).planLatecomer, pursue("starve-latecomer")},
	{Fault{"forge-past", "goals", "a Byzantine replica tries to pass off a false state with retired keys (only on request)"}, (*gen).planRetirement, pursue("forge-past")},
	{Fault{"leak-plan", "goals", "a Byzantine member has every signed plan, and submits its steps early, late or after it was cancelled (only on request)"}, (*gen).planLeak, pursueAnyhow},
	{Fault{"overstay", "goals", "a Byzantine primary tries to lead beyond its term (only on request)"}, (*gen).planTerms, pursue("overstay")},
	{Fault{"stretch-term", "goals", "a Byzantine primary tries to make its term run slowly (only on request)"}, (*gen).planTerms, pursue("stretch-term")},
	{Fault{"cut-terms", "goals", "a Byzantine replica tries to shorten the terms of correct primaries (only on request)"}, (*gen).planTerms, pursue("cut-terms")},
	{Fault{"regain-turn", "goals", "a convicted replica tries to lead again (only on request)"}, (*gen).planTerms, pursue("regain-turn")},
}

// pursue returns the function that gives a replica the named behaviour.
func pursue(behaviour string) func(*gen, int) {
	return func(g *gen, r int) { g.s.Byzantine = append(g.s.Byzantine, Liar{Replica: r, Behaviour: behaviour}) }
}

// planGoal draws one of the goals that the options ask for, if any, and adds its task.
func (g *gen) planGoal() *goal {
	list := slices.DeleteFunc(slices.Clone(goals), func(k goal) bool { return !g.o.requests(&k.Fault) })
	if len(list) == 0 {
		return nil
	}
	k := &list[g.draw("goal", uint64(len(list)))]
	if k.plan != nil {
		k.plan(g)
	}
	return k
}
