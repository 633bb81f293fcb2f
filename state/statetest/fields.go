package statetest

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/adversary/solo"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
	"github.com/twothirds-bft/twothirds/state/signed"
)

// Random damage rarely hits a field that few operations have. So after the runs, the test gives each JSON field of the
// workload each of oddValues, in each version. Such a probe runs on a copy of the state in which a specimen was drawn. Only
// if it fails is that run repeated with the probe as its last step, so that it is reduced and reported like any other.

// target is a field to probe.
type target struct {
	at    *specimen // provides the state
	from  *specimen // provides the payload and its sender
	field field     // is added if that payload lacks it
}

// probe is the content of a step of the kind probed.
type probe struct {
	target

	value string
}

// repeatsPerRun bounds the targets whose field is also probed in another specimen of the stage.
const repeatsPerRun = 4

// targets returns those that cover each field in each stage, and those that repeat a field in other kinds of operations.
func (c *collection) targets() (needed, repeats []target) {
	var succeeded, refused []*specimen
	for _, s := range c.specimens {
		if s.call.succeeded() {
			succeeded = append(succeeded, s)
		} else {
			refused = append(refused, s)
		}
	}
	all := slices.Concat(succeeded, refused) // the former reach more of the rules
	done := make(map[stage]bool)
	for _, first := range all {
		if !done[first.stage()] && !first.origin.main.released {
			done[first.stage()] = true
			n, r := targetsOfStage(first, all)
			needed, repeats = append(needed, n...), append(repeats, r...)
		}
	}
	slices.SortStableFunc(repeats, func(a, b target) int { return cmp.Compare(b.at.call.version, a.at.call.version) })
	return needed, repeats
}

// targetsOfStage is like targets for the stage of first.
func targetsOfStage(first *specimen, all []*specimen) (needed, repeats []target) {
	covered := make(map[string]bool)
	var others []target
	for _, s := range all {
		for _, f := range s.fields {
			switch {
			case s.call.function != first.call.function:
			case s.stage() != first.stage():
				others = append(others, target{first, s, f})
			case !s.call.succeeded():
				others = append(others, target{s, s, f})
			case covered[f.name]:
				repeats = append(repeats, target{s, s, f})
			default:
				covered[f.name] = true
				needed = append(needed, target{s, s, f})
			}
		}
	}
	// The version may refuse these payloads whatever the field holds, so the field is also added to one that it accepts.
	for _, t := range others {
		if !covered[t.field.name] {
			covered[t.field.name] = true
			needed = append(needed, t, target{first, first, t.field})
		}
	}
	return needed, repeats
}

// searchFields returns the fault of the first probe that fails, or nil.
func (c *checker) searchFields(tester *solo.Tester) *solo.Fault {
	c.counted = new(machine) // so no probe counts as work, or becomes a specimen
	needed, repeats := c.collection.targets()
	allowed := min(len(repeats), repeatsPerRun*c.Runs)
	if allowed < len(repeats) {
		c.gaps = append(c.gaps, "odd values of each JSON field in every kind of operation that has it; raise Test.Runs")
	}
	if c.collection.incomplete {
		c.gaps = append(c.gaps, fmt.Sprintf("odd values of JSON fields beyond %d names in one object, or %d in all", childrenMax, namesMax))
	}
	for _, t := range slices.Concat(needed, repeats[:allowed]) {
		for _, value := range oddValues {
			c.probe = probe{t, value}
			c.probes++
			if f := c.tryProbe(tester); f != nil {
				return f
			}
		}
	}
	return nil
}

// tryProbe executes the current probe. If the rules accept it, a query and the deadlines get to read what it has stored.
func (c *checker) tryProbe(tester *solo.Tester) *solo.Fault {
	at := c.probe.at
	m := c.resume(&at.origin)
	var steps [][]solo.Op
	perform := func(s step) {
		if m.violation == nil {
			steps = append(steps, []solo.Op{{Data: s.encode()}})
			m.perform(s)
		}
	}
	clear(c.drawn)
	perform(step{kind: probed, flags: at.step.flags & asQuery})
	if len(m.sent) > 0 && m.sent[0].call.succeeded() {
		if c.rules.Query != nil {
			perform(step{flags: asQuery, seed: uint64(c.probes)})
		}
		perform(step{kind: passTime, flags: longIdle})
	}
	c.callHooks(m.sent)
	if m.violation == nil || m.oldReleaseStopped() { // no cluster has completed a block that stops the old release
		return nil
	}
	clear(c.drawn)
	return tester.Find(slices.Concat(c.script(at.origin.run)[:at.origin.steps], steps), reduceFor)
}

// resume returns a machine that continues at an origin, without the earlier calls.
func (c *checker) resume(o *origin) *machine {
	copyFor := func(rules state.Config, released bool) *replica {
		r := new(o.main)
		r.log, r.released = nil, released
		r.start(rules)
		r.Database().Load(o.state, r.seq)
		r.note("", "") // the checks take the first call for the one that has written the initial state
		return r
	}
	m := &machine{checker: c, main: copyFor(c.rules, false), rushed: o.rushed}
	if o.shadowed {
		m.shadow = copyFor(*c.old, true)
	}
	return m
}

// input returns the probe with a valid signature and nonce for the state of a replica.
func (p *probe) input(r *replica, workload func(*Draw, *state.View) []byte) *input {
	root := replace(p.from.root, p.field.path, p.value)
	payload := p.from.with(root)
	in := &input{client: p.from.client, data: payload, payload: payload, damaged: true}
	r.Read(func(v *state.View) {
		switch {
		case p.at.call.function == "Apply" && access.Of(v).Deployment() != "":
			in.data = envelope(v, Key(p.from.user), payload)
		case signed.IsQuery(p.from.data) && access.Of(v).Edition() > 0:
			in.data = signedQuery(v, Key(p.from.user), r.clock, payload)
		case p.at.payload != nil && !bytes.Equal(p.at.payload, p.at.data): // only the workload knows this envelope
			d := r.newDraw(step{seed: p.at.step.seed}, v, in)
			d.substitute = root
			in.data = bytes.Clone(workload(d, v))
		}
	})
	return in
}
