package story

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
)

// role describes a participant: client, correct, or how it is faulty.
func (s *Story) role(i int) string {
	e := &s.participants[i]
	switch {
	case e.client:
		return "client"
	case e.liar != "":
		about := ""
		if b, err := liar.Parse(e.liar); err == nil && b.Name == e.liar {
			about = ": " + b.About
		}
		return fmt.Sprintf("Byzantine, %s%s", e.liar, about)
	case slices.Contains(s.Scenario.Twins, s.identity(i)):
		return "faulty: twins, two processes with the same key"
	case slices.Contains(s.Scenario.Misled, i):
		return "faulty: it runs correct code, but gets blocks that retired keys have forged"
	case e.faulty:
		return "faulty: its disk loses synced data"
	case slices.Contains(s.Scenario.Lost, i):
		return "correct, permanently disconnected when the network heals"
	}
	return "correct"
}

// roles groups consecutive participants with equal roles.
func (s *Story) roles() (list []roleOf) {
	for i := range s.participants {
		role := s.role(i)
		n := len(list)
		if n == 0 || list[n-1].Role != role {
			list = append(list, roleOf{Who: s.participants[i].label, Role: role, Faulty: s.participants[i].faulty})
			continue
		}
		x := &list[n-1]
		for _, one := range []string{"replica ", "client "} {
			x.Who = strings.Replace(x.Who, one, one[:len(one)-1]+"s ", 1)
		}
		x.Who += ", " + strings.TrimPrefix(s.participants[i].short, "c")
	}
	return list
}

// roleOf is a group of participants with one role.
type roleOf struct {
	Who, Role string
	Faulty    bool
}

// rulesMax limits how many rules are described one by one.
const rulesMax = 8

// members describes the members of the genesis, and those after each change.
func members(sc *sim.Scenario) []string {
	n := sc.Replicas - sc.Joiners
	out := []string{fmt.Sprintf("%d replicas, of which %d may be faulty; a quorum is %d", n, (n-1)/3, 2*n/3+1)}
	if len(sc.Heavy) > 0 {
		out[0] = fmt.Sprintf("%d replicas; quorums count the votes of %v twice", n, sc.Heavy)
	}
	for i, c := range sc.Changes {
		line := fmt.Sprintf("epoch %d has the voters %v", i+1, c.Voters)
		if len(c.Observers) > 0 {
			line += fmt.Sprintf(" and the observers %v", c.Observers)
		}
		out = append(out, line)
	}
	return out
}

// setting describes the cluster, the network and the faults, one per line. It omits Scenario.Seed, which a reader would
// mistake for the seed that generated the scenario.
func (s *Story) setting() []string {
	sc := &s.Scenario
	out := members(sc)
	l := &sc.Links
	links := fmt.Sprintf("messages take %s to %s", formatDuration(l.DelayMin), formatDuration(l.DelayMax))
	if l.DelayMin == l.DelayMax {
		links = "messages take " + formatDuration(l.DelayMax)
	}
	for _, p := range []struct {
		n    uint64
		what string
	}{{l.LossPercent, "are lost"}, {l.DuplicatePercent, "are duplicated"}, {l.SlowPercent, "take much longer"}} {
		if p.n > 0 {
			links += fmt.Sprintf(", %d%% %s", p.n, p.what)
		}
	}
	out = append(append(out, links), s.faults()...)
	if len(sc.Rules) > rulesMax {
		out = append(out, fmt.Sprintf("%d rules drop, delay or alter messages; the timeline shows which messages arrive", len(sc.Rules)))
	}
	for i := 0; i < len(sc.Rules) && len(sc.Rules) <= rulesMax; i++ {
		out = append(out, s.rule(&sc.Rules[i]))
	}
	if sc.Heal > 0 {
		out = append(out, fmt.Sprintf("%s: the network heals", formatDuration(sc.Heal)))
	}
	return out
}

// faults describes the faults that cause no events of their own.
func (s *Story) faults() (out []string) {
	sc := &s.Scenario
	for _, c := range sc.Cuts {
		out = append(out, s.partition(&c))
	}
	for i := range sc.Disks {
		d := &sc.Disks[i]
		out = append(out, fmt.Sprintf("%s: disk fault at %s: %s", formatDuration(d.From), s.label(d.Replica), d.Fault))
	}
	for i := range sc.Clocks {
		c := &sc.Clocks[i]
		if faults := clockFaults(c); len(faults) > 0 {
			out = append(out, fmt.Sprintf("the clock of %s %s", s.label(c.Replica), strings.Join(faults, ", ")))
		}
	}
	for i := range sc.Pipes {
		p := &sc.Pipes[i]
		out = append(out, fmt.Sprintf("bandwidth is limited to %d bytes/s from %s to %s", p.Rate, s.everyone(p.From), s.everyone(p.To)))
	}
	return out
}

