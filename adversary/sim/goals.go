package sim

// goal is a kind of fault in which a Byzantine replica attacks one task, which must finish all the same. A run has at
// most one goal.
type goal struct {
	Fault

	plan func(*gen)      // adds the task before any fault is drawn; may be nil
	add  func(*gen, int) // makes a replica pursue the goal, after the tolerated faults are drawn
}

var goals = []goal{
	{Fault{"keep-seat", "goals", "a Byzantine primary tries to prevent its replacement"}, (*gen).planReplacement, pursue("keep-seat")},
	{Fault{"censor-one", "goals", "a Byzantine primary tries to censor one request"}, nil, pursue("censor-one")},
	{Fault{"hold-level", "goals", "a Byzantine primary tries to hold back a feature level that a quorum supports"}, (*gen).planLevel, pursue("hold-level")},
	{Fault{"lock-out", "goals", "a Byzantine replica tries to keep clients from getting sessions"}, (*gen).planSmallTable, pursue("lock-out")},
	{Fault{"starve-latecomer", "goals", "a Byzantine replica tries to keep a new or returning replica from catching up"}, (*gen).planLatecomer, pursue("starve-latecomer")},
	{Fault{"forge-past", "goals", "a Byzantine replica tries to pass off a false state with retired keys"}, (*gen).planRetirement, pursue("forge-past")},
	{Fault{"mislead-voter", "goals", "the thief of retired keys tries to have a voter certify events of forged blocks"}, (*gen).planMisledVoter, (*gen).misleadVoter},
	{Fault{"leak-plan", "goals", "a Byzantine member has every signed plan, and submits its steps early, late or after it was cancelled"}, (*gen).planLeak, (*gen).corrupt},
	{Fault{"overstay", "goals", "a Byzantine primary tries to lead beyond its term"}, (*gen).planTerms, pursue("overstay")},
	{Fault{"stretch-term", "goals", "a Byzantine primary tries to make its term run slowly"}, (*gen).planTerms, pursue("stretch-term")},
	{Fault{"cut-terms", "goals", "a Byzantine replica tries to shorten the terms of correct primaries"}, (*gen).planTerms, pursue("cut-terms")},
	{Fault{"regain-turn", "goals", "a convicted replica tries to lead again"}, (*gen).planTerms, pursue("regain-turn")},
	{Fault{"spend-budget", "goals", "a Byzantine primary tries to have the clients' operations postponed in every block"}, nil, (*gen).spendBudget},
	{Fault{"waste-work", "goals", "a Byzantine backup tries to keep a replica busy with forged or useless messages"}, nil, (*gen).wasteWork},
	{Fault{"pause-others", "goals", "a Byzantine primary and its clients try to have a correct member's link paused"}, nil, (*gen).pauseOthers},
	{Fault{"false-complaints", "goals", "a Byzantine replica's client complains to all replicas or to some, to shorten the terms"}, (*gen).planShortTerms, (*gen).complainFalsely},
	{Fault{"member-complaints", "goals", "a Byzantine replica complains about every other primary"}, (*gen).planShortTerms, (*gen).complainAsMember},
	{Fault{"flood-bytes", "goals", "a Byzantine replica floods another with large requests, or tries to have a correct one paused for forwarding them"}, nil, (*gen).floodBytes},
}

// pursue returns the function that gives a replica the named behaviour.
func pursue(behaviour string) func(*gen, int) {
	return func(g *gen, r int) { g.s.Byzantine = append(g.s.Byzantine, Liar{Replica: r, Behaviour: behaviour}) }
}
