package story

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// stateRow is one property of all processes.
type stateRow struct {
	Name   string
	Values []string
	Differ bool // correct members that are running have different values
}

// properties lists the rows in order.
var properties = []struct {
	name string
	of   func(n *names, x *processState) string
}{
	{"epoch", func(_ *names, x *processState) string { return fmt.Sprint(x.Epoch) }},
	{"view", func(_ *names, x *processState) string {
		if x.Target > x.View {
			return fmt.Sprintf("%d, changing to %d", x.View, x.Target)
		}
		return fmt.Sprint(x.View)
	}},
	{"base", func(n *names, x *processState) string { return n.of(x.Base) }},
	{"tip", func(n *names, x *processState) string { return n.of(x.Tip) }},
	{"prepared", func(_ *names, x *processState) string {
		if x.Prepare == (message.Rank{}) {
			return "none"
		}
		return fmt.Sprintf("view %d, %d", x.Prepare.View, x.Prepare.Seq)
	}},
	{"decided", func(n *names, x *processState) string { return n.of(x.Decided) }},
	{"executed", func(_ *names, x *processState) string { return seqName(x.Applied) }},
	{"stable", func(n *names, x *processState) string { return n.of(x.Stable) }},
	{"pending", func(_ *names, x *processState) string { return fmt.Sprint(x.Pending) }},
	{"suspects", func(_ *names, x *processState) string { return yesOrNo(x.Suspected) }},
	{"timeout", func(_ *names, x *processState) string { return formatDuration(x.Timeout) }},
	{waitsFor, func(_ *names, x *processState) string { return x.Waiting }},
}

const waitsFor = "waits for" // this row has long values, so only the page shows it

// states compares the processes at the violation, or at the end.
func (s *Story) states() []stateRow {
	stopped := make(map[int]bool)
	for i := range s.Events {
		if e := &s.Events[i]; ends(e) {
			stopped[e.Replica] = true
		}
	}
	var out []stateRow
	if len(s.Scenario.Changes) > 0 && len(s.finalStates) > 0 {
		row := stateRow{Name: "member"}
		for i := range s.finalStates {
			row.Values = append(row.Values, yesOrNo(s.finalStates[i].member))
		}
		out = append(out, row)
	}
	for _, p := range properties {
		if p.name == "epoch" && len(s.Scenario.Changes) == 0 {
			continue
		}
		row := stateRow{Name: p.name}
		var compared []string
		for i := range s.finalStates {
			x, v := &s.finalStates[i], "not started"
			switch {
			case x.up:
				v = p.of(&s.names, x)
			case stopped[i]:
				v = "down"
			}
			row.Values = append(row.Values, v)
			if x.up && x.member && !s.participants[i].faulty() {
				compared = append(compared, v)
			}
		}
		row.Differ = len(slices.Compact(compared)) > 1
		out = append(out, row)
	}
	return out
}

func yesOrNo(yes bool) string {
	if yes {
		return "yes"
	}
	return "no"
}

// statesTitle says when the states were recorded.
func (s *Story) statesTitle() string {
	if s.Result.Failure != nil || s.Result.Broken != nil {
		return "State at the violation"
	}
	return "State at the end"
}