// clockFaults lists the ways in which a clock is wrong.
func clockFaults(c *sim.Clock) (out []string) {
	if c.Skew > 0 {
		out = append(out, fmt.Sprintf("runs %d ppm fast", c.Skew))
	}
	if c.Skew < 0 {
		out = append(out, fmt.Sprintf("runs %d ppm slow", -c.Skew))
	}
	if c.Drift != 0 {
		out = append(out, fmt.Sprintf("drifts by up to %d ppm", c.Drift))
	}
	if c.Grain != 0 {
		out = append(out, "has a resolution of "+formatDuration(c.Grain))
	}
	if c.Late != 0 {
		out = append(out, fmt.Sprintf("fires timers up to %s late", formatDuration(c.Late)))
	}
	for _, x := range c.Wall {
		if x.By > 0 {
			out = append(out, fmt.Sprintf("moves its wall time forward by %s at %s", formatDuration(x.By), formatDuration(x.At)))
		}
		if x.By < 0 {
			out = append(out, fmt.Sprintf("moves its wall time back by %s at %s", formatDuration(-x.By), formatDuration(x.At)))
		}
	}
	return out
}

// partition describes a network partition.
func (s *Story) partition(c *sim.Cut) string {
	format := "%s to %s: partition between %s and %s"
	if c.OneWay {
		format = "%s to %s: one-way partition from %s to %s"
	}
	return fmt.Sprintf(format, formatDuration(c.From), formatDuration(c.To), s.side(c), s.others(c.Others))
}

func (s *Story) side(c *sim.Cut) string {
	if c.Leader {
		return "the current primary"
	}
	return s.list(c.Side)
}

// label returns the name of a process. An invalid scenario may refer to a process that does not exist.
func (s *Story) label(i int) string {
	if i < 0 || i >= len(s.participants) {
		return fmt.Sprint("replica ", i)
	}
	return s.participants[i].label
}

func (s *Story) list(who []int) string {
	var out []string
	for _, i := range who {
		out = append(out, strings.TrimPrefix(s.label(i), "replica "))
	}
	return strings.Join(out, ", ")
}

func (s *Story) everyone(who []int) string {
	if len(who) == 0 {
		return "all"
	}
	return s.list(who)
}

func (s *Story) others(who []int) string {
	if len(who) == 0 {
		return "the others"
	}
	return s.list(who)
}

func (s *Story) rule(r *sim.Rule) string {
	var b strings.Builder
	kinds := "messages"
	if len(r.Kinds) > 0 {
		kinds = strings.Join(r.Kinds, ", ")
	}
	if r.Nth > 0 {
		kinds = fmt.Sprintf("occurrence %d of %s", r.Nth, kinds)
	}
	b.WriteString(kinds)
	if len(r.From) > 0 {
		b.WriteString(" from " + s.list(r.From))
	}
	if len(r.To) > 0 {
		b.WriteString(" to " + s.list(r.To))
	}
	switch r.Do {
	case sim.Drop:
		b.WriteString(": dropped")
	case sim.Delay:
		fmt.Fprintf(&b, ": delayed by %s", formatDuration(r.By))
	case sim.Duplicate:
		fmt.Fprintf(&b, ": delivered again after %s", formatDuration(r.By))
	case sim.Replay:
		fmt.Fprintf(&b, ": replayed up to %s later", formatDuration(r.By))
	case sim.Corrupt:
		b.WriteString(": corrupted")
	default:
		fmt.Fprintf(&b, ": %s", r.Do)
	}
	if r.Percent > 0 {
		fmt.Fprintf(&b, " with probability %d%%", r.Percent)
	}
	if r.Begin > 0 {
		fmt.Fprintf(&b, ", starting at %s", formatDuration(r.Begin))
	}
	if r.End > 0 {
		fmt.Fprintf(&b, ", until %s", formatDuration(r.End))
	}
	if r.Always {
		b.WriteString(", even after the network heals")
	}
	return b.String()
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
