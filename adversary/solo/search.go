package solo

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"runtime/pprof"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twothirds-bft/twothirds/pbft"
)

// search is one call of Find.
type search struct {
	test       testing.TB // may be nil
	t          *testing.T // test, if the application can run on a simulated clock
	begin      func() pbft.Application
	until      time.Time
	background bool // the application has goroutines that outlive its calls
}

// reducing limits the time for reducing a failure, and again for confirming it.
const reducing = 4 * time.Second

// controls is how often a failing script is run under equal conditions, to rule out plain nondeterminism.
const controls = 50

// Find executes blocks of operations and queries under each condition that could reveal a bug, and returns the first
// fault, or nil. begin returns a new instance of the application. Instances that implement io.Closer are closed.
//
// Each condition is tried at least once, however slow the machine is. Those that depend on chance are repeated until
// limit has passed.
//
// test may be nil. If it is a *testing.T, the application runs on a simulated clock. Otherwise, or if the application
// has background goroutines, a dependence on time is reported as [Chance].
func Find(test testing.TB, begin func() pbft.Application, blocks [][]Op, limit time.Duration) *Fault {
	s := &search{test: test, begin: begin, until: time.Now().Add(limit), background: lasting(begin, blocks)}
	if t, ok := test.(*testing.T); ok && !s.background && !waits(begin, blocks) {
		s.t = t
	}
	f := s.find(trials, withoutQueries(blocks))
	if f == nil && s.hasQueries(blocks) {
		f = s.find(queryTrials, blocks)
	}
	return f
}

// find returns the first fault that one of the trials reveals, or nil.
func (s *search) find(trials []trial, blocks [][]Op) *Fault {
	for i := range trials {
		x := &trials[i]
		if x.cause == Time && s.t == nil {
			continue
		}
		list := blocks
		if x.change != nil {
			list = x.change(blocks)
		}
		script := newScript(list)
		first := s.try(x, script, x.tries)
		if first == nil && x.cause == Chance && s.started(script) > 0 {
			first = s.try(x, script, 10*controls) // goroutines run in the same order most of the time
		}
		if first != nil {
			return s.report(s.diagnose(first))
		}
	}
	return nil
}

// diagnose reduces a difference, replays the result, and determines the cause.
func (s *search) diagnose(d *difference) *difference {
	if s.failed() {
		d.replay = notReplayed // the application makes assertions, and each replay would log them
		return d
	}
	s.until = time.Now().Add(reducing)
	d, times := s.reduce(d)
	s.until = time.Now().Add(reducing)
	if d.cause != Chance && d.what != snapshots {
		script := d.script
		if d.cause == Queried && d.what != answer { // a Query that changes the state may do so at random
			script = slices.DeleteFunc(slices.Clone(script), func(s step) bool { return s.op.Query })
		}
		if control := s.try(&trials[0], script, controls); control != nil {
			d, times = control, max(times, 10*controls) // the replicas also differ under equal conditions
		}
	}
	d = s.confirm(d, times)
	d.starts = d.cause == Chance && d.what != nothing && d.what != answer && !s.failed() && s.startsGoroutines(d.script)
	if d.restored != nil && !s.background { // otherwise goroutines may be using the fields
		d.restored.causes = s.findCauses(d)
	}
	return d
}

