package solo

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/pprof"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft"
)

// search is one call of Find or Kill.
type search struct {
	*Tester
	t          *testing.T       // Test, if the application can run on a simulated clock
	sample     pbft.Application // a closed instance that shows the application's type; nil if the constructor fails
	until      time.Time
	background bool // the application has goroutines that outlive its calls
	alone      bool // the application runs on a simulated clock, and no other test is running
	diagnosing bool // a difference has been found
}

func (x *Tester) newSearch(limit time.Duration) *search {
	s := &search{Tester: x, until: time.Now().Add(limit), background: true}
	x.probe(func(a *actor) { s.sample = a.app })
	return s
}

// prepare returns a search that runs on a simulated clock, if the application can execute the blocks there.
func (x *Tester) prepare(blocks [][]Op, limit time.Duration) *search {
	s := x.newSearch(limit)
	scripted := has[storeprobe.Scripted](s) // a probe would hide what its first run leaves in package variables
	s.background = !scripted && x.lasting(blocks[:min(len(blocks), 4)])
	if t, ok := x.Test.(*testing.T); ok && !s.background && (scripted || !x.waits(blocks)) {
		s.t = t
		s.onSimulatedClock(func(bubble *testing.T) { s.alone = bubble != nil && runsAlone(bubble) })
	}
	return s
}

// confirming limits the time for each experiment that determines the cause of a failure.
const confirming = 4 * time.Second

// Find is [Tester.Find] for an application that begin creates in memory. It reduces a fault for at most 4 seconds.
func Find(test testing.TB, begin func() pbft.Application, blocks [][]Op, limit time.Duration) *Fault {
	x := Tester{Test: test, Open: func(string) (pbft.Application, error) { return begin(), nil }, ShrinkFor: confirming}
	return x.Find(blocks, limit)
}

// Find executes blocks of operations and queries under each condition that could reveal a bug, and returns the first
// fault, or nil.
//
// Each condition is tried at least once, however slow the machine is. Those that depend on chance are repeated until
// limit has passed.
func (x *Tester) Find(blocks [][]Op, limit time.Duration) *Fault {
	s := x.prepare(blocks, limit)
	x.searches++
	x.realTime = time.Now().Round(0) // a simulated clock cannot be compared with a monotonic reading
	if has[storeprobe.Scripted](s) {
		return s.screen(blocks)
	}
	blocks = s.withReadings(blocks)
	f := s.find(trials, withoutQueries(blocks))
	if f == nil && has[pbft.Querier](s) && slices.ContainsFunc(slices.Concat(blocks...), func(op Op) bool { return op.Query }) {
		f = s.find(queryTrials, blocks)
	}
	return f
}

// find returns the first fault that one of the trials reveals, or nil.
func (s *search) find(trials []trial, blocks [][]Op) *Fault {
	// A goroutine that only a later step starts may have a ticker, which would fire for hours on the way to another era.
	lingers := sync.OnceValue(func() bool { return s.lasting(blocks) })
	for i := range trials {
		x := &trials[i]
		if x.needs != nil && !x.needs(s) {
			continue
		}
		if x.cause.skipsYears() && lingers() {
			s.tally.add(shortClock)
			continue
		}
		list := blocks
		if x.change != nil {
			list = x.change(blocks)
		}
		s.tally.add(string(x.cause))
		script := newScript(list, x.every)
		first := s.try(x, script, x.tries)
		if first == nil && x.cause == Chance && !s.late() && s.started(script) > 0 {
			first = s.try(x, script, 10*controls) // goroutines run in the same order most of the time
		}
		if first != nil && s.excuses(x.cause) {
			s.tally.add(lowerLevel)
			continue
		}
		if first != nil {
			return s.report(s.diagnose(first))
		}
	}
	return nil
}

// excuses reports whether a difference with this cause is no fault. Unlike code that charges by itself, a store's wrapper
// may be meant for a level without budgets.
func (x *Tester) excuses(c Cause) bool { return c == postponed && x.tally.get(storeBudgets) > 0 }

