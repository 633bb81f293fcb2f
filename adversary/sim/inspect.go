package sim

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has the accessors that invariants, observers and tests use to inspect a run.

// Processes returns the number of replica processes, including the second process of each twin.
func (w *World) Processes() int { return len(w.hosts) }

// Correct reports whether a process is correct: it is neither Byzantine nor a twin, and the scenario does not make it
// lose synced data.
func (w *World) Correct(process int) bool { return !w.hosts[process].faulty }

// Up reports whether a process is running. A joiner starts when it is added, and a correct member stops when it learns
// of its removal.
func (w *World) Up(process int) bool { return w.hosts[process].core != nil }

// Status returns the status of a process's core. It is zero while the process is down.
func (w *World) Status(process int) core.Status {
	if h := w.hosts[process]; h.core != nil {
		return h.core.Status()
	}
	return core.Status{}
}

// App returns a process's application, and the last block that it has executed.
func (w *World) App(process int) (pbft.Application, message.Seq) {
	x := w.hosts[process].app
	return x.app, x.seq
}

// Executed returns the operations and results of the last block that a process has executed, without the postponed
// ones. The caller must not change them.
func (w *World) Executed(process int) (ops []pbft.Op, results [][]byte) {
	x := w.hosts[process].app
	if x.mistake == 0 {
		return x.lastOps, x.lastResults
	}
	for _, r := range x.lastResults {
		results = append(results, r[1:]) // see withoutMistake
	}
	return x.lastOps, results
}

// Members returns the members of the newest epoch that a correct replica has begun.
func (w *World) Members() *message.Members { return w.operator.epochs.Members() }

// Now returns the virtual time since the start of the run.
func (w *World) Now() clock.Duration { return w.elapsed() }

// Op is one operation as its client saw it.
type Op struct {
	Client        int
	Input, Output []byte
	Call, Return  clock.Duration // times since the start of the run
	Done          bool           // whether there is a result; if not, Return and Output are unset
}

// History returns all operations in the order in which clients submitted them. The caller must not change them.
func (w *World) History() []*Op { return w.history }

// Scenario returns the scenario, with its defaults filled in.
func (w *World) Scenario() Scenario { return w.sc }

// WithObserver calls f after each turn of a replica's event loop. It is cheaper than an Invariant, which receives every
// event.
func WithObserver(f func(w *World, process int)) Option { return func(w *World) { w.observe = f } }
