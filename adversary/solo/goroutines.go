package solo

import (
	"math"
	"runtime/metrics"
)

// startsGoroutines reports whether an application starts goroutines when it executes a script. Other tests of the
// process may start some meanwhile, so the run with the fewest counts.
func (s *search) startsGoroutines(script []step) bool {
	least := uint64(math.MaxUint64)
	for range 5 {
		least = min(least, s.started(script))
	}
	return least > 0 && least < math.MaxUint64
}

// started returns how many goroutines the process starts while one instance executes a script.
func (s *search) started(script []step) (n uint64) {
	if !s.probe(func(a *actor) {
		before := goroutines()
		a.performAll(script)
		n = goroutines() - before
	}) {
		return math.MaxUint64
	}
	return n
}

// goroutines returns how many goroutines the process has started so far.
func goroutines() uint64 {
	count := []metrics.Sample{{Name: "/sched/goroutines-created:goroutines"}}
	metrics.Read(count)
	if count[0].Value.Kind() != metrics.KindUint64 {
		return 0
	}
	return count[0].Value.Uint64()
}