// diagnose reduces a difference, replays the result, and determines the cause.
func (s *search) diagnose(d *difference) *difference {
	s.diagnosing = true
	if s.failed() {
		d.replay = notReplayed // the application makes assertions, and each replay would log them
		if d.needsReplays() {
			d.cause = unknown
		}
		return d
	}
	if d.what == answer && d.restarted { // a restart also clears what earlier queries have left behind
		if control := s.play(&queryTrials[0], withEarlierQueriesAlone(d.script)); control != nil {
			d = control
		}
	}
	if d.spansSeconds && d.cause != second && d.compares() && s.play(&trials[0], d.script) == nil {
		d = cmp.Or(s.bySecond(d.script), d)
	}
	s.until = time.Now().Add(s.ShrinkFor)
	d, times := s.reduce(d)
	unfinished, left := s.late(), time.Until(s.until)
	s.until = time.Now().Add(confirming)
	shown := true
	if d.cause != Chance && d.cause != Written {
		var control *difference
		control, shown = s.weigh(d)
		if control != nil && (d.compares() || d.sameKind(control)) {
			// The replicas also differ under equal conditions, so single runs may have kept steps that are not needed.
			s.until = time.Now().Add(left)
			d, _ = s.reduce(control)
			times = max(times, 10*controls)
			unfinished = s.late()
			shown = true
		}
	}
	s.until = time.Now().Add(confirming)
	d = s.confirm(d, max(times, controls))
	switch {
	case !shown || d.cause == Written && d.replay != reproduced:
		d.cause = unknown
	case d.cause == Written && !d.inSnapshot && !has[Adapter](s): // an adapter's program makes each snapshot only once
		d.cause = hidden
	}
	d.unfinished = unfinished
	d.starts = (d.cause == Chance || d.cause == unknown) && d.what != nothing && d.what != answer && !s.failed() && s.startsGoroutines(d.script)
	if d.restored != nil && !s.background && !s.InDir { // otherwise goroutines or files may depend on the fields
		d.restored.causes = s.findCauses(d)
	}
	return d
}

// reduce returns the same kind of difference with as few steps as possible, and how many runs it takes to be reasonably
// sure that it shows.
func (s *search) reduce(first *difference) (last *difference, times int) {
	x := first.trial
	last = first
	fails := func(list []step) bool {
		if s.late() {
			return false
		}
		d := s.try(x, list, times)
		if !first.sameKind(d) {
			return false
		}
		last = d
		if times > 0 {
			times = max(times, 10*d.tries) // otherwise a rare failure would seem to need steps that it does not
		}
		return true
	}
	if s.background || s.InDir { // each run opens a database, so guesses that remove much at once pay off
		fails(withLastTreatment(last.script))
		fails(withLastQuery(last.script))
	}
	// Showing that a failure which depends on chance needs a step takes many runs. So a first pass, with one run for
	// each attempt, removes what it can.
	reduce(last.script, fails)
	if x.tries > 0 {
		times = 10 * first.tries
		if first.what != answer { // each run repeats the last query
			times = max(times, 2*x.tries)
		}
		if fails(last.script) {
			reduce(last.script, fails)
		}
	}
	if app, ok := s.sample.(storeprobe.Scripted); ok && times == 0 {
		reduceByVariants(app, last.script, fails)
	}
	fails(fromOneClient(last.script))
	return last, times
}

// confirm replays exactly the steps that the report will list, on new instances. It returns the difference of that
// replay, or d if the replay does not show it.
func (s *search) confirm(d *difference, times int) *difference {
	x := *d.trial
	x.inspect = true
	again := s.try(&x, d.script, 4*times)
	if !d.sameKind(again) {
		d.replay = notReproduced
		return d
	}
	again.trial, again.replay = d.trial, reproduced
	return again
}

// report words a difference. A new instance describes the operations.
func (s *search) report(d *difference) (f *Fault) {
	if f = scriptedFault(d); f != nil {
		return f
	}
	if !s.probe(func(a *actor) { d.describer = a.app; f = newFault(d) }) {
		d.describer = nil
		f = newFault(d)
	}
	return f
}

func (s *search) failed() bool { return s.Test != nil && s.Test.Failed() }

