package attack

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The functions in this file expand one scenario file into several scenarios, for World.Each.

// sweep returns the file's scenario without its first crash, then one scenario for every stride-th effect (write, sync
// or send) of the crashing replica, in which it crashes after that effect. sim.Sweep does so for all replicas.
func sweep(stride int) func(sim.Scenario) []sim.Scenario {
	return func(sc sim.Scenario) []sim.Scenario {
		calm := sc
		calm.Crashes = sc.Crashes[1:]
		out := []sim.Scenario{calm}
		for e, most := 1, sim.Play(calm).Effects[sc.Crashes[0].Replica]; e <= most; e += stride {
			c := sc
			c.Crashes = slices.Clone(sc.Crashes)
			c.Crashes[0].Effect = e
			out = append(out, named(c, "after effect", e))
		}
		return out
	}
}

// eachEffect returns n scenarios, in which the file's first crash comes after 1 to n effects.
func eachEffect(n int) func(sim.Scenario) []sim.Scenario {
	return func(sc sim.Scenario) (out []sim.Scenario) {
		for e := 1; e <= n; e++ {
			c := sc
			c.Crashes = slices.Clone(sc.Crashes)
			c.Crashes[0].Effect = e
			out = append(out, named(c, "after effect", e))
		}
		return out
	}
}

// rotated returns n scenarios with rotated roles, so that each replica is the first primary in one of them.
func rotated(sc sim.Scenario) []sim.Scenario {
	var out []sim.Scenario
	for k := range members(&sc) {
		out = append(out, named(rotate(sc, k), "rotated by", k))
	}
	return out
}

// rotate adds k modulo n to all replicas that a scenario names. Clients keep their numbers.
func rotate(sc sim.Scenario, k int) sim.Scenario {
	n := members(&sc)
	turn := func(r int) int {
		if r >= n {
			return r
		}
		return (r + k) % n
	}
	all := func(list []int) []int {
		list = slices.Clone(list)
		for i := range list {
			list[i] = turn(list[i])
		}
		return list
	}
	sc.Twins, sc.Lost, sc.Misled = all(sc.Twins), all(sc.Lost), all(sc.Misled)
	sc.Byzantine = edited(sc.Byzantine, func(l *sim.Liar) { l.Replica = turn(l.Replica) })
	sc.Pipes = edited(sc.Pipes, func(p *sim.Pipe) { p.From, p.To = all(p.From), all(p.To) })
	sc.Rules = edited(sc.Rules, func(r *sim.Rule) { r.From, r.To = all(r.From), all(r.To) })
	sc.Cuts = edited(sc.Cuts, func(c *sim.Cut) { c.Side, c.Others = all(c.Side), all(c.Others) })
	sc.Crashes = edited(sc.Crashes, func(c *sim.Crash) { c.Replica = turn(c.Replica) })
	sc.Pauses = edited(sc.Pauses, func(p *sim.Pause) { p.Replica = turn(p.Replica) })
	sc.Disks = edited(sc.Disks, func(d *sim.Disk) { d.Replica = turn(d.Replica) })
	sc.Clocks = edited(sc.Clocks, func(c *sim.Clock) { c.Replica = turn(c.Replica) })
	sc.Avoid = edited(sc.Avoid, func(a *sim.Avoid) { a.Replica, a.By = turn(a.Replica), all(a.By) })
	return sc
}

// edited returns a copy of list with change applied to each element.
func edited[T any](list []T, change func(*T)) []T {
	list = slices.Clone(list)
	for i := range list {
		change(&list[i])
	}
	return list
}

// eachKind applies the file's first rule to the first, second and third message of each kind that replicas send.
func eachKind(sc sim.Scenario) []sim.Scenario {
	var out []sim.Scenario
	for k := message.KindPrePrepare; k < message.KindReply; k++ {
		for nth := 1; nth <= 3; nth++ {
			c := sc
			c.Rules = slices.Clone(sc.Rules)
			c.Rules[0].Kinds, c.Rules[0].Nth = []string{k.String()}, nth
			out = append(out, named(c, k.String(), nth))
		}
	}
	return out
}

// named appends to a scenario's name how it differs from its file.
func named(sc sim.Scenario, what string, k int) sim.Scenario {
	sc.Name = fmt.Sprintf("%s, %s %d", sc.Name, what, k)
	return sc
}
