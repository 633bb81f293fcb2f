package solo

import (
	"context"
	"io"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/twothirds-bft/twothirds/pbft"
)

// Tester tests one application, and keeps count of what it has tested. Its methods must not be called concurrently.
type Tester struct {
	// Test may be nil. If it is a *testing.T, the application runs on a simulated clock. Otherwise, or if the
	// application has background goroutines, a dependence on time is reported as [Chance].
	Test testing.TB
	// Open returns an instance of the application. Instances that implement io.Closer are closed.
	Open func(dir string) (pbft.Application, error)
	// InDir says that Open keeps the state in dir, which is empty unless an earlier instance has used it. Otherwise dir
	// is "", and instances are never reopened.
	InDir bool
	// ShrinkFor limits the time for reducing the steps of a fault.
	ShrinkFor time.Duration
	// OnCall is called before each call of the application, possibly from several goroutines. It may be nil.
	OnCall func()
	// Context has the profiler labels that the application's goroutines keep. It may be nil.
	Context context.Context
	// InitialData is passed to the application as pbft.Block.InitialData.
	InitialData string
	// Level3 gives the blocks feature level 3, at which package state begins in edition 0. By default they have
	// message.FoundingLevel.
	Level3 bool

	dirs      []string  // that have not been removed yet
	forWriter patience  // of blocks that may wait for the writer of a snapshot
	forView   patience  // of steps that may wait until a view is closed
	searches  int       // calls of Find, each of which takes another zone
	realTime  time.Time // read once in each call of Find, so that its replays see the same time
	tally     tally
}

// tally counts the calls of each method, the trials of each cause, and the events below.
type tally struct {
	mu sync.Mutex
	of map[string]int
}

// The events that are counted.
const (
	postponements = "postponements"
	storeBudgets  = "store budgets" // blocks whose budget package state has spent
	lowerLevel    = "lower level"   // effects of the operations that package state has postponed
	shortClock    = "short clock"   // runs in which the clock could not advance by years
	reopenings    = "reopenings"
	replacements  = "replacements" // calls of Restore that have replaced a state
	refusals      = "refusals"     // calls of Restore that have returned ErrDiscardState
	lateWriters   = "late writers" // writers of Freeze that began after a further block
	lateViews     = "late views"   // views that were asked after a further block
	killsIn       = "kills in "    // followed by the method
)

func (t *tally) add(what string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.of == nil {
		t.of = map[string]int{}
	}
	t.of[what]++
}

func (t *tally) get(what string) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.of[what]
}

// called records that a method is about to be called.
func (x *Tester) called(method string) {
	x.tally.add(method)
	if x.OnCall != nil {
		x.OnCall()
	}
}

// dirPrefix begins the names of the instances' directories.
const dirPrefix = "twothirds-instance-"

// newDir returns the directory for a new instance.
func (x *Tester) newDir() string {
	if !x.InDir {
		return ""
	}
	dir, err := os.MkdirTemp("", dirPrefix)
	if err != nil {
		panic(err)
	}
	x.dirs = append(x.dirs, dir)
	return dir
}

// removeDirs removes the directories of all instances, which must have been closed. Databases preallocate files, so the
// directories of a whole test could fill the disk.
func (x *Tester) removeDirs() {
	for _, dir := range x.dirs {
		_ = os.RemoveAll(dir) // it is temporary
	}
	x.dirs = nil
}

// instance is an open application.
type instance struct {
	app    pbft.Application
	dir    string
	closed bool
}

// openError is the value of the panic that ends a run if Open fails.
type openError struct{ error }

func (x *Tester) open(dir string) *instance {
	x.called(constructor)
	app, err := x.Open(dir)
	if err != nil {
		panic(openError{err})
	}
	return &instance{app: app, dir: dir}
}

// close closes the application once. The error is ignored, because a replica never closes its application.
func (in *instance) close() {
	if c, ok := in.app.(io.Closer); ok && !in.closed {
		in.closed = true
		_ = c.Close()
	}
}

// probe calls f with a new instance that is not under test, and closes it. It reports whether f has returned. Panics
// are ignored, because the trials report them.
func (x *Tester) probe(f func(*actor)) (returned bool) { return x.probeWith(x.open, f) }

// probeWith is probe for an instance that open returns.
func (x *Tester) probeWith(open func(dir string) *instance, f func(*actor)) (returned bool) {
	var a *actor
	guard(func() {
		a = x.newActor(open(x.newDir()))
		f(a)
		returned = true
	}, func(any) {})
	if a != nil {
		guard(a.close, func(any) {})
	}
	x.removeDirs()
	return returned
}

// is reports whether an application implements an interface.
func is[I any](app pbft.Application) bool {
	_, ok := app.(I)
	return ok
}
