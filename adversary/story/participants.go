package story

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
)

// flaws lists the reasons why a process is not correct. Each makes its replica one of the f that may fail, except for
// a bug that so many applications have that all of them must be fixed.
func (s *Story) flaws(process int) []string {
	sc, replica := &s.Scenario, s.identity(process)
	return applying([]phrase{
		{slices.ContainsFunc(sc.Byzantine, func(l sim.Liar) bool { return l.Replica == process }), "it is Byzantine"},
		{slices.Contains(sc.Twins, replica), "it runs as twins"},
		{slices.Contains(sc.Misled, replica), "it runs correct code, but retired keys mislead it"},
		{slices.Contains(sc.Lost, process), "it gets disconnected permanently"},
		{slices.ContainsFunc(sc.Flips, func(f sim.Flip) bool { return f.Replica == process }), "a bit flips in its application"},
		{slices.ContainsFunc(sc.Mistakes, func(m sim.Mistake) bool { return slices.Contains(m.Replicas, replica) }), "its application has a bug"},
		{slices.ContainsFunc(sc.Crashes, func(c sim.Crash) bool { return c.Replica == process && c.Amnesia }), "it loses its disk"},
		{slices.ContainsFunc(sc.Disks, func(d sim.Disk) bool { return d.Replica == process && !diskFaults[d.Fault].tolerated }), "its disk fails"},
	})
}

// role describes a participant: client, correct, or how it is faulty.
func (s *Story) role(i int) string {
	switch e := &s.participants[i]; {
	case e.client:
		return "client"
	case e.faulty():
		return "faulty: " + strings.Join(e.flaws, ", and ")
	}
	return "correct"
}

// roles groups consecutive participants with equal roles.
func (s *Story) roles() (list []roleOf) {
	for i := range s.participants {
		role := s.role(i)
		n := len(list)
		if n == 0 || list[n-1].Role != role {
			list = append(list, roleOf{Who: s.participants[i].label, Role: role, Faulty: s.participants[i].faulty()})
			continue
		}
		x := &list[n-1]
		for _, one := range []string{"replica ", "client "} {
			x.Who = strings.Replace(x.Who, one, one[:len(one)-1]+"s ", 1)
		}
		x.Who += ", " + strings.TrimPrefix(s.participants[i].short, "client ")
	}
	return list
}

// roleOf is a group of participants with one role.
type roleOf struct {
	Who, Role string
	Faulty    bool
}

// members describes the members of the genesis, and those after each change.
func members(sc *sim.Scenario) []string {
	n := sc.Replicas - sc.Joiners
	out := []string{fmt.Sprintf("%d replicas, of which %d may be faulty; a quorum is %d", n, (n-1)/3, 2*n/3+1)}
	if len(sc.Heavy) > 0 {
		out[0] = fmt.Sprintf("%d replicas; quorums count the votes of %v twice", n, sc.Heavy)
	}
	if len(sc.Changes) > 0 {
		out[0] = "epoch 0 has " + out[0]
	}
	for i, c := range sc.Changes {
		line := fmt.Sprintf("epoch %d has the voters %v", i+1, c.Voters)
		if len(c.Observers) > 0 {
			line += fmt.Sprintf(" and the observers %v", c.Observers)
		}
		if c.At > 0 {
			line += "; the operator submits this change at " + formatDuration(c.At) + " or later"
		}
		out = append(out, line)
	}
	return out
}

// setting describes the cluster and the network, apart from their faults. It omits Scenario.Seed, which a reader would
// mistake for the seed that generated the scenario.
func (s *Story) setting() []string {
	sc := &s.Scenario
	l := &sc.Links
	links := joined("messages take "+formatDuration(l.DelayMin), []phrase{
		{l.DelayMin != l.DelayMax, " to " + formatDuration(l.DelayMax)},
		{l.InOrder, ", and stay in order"},
	})
	keys := settings(&s.Result.Scenario)
	return append(members(sc), applying([]phrase{
		{len(sc.Changes) > 0, "each epoch has its own limit on faulty replicas, which counts only its voters"},
		{true, links},
		{sc.Heal > 0, "the network heals at " + formatDuration(sc.Heal)},
		{s.Result.Scenario.Levels != sim.Levels{}, fmt.Sprintf("the genesis has feature level %d", sc.Levels.First)},
		{keys != "", "settings: " + keys},
	})...)
}

// settings lists the switches, numbers and durations that a scenario sets, by their keys in a file.
func settings(sc *sim.Scenario) string {
	var list []string
	for field, value := range reflect.ValueOf(*sc).Fields() {
		key, _, _ := strings.Cut(field.Tag.Get("toml"), ",")
		switch {
		case value.IsZero() || key == "replicas" || key == "clients" || key == "heal":
		case value.Kind() == reflect.Bool:
			list = append(list, key)
		case value.CanInt():
			list = append(list, fmt.Sprintf("%s=%v", key, value))
		}
	}
	return strings.Join(list, ", ")
}

// label returns the name of a process or client. An invalid scenario may refer to a process that does not exist.
func (s *Story) label(i int) string {
	if i < 0 || i >= len(s.participants) {
		return fmt.Sprint("replica ", i)
	}
	return s.participants[i].label
}

// list names processes and clients, as in "replicas 0, 1 and client 0".
func (s *Story) list(who []int) string {
	var groups []string
	for _, noun := range []string{"replica", "client"} {
		var numbers []string
		for _, i := range who {
			if number, ok := strings.CutPrefix(s.label(i), noun+" "); ok {
				numbers = append(numbers, number)
			}
		}
		if len(numbers) > 1 {
			noun += "s"
		}
		if len(numbers) > 0 {
			groups = append(groups, noun+" "+strings.Join(numbers, ", "))
		}
	}
	return strings.Join(groups, " and ")
}

// formatDuration formats a duration with at most four digits.
func formatDuration(d clock.Duration) string {
	switch {
	case d == 0:
		return "0"
	case d < clock.Millisecond:
		return fmt.Sprintf("%.3g ms", float64(d)/1e6)
	case d < clock.Second:
		return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%.2f", float64(d)/1e6), "0"), ".") + " ms"
	}
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%.3f", d.Seconds()), "0"), ".") + " s"
}