// try runs a script up to the given number of times, but at least once, and returns the first difference.
func (s *search) try(x *trial, script []step, times int) *difference {
	for i := range max(times, 1) {
		if i > 0 && s.late() {
			return nil
		}
		if d := s.play(x, script); d != nil {
			d.tries = i + 1
			return d
		}
	}
	return nil
}

func (s *search) late() bool { return time.Now().After(s.until) }

// playNow runs a script once, without waiting for the real clock.
func (s *search) playNow(x *trial, script []step) *difference {
	began := realNow().Add(-coarseLag)
	p, ended := &play{Tester: s.Tester, trial: x, failing: s.diagnosing || s.failed()}, false
	run := func() { p.conduct(func() { p.run(script) }, len(script)); ended = true }
	if x.cause == Frozen || x.cause == Abandoned || x.cause == viewed { // these need a timer that fires while Execute waits for a lock
		run()
	} else {
		s.onSimulatedClock(func(*testing.T) { run() })
	}
	if !ended { // the simulated clock has detected a deadlock
		p.broke(misuse{what: p.at.doing + " never returns", rule: "It waits for something that no goroutine will do."})
	}
	if d := p.found; d != nil {
		d.trial, d.script, d.stoppedShort = x, p.executed(script), p.stoppedShort
		d.spansSeconds = realNow().Unix() != began.Unix()
		if d.method != "Restore" {
			d.restored = p.restored
		}
		if d.cause == Chance || d.cause == Written || d.cause == Damaged { // these trials treat both replicas alike
			d.cause = Chance
			if d.what == snapshots {
				d.cause = Written
			}
		}
		if p.two != nil {
			d.apps = [2]pbft.Application{p.one.app, p.two.app}
		}
		d.restarted = p.two != nil && p.two.restarted && d.method != "Close"
	}
	return p.found
}

// conduct opens two new replicas, calls run, and closes all instances that this takes. steps is the length of the
// script.
func (p *play) conduct(run func(), steps int) {
	p.at = &actor{doing: constructor}
	guard(func() {
		p.one, p.two = p.newActor(p.start(p.newDir())), p.newActor(p.start(p.newDir()))
		run()
	}, p.broke)
	if p.frozen != nil { // Close may wait for the writer
		guard(p.frozen.run, func(any) {})
	}
	if p.held != nil { // and for the view
		guard(p.releaseView, p.broke)
	}
	if p.found != nil && !p.excuses(p.cause) {
		guard(func() { p.explain(steps) }, func(any) {}) // a state that cannot be read is not shown
	}
	p.at = &actor{doing: "Close"}
	for _, in := range p.instances {
		p.called("Close")
		guard(in.close, p.broke)
	}
	for _, undo := range p.undo {
		undo()
	}
	p.removeDirs()
}

// start opens an instance that is closed at the end of the run.
func (p *play) start(dir string) *instance {
	in := p.open(dir)
	p.instances = append(p.instances, in)
	return in
}

// guard calls f in a new goroutine and waits for it. If f panics, failed is called with the panic's value, on the
// panicking stack. If f ends its goroutine, as a failed assertion does, failed is called with nil.
func guard(f func(), failed func(why any)) {
	ended := make(chan struct{})
	go func() {
		returned := false
		defer close(ended)
		defer func() {
			if !returned {
				failed(recover())
			}
		}()
		f()
		returned = true
	}()
	<-ended
}

// explain records how the two states differ, and which part of a state shares memory with an operation or a result.
func (p *play) explain(steps int) {
	if p.two == nil || is[storeprobe.Scripted](p.two.app) {
		return
	}
	d, memory := p.found, p.two.lent
	lends := p.cause == Borrowed || p.cause == Kept
	if !lends {
		memory = nil
		for _, g := range slices.Concat(p.one.given, p.two.given) {
			memory = append(memory, g.result)
		}
	}
	if lends || p.cause == Shared || d.rule == resultIsGiven {
		d.kept = newParts(p.at.app, memory...).kept
	}
	if d.what == nothing {
		return
	}
	if d.what == snapshots && p.inspect && (p.cause == Written || p.cause == Chance) {
		defer func() { d.inSnapshot = p.snapshotVaries() }() // the states must be read before further calls
	}
	one := p.view
	if p.early == nil {
		one = viewOf(p.one.app)
	} else if one == nil || p.done < steps {
		return // time has passed for the first replica, or it is ahead
	}
	d.values, d.opaque = compareValues(one, viewOf(p.two.app)), one.parts.opaque
	if d.what == state && (p.cause == Chance || p.cause == Time) {
		d.inDigest = len(d.values) == 0 && !d.opaque || p.inspect && p.digestVaries()
	}
}

