package shrink

import (
	"reflect"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/clock"
)

// simplest maps the name of a field in a scenario file to its simplest value, if that is not zero, or to keep if the
// field must not change.
var simplest = map[string]int64{
	"decisions": 1, "clients": 1, "ahead": 1, "ops_block": 1, // 0 is the default, which is larger
	"replicas": keep, "seed": keep, "links.delay_min": keep, "links.delay_max": keep, // changed by phases of their own
	"name": keep, "about": keep, "beyond_f": keep, // describe the scenario
	"levels.first": keep, "levels.period": keep, // a lower level adds a rise, and the zero value names no level
	"rules.nth": keep, // 0 selects more messages
}

const keep = -1

// structure shortens each list and simplifies each value once. It reports whether anything changed.
func (s *shrinker) structure() bool {
	was := s.best
	s.lists()
	for _, p := range places(s.best, false) {
		s.simplify(p)
	}
	return !reflect.DeepEqual(was, s.best)
}

// lists shortens each list once.
func (s *shrinker) lists() bool {
	for i := 0; ; i++ { // removing an element also removes its inner lists
		all := places(s.best, true)
		if i >= len(all) {
			return false
		}
		s.shorten(all[i])
	}
}

// shorten removes elements from a list.
func (s *shrinker) shorten(p place) {
	from := clone(s.best)
	list := p.of(&from)
	index := make([]int, list.Len())
	for i := range index {
		index[i] = i
	}
	Reduce(index, func(rest []int) bool {
		c := clone(s.best)
		to := p.of(&c)
		to.SetZero()
		for _, i := range rest {
			to.Set(reflect.Append(to, list.Index(i)))
		}
		return s.try(c)
	})
}

// simplify replaces a value by the simplest one that still fails.
func (s *shrinker) simplify(p place) {
	for _, v := range simpler(p, p.of(&s.best)) {
		c := clone(s.best)
		p.of(&c).Set(v)
		if s.try(c) {
			return
		}
	}
}

// simpler returns values simpler than v, simplest first.
func simpler(p place, v reflect.Value) []reflect.Value {
	aim := simplest[p.name]
	if aim == keep || strings.HasSuffix("."+p.name, "."+identity) {
		return nil
	}
	var out []reflect.Value
	add := func(x any) { out = append(out, reflect.ValueOf(x).Convert(v.Type())) }
	switch {
	case v.Type() == reflect.TypeFor[clock.Duration]():
		for _, d := range fewDigits(clock.Duration(v.Int())) {
			add(d)
		}
	case v.CanInt():
		for _, n := range smaller(v.Int(), aim) {
			add(n)
		}
	case v.CanUint():
		for _, n := range smaller(int64(v.Uint()), aim) {
			add(n)
		}
	case v.CanFloat():
		for _, x := range []float64{0, v.Float() / 2} {
			if x != v.Float() && v.Float() > 1e-3 {
				add(x)
			}
		}
	case v.Kind() == reflect.Bool && v.Bool():
		add(false)
	case v.Kind() == reflect.String && v.Len() > 0:
		for _, text := range append([]string{""}, parts(v.String())...) {
			add(text)
		}
	}
	return out
}

// smaller returns numbers from aim up to n. If 0 stands for a larger default, it returns small positive ones.
func smaller(n, aim int64) []int64 {
	if n < 0 {
		return []int64{0, -n, n / 2}
	}
	if n == 0 && aim > 0 {
		return []int64{1, 2, 3, 4, 8}
	}
	list := []int64{aim, aim + 1, aim + (n-aim)/4, aim + (n-aim)/2}
	if n <= 10 {
		list = append(list, n-1)
	}
	return less(list, n, aim)
}

// fewDigits returns durations from 0 up to d with few digits, without those below durationMin.
func fewDigits(d clock.Duration) []clock.Duration {
	all := []clock.Duration{0, round(d/10, 1), round(d/2, 1), round(d, 1), round(d, 2), round(d, 3)}
	return less(slices.DeleteFunc(all, func(x clock.Duration) bool { return x > 0 && x < durationMin }), d, 0)
}

const durationMin = 100 * clock.Microsecond

// less returns the distinct numbers in list that lie in the range [least, n).
func less[T int64 | clock.Duration](list []T, n, least T) []T {
	var out []T
	for _, x := range list {
		if x < n && x >= least && !slices.Contains(out, x) {
			out = append(out, x)
		}
	}
	return out
}

// round truncates a duration to its first digits.
func round(d clock.Duration, digits int) clock.Duration {
	most, unit := clock.Duration(1), clock.Duration(1)
	for range digits {
		most *= 10
	}
	for d/unit >= most {
		unit *= 10
	}
	return d / unit * unit
}
