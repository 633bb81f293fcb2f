package sim

import (
	"fmt"
	"runtime/debug"
)

// Limits that end a run that makes no progress.
const (
	eventsMax  = 5_000_000
	instantMax = 100_000 // far more events at one instant than a message flood causes, so a replica must be looping
)

// loop runs the events until the run is finished, or has its first violation.
func (w *World) loop() {
	deadline := w.sc.deadline() + w.sc.Quiet
	for w.failure == nil && w.broken == nil {
		if _, ok := w.events.Next(); !ok || w.finished() {
			return
		}
		e := w.advance()
		if w.elapsed() > deadline+w.overtime+w.faultyTerms.allowed && !w.mayShrink() || w.steps > eventsMax || w.eventsNow > instantMax {
			w.blameSnapshots()
			for _, c := range w.clients {
				c.blameRejections(rejectedSome)
			}
			w.fail("I13", "the cluster did not decide all requests within the time limit: "+w.describeProgress())
			return
		}
		w.dispatch(e)
		w.checkLiveness()
	}
}

// advance takes the next event, and moves the time to it.
func (w *World) advance() event {
	at, _ := w.events.Next()
	w.steps++
	w.eventsNow++
	if at.After(w.now) {
		w.now, w.eventsNow = at, 0
	}
	return w.events.Pop()
}

// dispatch runs an event, unless its process has died or is paused.
func (w *World) dispatch(e event) {
	switch h := e.host; {
	case h == nil:
		w.run(&e)
	case h.life != e.life || h.core == nil:
	case w.now.Before(h.pausedTo):
		w.events.Push(h.pausedTo, e)
	default:
		w.run(&e)
	}
}

// run runs one event. A panic violates invariant I18.
func (w *World) run(e *event) {
	returned := false
	defer func() {
		if returned {
			return
		}
		switch p := recover().(type) {
		case nil:
			w.fail("app", "the application called runtime.Goexit, for example through a failed test assertion")
		case misuse:
			w.fail("app", string(p))
		case wrongProgram:
			e.host.startProgramFor(p)
		default:
			w.fail("I18", fmt.Sprintf("panic: %v\n%s", p, debug.Stack()))
		}
	}()
	e.do()
	returned = true
}