// digestVaries reports whether consecutive calls of Digest return different values.
func (p *play) digestVaries() bool {
	first := p.two.digest()
	for range 200 { // a small map is iterated in the same order most of the time
		if p.two.digest() != first {
			return true
		}
	}
	return false
}

// broke records that the application panicked or violated its contract, unless something was found before.
func (p *play) broke(why any) {
	if p.found != nil {
		return
	}
	d := &difference{cause: p.cause, step: max(p.end-1, 0), results: p.results, method: p.at.doing}
	when := " after " + thisOp
	switch d.method {
	case "Execute", "Query", "Admit", "AdmitClient":
		when = " on " + thisOp
	case "Close", constructor, reopening, freezeWriter, viewQuery, viewClose:
		when = ""
	}
	if p.end == 0 {
		when = ""
	}
	switch why := why.(type) {
	case nil:
		d.misuse = d.method + " calls runtime.Goexit" + when + ", as a failed test assertion does"
	case misuse:
		d.misuse, d.rule, d.values, d.methods, d.sides = why.what, why.rule, why.values, why.methods, why.sides
		d.suspect = why.suspect
	case openError:
		d.misuse, d.rule = fmt.Sprintf("%s fails: %v", d.method, why.error), panicAdvice[d.method]
	case *ProgramError:
		d.misuse, d.blamed = why.What+when+": "+why.Detail, why
		d.panicked, _ = panicLocation(why.Callers)
	default:
		var aborted bool
		pc := make([]uintptr, 128)
		d.panicked, aborted = panicLocation(pc[:runtime.Callers(1, pc)])
		d.misuse = fmt.Sprintf("%s panics%s: %v", d.method, when, why)
		if err, ok := why.(error); ok && aborted {
			d.misuse, d.rule, d.stopped = fmt.Sprintf("%s calls Block.Abort%s: %v", d.method, when, cmp.Or(errors.Unwrap(err), err)), abortIsLocal, "Abort"
		}
	}
	p.found = d
}

// onSimulatedClock runs f in a synctest bubble if that is possible. There, time passes only while all goroutines sleep.
// f gets the test of the bubble, or nil.
func (s *search) onSimulatedClock(f func(*testing.T)) {
	if s.t == nil {
		f(nil)
		return
	}
	ran := false
	defer func() {
		if p := recover(); p != nil && !ran { // for example, because the caller is in a bubble already
			s.t = nil
			f(nil)
		}
	}()
	synctest.Test(s.t, func(t *testing.T) { ran = true; f(t) })
}

// lasting reports whether an application starts goroutines that keep running after it has executed operations. If the
// probe fails, it assumes so, because such goroutines would keep a run on the simulated clock from ending.
func (x *Tester) lasting(blocks [][]Op) (lasts bool) {
	ctx, label := cmp.Or(x.Context, context.Background()), fmt.Sprintf("twothirds application %p", x)
	labelled := func(dir string) *instance {
		pprof.SetGoroutineLabels(pprof.WithLabels(ctx, pprof.Labels(label, "")))
		return x.open(dir)
	}
	answered := x.probeWith(labelled, func(a *actor) {
		a.performAll(newScript(blocks, 0))
		pprof.SetGoroutineLabels(ctx)
		for range 20 { // some goroutines take a moment to end
			var b bytes.Buffer
			if lasts = pprof.Lookup("goroutine").WriteTo(&b, 1) == nil && bytes.Contains(b.Bytes(), []byte(label)); !lasts {
				return
			}
			time.Sleep(time.Millisecond)
		}
	})
	return lasts || !answered
}