// reduce returns the same kind of difference with as few steps as possible, and how many runs it takes to be reasonably
// sure that it shows.
func (s *search) reduce(first *difference) (last *difference, times int) {
	x := first.trial
	if last = first; x.tries > 0 {
		times = max(2*x.tries, 10*first.tries)
	}
	fails := func(list []step) bool {
		if s.late() {
			return false
		}
		d := s.try(x, list, times)
		if !first.sameKind(d) {
			return false
		}
		last = d
		if x.tries > 0 {
			times = max(times, 10*d.tries) // otherwise a rare failure would seem to need steps that it does not
		}
		return true
	}
	if fails(first.script) {
		reduce(first.script, fails)
		fails(fromOneClient(last.script))
	}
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
func (s *search) report(d *difference) *Fault {
	guard(func() { d.describer = s.begin() }, func(any) {})
	defer closeApp(d.describer)
	return newFault(d)
}

func (s *search) failed() bool { return s.test != nil && s.test.Failed() }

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

// play runs a script once, and closes all instances that this takes.
func (s *search) play(x *trial, script []step) *difference {
	var p *play
	s.onSimulatedClock(func() {
		var instances []pbft.Application
		p = &play{trial: x, at: &actor{doing: constructor}, begin: func() pbft.Application {
			instances = append(instances, s.begin())
			return instances[len(instances)-1]
		}}
		guard(func() {
			p.one, p.two = newActor(p.begin()), newActor(p.begin())
			p.run(script)
		}, p.broke)
		if p.found != nil {
			guard(func() { p.explain(len(script)) }, func(any) {}) // a state that cannot be read is not shown
		}
		p.at = &actor{doing: "Close"}
		for _, app := range instances {
			if c, ok := app.(io.Closer); ok {
				guard(func() { _ = c.Close() }, p.broke)
			}
		}
	})
	if d := p.found; d != nil {
		if d.trial, d.script = x, p.executed(script); d.method != "Restore" {
			d.restored = p.restored
		}
		if (d.cause == Written || d.cause == Damaged) && d.what != snapshots {
			d.cause = Chance // these trials treat both replicas alike
		}
		d.restarted = p.two != nil && p.two.restarted && d.method != "Close"
	}
	return p.found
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

// closeApp closes an instance that is not under test. The trials report a Close that panics.
func closeApp(app pbft.Application) {
	if c, ok := app.(io.Closer); ok {
		guard(func() { _ = c.Close() }, func(any) {})
	}
}

// explain records how the two states differ, and which part of a state shares memory with an operation or a result.
func (p *play) explain(steps int) {
	if p.two == nil {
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
	one := p.view
	if one == nil {
		one = viewOf(p.one.app)
	}
	if p.early != nil && p.done < steps {
		return // the first replica is ahead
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
	case "Execute", "Query":
		when = " on " + thisOp
	case "Admit", "Close", constructor:
		when = ""
	}
	if p.end == 0 {
		when = ""
	}
	switch why := why.(type) {
	case nil:
		d.misuse = d.method + " calls runtime.Goexit" + when + ", as a failed test assertion does"
	case misuse:
		d.misuse, d.rule, d.values = why.what, why.rule, why.values
	case *ProgramError:
		if d.method == "Admit" {
			when = " on " + thisOp
		}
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
func (s *search) onSimulatedClock(f func()) {
	if s.t == nil {
		f()
		return
	}
	ran := false
	defer func() {
		if p := recover(); p != nil && !ran { // for example, because the caller is in a bubble already
			s.t = nil
			f()
		}
	}()
	synctest.Test(s.t, func(*testing.T) { ran = true; f() })
}

// lasting reports whether an application starts goroutines that keep running after it has executed operations.
func lasting(begin func() pbft.Application, blocks [][]Op) bool {
	const label = "twothirds application"
	var app pbft.Application
	defer func() { closeApp(app) }()
	var ran sync.WaitGroup
	ran.Go(func() {
		defer func() { _ = recover() }() // the trials will report it
		pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels(label, "")))
		app = begin()
		executeAll(app, newScript(blocks[:min(len(blocks), 4)]))
	})
	ran.Wait()
	for range 20 { // some goroutines take a moment to end
		var b bytes.Buffer
		if err := pprof.Lookup("goroutine").WriteTo(&b, 1); err != nil || !bytes.Contains(b.Bytes(), []byte(label)) {
			return false
		}
		time.Sleep(time.Millisecond)
	}
	return true
}

// executeAll executes a script on one instance.
func executeAll(app pbft.Application, script []step) {
	a := newActor(app)
	for _, ops := range split(script) {
		a.perform(ops)
	}
}
