package chaos

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/sim"
)

// Script is a scenario of the simulator, as one round on real hosts.
type Script struct {
	Replicas int
	Round    Round
	LeftOut  []string // the parts that cannot be reproduced, by their keys in the file
}

// FromScenario translates a valid scenario.
func FromScenario(sc *sim.Scenario) (*Script, error) {
	s := &Script{Replicas: cmp.Or(sc.Replicas, 4) - sc.Joiners}
	s.rest("", *sc, "name about test seed replicas byzantine lost links pipes cuts crashes pauses disks heal load")
	s.processes(sc)
	s.links(sc)
	end, faulty := max(sc.Heal+sc.Load, 3*time.Second), map[int]bool{}
	for _, f := range s.Round {
		end = max(end, f.At+f.For)
	}
	for i, seat := range sc.Lost {
		s.add(fmt.Sprintf("lost[%d]", i), Fault{Kind: Partition, At: sc.Heal, For: end - sc.Heal + time.Second, Victims: []int{seat}})
	}
	for i := range s.Round {
		if f := &s.Round[i]; f.Kind == Liar || f.Kind == Amnesia { // replaced after all other faults
			f.For, faulty[f.Victims[0]] = end-f.At+2*time.Second, true
		}
	}
	if len(faulty) > (s.Replicas-1)/3 {
		return nil, errors.New("the scenario has more than f Byzantine or wiped founders, so the verdict would not apply; run it with 'twothirds replay'")
	}
	return s, nil
}

// rest leaves out each field of a table that is set and is not among the reproduced keys. So a field that the simulator
// gains is never ignored silently.
func (s *Script) rest(prefix string, table any, reproduced string) {
	var keys []string
	for field, value := range reflect.ValueOf(table).Fields() {
		key, _, _ := strings.Cut(field.Tag.Get("toml"), ",")
		if !value.IsZero() && !slices.Contains(strings.Fields(reproduced), key) {
			keys = append(keys, strings.TrimPrefix(prefix+"."+key, "."))
		}
	}
	if len(keys) > 0 {
		s.leave(strings.Join(keys, ", "), "reproduced only by the simulator")
	}
}

func (s *Script) leave(key, why string) { s.LeftOut = append(s.LeftOut, key+": "+why) }

// add adds a fault, as far as it concerns the founders.
func (s *Script) add(key string, f Fault) {
	foreign := func(end int) bool { return end >= s.Replicas }
	if slices.ContainsFunc(slices.Concat(f.Victims, f.Others), foreign) {
		s.leave(key, "its effect on single clients, twins and joiners")
		f.Victims, f.Others = slices.DeleteFunc(slices.Clone(f.Victims), foreign), slices.DeleteFunc(slices.Clone(f.Others), foreign)
	}
	if len(f.Victims) > 0 && (f.Others == nil || len(f.Others) > 0) && f.For >= 0 {
		s.Round = append(s.Round, f)
	}
}

func (s *Script) processes(sc *sim.Scenario) {
	for i, l := range sc.Byzantine {
		s.add(fmt.Sprintf("byzantine[%d]", i), Fault{Kind: Liar, Victims: []int{l.Replica}, Behaviour: l.Behaviour, Lead: l.Replica == 0})
	}
	for i, c := range sc.Crashes {
		key, f := fmt.Sprintf("crashes[%d]", i), Fault{Kind: Crash, At: c.At, For: c.Down, Victims: []int{c.Replica}}
		s.rest(key, c, "replica all at down amnesia orderly handover")
		switch {
		case c.Amnesia:
			f.Kind = Amnesia
			if c.All {
				s.leave(key+".all", "only one disk is wiped")
			}
		case c.All:
			f.Kind, f.Victims = Power, upTo(s.Replicas)
		case c.Orderly:
			f.Kind = Stop
		}
		s.add(key, f)
	}
	for i, p := range sc.Pauses {
		s.add(fmt.Sprintf("pauses[%d]", i), Fault{Kind: Pause, At: p.From, For: p.To - p.From, Victims: []int{p.Replica}})
	}
	for i, d := range sc.Disks {
		key := fmt.Sprintf("disks[%d]", i)
		if d.Fault == sim.Full {
			s.add(key, Fault{Kind: Full, At: d.From, Victims: []int{d.Replica}})
		} else {
			s.leave(key, fmt.Sprintf("only the simulator has the disk fault %s", d.Fault))
		}
	}
}

func (s *Script) links(sc *sim.Scenario) {
	s.rest("links", sc.Links, "delay_min delay_max in_order loss_percent")
	if l := sc.Links; l.DelayMax > 0 {
		if l.DelayMin != l.DelayMax {
			s.leave("links.delay_min, links.delay_max", "every message takes their mean")
		}
		s.add("links", Fault{Kind: SlowLinks, For: max(sc.Heal+sc.Load, time.Second), Victims: upTo(s.Replicas), Delay: (l.DelayMin + l.DelayMax) / 2})
	}
	if percent := sc.Links.LossPercent; percent > 0 {
		s.leave("links.loss_percent", "TCP loses no messages, so packets are lost instead")
		s.add("links", Fault{Kind: Loss, For: sc.Heal, Victims: upTo(s.Replicas), Loss: float64(percent) / 100})
	}
	for i, c := range sc.Cuts {
		key, f := fmt.Sprintf("cuts[%d]", i), Fault{Kind: Partition, At: c.From, For: min(c.To, sc.Heal) - c.From, Victims: c.Side, OneWay: c.OneWay}
		s.rest(key, c, "side leader others one_way clog from to")
		f.Others = append(f.Others, c.Others...)
		if c.Leader {
			f.Kind, f.Victims = Leader, []int{0}
		} else if c.OneWay {
			f.Kind = OneWay
		}
		s.add(key, f)
	}
	for i, p := range sc.Pipes {
		key, f := fmt.Sprintf("pipes[%d]", i), Fault{Kind: Bandwidth, At: p.Begin, For: cmp.Or(p.End, sc.Heal) - p.Begin, Victims: p.From, Rate: max(8*float64(p.Rate), 1e3)}
		s.leave(key, "the rate limits all links of each sender together, and the queue is not reproduced")
		if len(p.From) == 0 {
			f.Victims = upTo(s.Replicas)
		}
		s.add(key, f)
	}
}

// upTo returns the numbers below n.
func upTo(n int) []int {
	list := make([]int, n)
	for i := range list {
		list[i] = i
	}
	return list
}
