package story

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
)

// untilHeal returns when a fault ends that Heal ends at the latest. An end of 0 means Heal.
func (s *Story) untilHeal(end clock.Duration) clock.Duration {
	return min(cmp.Or(end, s.Scenario.Heal), s.Scenario.Heal)
}

func period(from, to clock.Duration) string {
	if from >= to {
		return "from " + formatDuration(from) + " on, when it has already ended"
	}
	return fmt.Sprintf("from %s to %s", formatDuration(from), formatDuration(to))
}

// during returns a fault that holds in a period and causes no events. It needs no steps if it begins with the run.
func during(text string, from, to clock.Duration) fault {
	f := fault{Text: text + ", " + period(from, to), timed: from > 0, from: from, to: to}
	if from >= to {
		f.timed, f.Outcome = false, noEffect
	}
	return f
}

// links describes the faults of all links.
func (s *Story) links() []fault {
	l := &s.Scenario.Links
	texts := applying([]phrase{
		{l.LossPercent > 0, fmt.Sprintf("%d%% of all messages are lost", l.LossPercent)},
		{l.DuplicatePercent > 0, fmt.Sprintf("%d%% of all messages are duplicated", l.DuplicatePercent)},
		{l.SlowPercent > 0, fmt.Sprintf("%d%% of all messages take up to %s longer", l.SlowPercent, formatDuration(20*l.DelayMax))},
		{l.Spread != sim.Uniform, fmt.Sprintf("delays are %s, and some exceed %s", l.Spread, formatDuration(l.DelayMax))},
	})
	return each(texts, func(text string) fault { return during(text, 0, s.Scenario.Heal) })
}

// partition names the sides of a partition.
func (s *Story) partition(c *sim.Cut) string {
	side := cmp.Or(s.list(c.Side), "nobody")
	if c.Leader {
		side = "the current primary"
	}
	others := cmp.Or(s.list(c.Others), "all others")
	if c.OneWay {
		return fmt.Sprintf("one-way partition from %s to %s", side, others)
	}
	return fmt.Sprintf("partition between %s and %s", side, others)
}

func (s *Story) cut(c sim.Cut) fault {
	text := joined(s.partition(&c), []phrase{
		{c.Clog, ", which holds messages back and delivers them later"},
		{c.Flap > 0, ", on and off for " + formatDuration(c.Flap) + " each"},
	})
	return during(text, c.From, min(c.To, s.Scenario.Heal))
}

// route names the senders and recipients to which a fault is limited.
func (s *Story) route(from, to []int) string {
	return joined("", []phrase{{len(from) > 0, " from " + s.list(from)}, {len(to) > 0, " to " + s.list(to)}})
}

func (s *Story) pipe(p sim.Pipe) fault {
	text := fmt.Sprintf("all messages%s share %d bytes/s and a queue of %d bytes", s.route(p.From, p.To), p.Rate, p.Queue)
	return during(text, p.Begin, s.untilHeal(p.End))
}

// deeds says what each action of a rule does. %s is the rule's duration.
var deeds = map[sim.Deed]string{
	sim.Drop:      "dropped",
	sim.Delay:     "delayed by %s",
	sim.Duplicate: "delivered again after %s",
	sim.Replay:    "replayed up to %s later",
	sim.Corrupt:   "corrupted, which breaks the connection",
}

func (s *Story) rule(r sim.Rule) fault {
	kinds := cmp.Or(strings.Join(r.Kinds, ", "), "messages")
	if r.Nth > 0 {
		kinds = fmt.Sprintf("occurrence %d of %s", r.Nth, kinds)
	}
	deed := strings.Replace(cmp.Or(deeds[r.Do], string(r.Do)), "%s", formatDuration(r.By), 1)
	text := fmt.Sprintf("%s%s: %s", kinds, s.route(r.From, r.To), deed)
	if r.Percent > 0 {
		text += fmt.Sprintf(" with probability %d%%", r.Percent)
	}
	if !r.Always {
		return during(text, r.Begin, s.untilHeal(r.End))
	}
	text += ", even after the network heals"
	if r.End > 0 {
		return during(text, r.Begin, r.End)
	}
	if r.Begin > 0 {
		text += ", from " + formatDuration(r.Begin) + " on"
	}
	return fault{Text: text, timed: r.Begin > 0, from: r.Begin}
}
