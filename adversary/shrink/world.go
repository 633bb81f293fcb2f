package shrink

import (
	"reflect"
	"slices"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
)

// world reduces the number of replicas and simplifies delays.
func (s *shrinker) world() bool {
	was := s.best
	s.constantDelays()
	for s.fewer() {
	}
	return !reflect.DeepEqual(was, s.best)
}

// bare removes everything from a scenario except its size and at most one list. Many bugs need no more, and such
// scenarios are quick to run.
func (s *shrinker) bare() bool {
	from := clone(s.best)
	base := from
	v := reflect.ValueOf(&base).Elem()
	lists := []int{-1}
	for i := range v.NumField() {
		if v.Field(i).Kind() == reflect.Slice {
			lists = append(lists, i)
		}
		if !slices.Contains(size, fieldName(v.Type().Field(i))) {
			v.Field(i).SetZero()
		}
	}
	for _, i := range lists {
		c := base
		if i >= 0 {
			if list := reflect.ValueOf(from).Field(i); list.Len() > 0 {
				reflect.ValueOf(&c).Elem().Field(i).Set(list)
			} else {
				continue
			}
		}
		if s.try(c) {
			break
		}
	}
	return false
}

// size names the fields that bare keeps.
var size = []string{"name", "about", "seed", "replicas", "decisions", "interval", "window", "beyond_f", "limit", "levels"}

// constantDelays makes link delays constant and removes other delays, or does only one of the two.
func (s *shrinker) constantDelays() {
	still := func(c *sim.Scenario) { c.TurnMax, c.SyncMax, c.ExecMax = 0, 0, 0 }
	constant := func(d clock.Duration) func(*sim.Scenario) {
		return func(c *sim.Scenario) {
			c.Links = sim.Links{DelayMin: d, DelayMax: d, LossPercent: c.Links.LossPercent}
		}
	}
	for _, change := range [][]func(*sim.Scenario){
		{still, constant(clock.Millisecond)}, {still, constant(10 * clock.Millisecond)},
		{still}, {constant(clock.Millisecond)}, {constant(10 * clock.Millisecond)},
		{func(c *sim.Scenario) { c.Links.DelayMin, c.Links.DelayMax = 0, 0 }},
	} {
		c := clone(s.best)
		for _, f := range change {
			f(&c)
		}
		if !reflect.DeepEqual(c, s.best) && s.try(c) && len(change) == 2 {
			return
		}
	}
}

// fewer removes replicas. It tries the smallest cluster first.
func (s *shrinker) fewer() bool {
	n := replicas(&s.best)
	for to := 1; to < n; to++ {
		gone := make([]int, 0, n-to)
		for r := n - 1; r >= 0 && len(gone) < n-to; r-- {
			if !slices.Contains(s.best.Faulty(), r) {
				gone = append(gone, r)
			}
		}
		if len(gone) == n-to && s.tryWithout(n, gone...) {
			return true
		}
	}
	for r := range n {
		if s.tryWithout(n, r) {
			return true
		}
	}
	return false
}

func replicas(sc *sim.Scenario) int {
	if sc.Replicas == 0 {
		return 4 // the default
	}
	return sc.Replicas
}

// tryWithout runs without some of n replicas. gone is in descending order.
func (s *shrinker) tryWithout(n int, gone ...int) bool {
	c, cuts := clone(s.best), slices.Clone(s.cuts)
	c.Replicas = n
	for _, r := range gone {
		without(&c, r)
		cuts = cutsWithout(cuts, r)
	}
	return s.trySeeds(c, cuts)
}

// without removes a replica and all references to it from a scenario. Those above it move down by one.
func without(sc *sim.Scenario, r int) {
	if r >= sc.Replicas-sc.Joiners {
		sc.Joiners--
	}
	sc.Replicas--
	strip(reflect.ValueOf(sc).Elem(), int64(r))
}

// strip removes process r from a value and renumbers the others. It reports whether the value is still meaningful,
// which a list that named only r is not. Integer fields named replica and elements of integer lists are processes.
func strip(v reflect.Value, r int64) bool {
	switch v.Kind() {
	case reflect.Struct:
		whole := true
		for i := range v.NumField() {
			f := v.Field(i)
			if f.Kind() == reflect.Int && fieldName(v.Type().Field(i)) == identity {
				whole = renumber(f, r) && whole
			}
			whole = strip(f, r) && whole
		}
		return whole
	case reflect.Slice:
		processes := v.Type().Elem().Kind() == reflect.Int
		left := reflect.MakeSlice(v.Type(), 0, v.Len())
		for i := range v.Len() {
			if e := v.Index(i); processes && renumber(e, r) || !processes && strip(e, r) {
				left = reflect.Append(left, e)
			}
		}
		switch {
		case left.Len() == v.Len():
			return true // elements were changed in place
		case left.Len() == 0:
			v.SetZero()
			return !processes
		}
		v.Set(left)
	}
	return true
}

// renumber closes the gap that r leaves. It returns false if p is r.
func renumber(p reflect.Value, r int64) bool {
	if p.Int() > r {
		p.SetInt(p.Int() - 1)
		return true
	}
	return p.Int() != r
}
