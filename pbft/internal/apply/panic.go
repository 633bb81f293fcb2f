package apply

import (
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"strings"
	"sync"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/base/panics"
	"github.com/twothirds-bft/twothirds/internal/store/remedy"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// panicError says what the application was doing when it panicked at a line of its source.
func (x *Executor) panicError(value any, line string) error {
	when := fmt.Sprintf("after block %d", x.callAfter.Load())
	if x.executing != 0 {
		when = fmt.Sprintf("in block %d%s", x.executing, x.unfinished())
	}
	err := fmt.Errorf("%w: panic %s: %v (%s)", life.ErrApplication, when, value, line)
	return remedy.Mark(err, remedy.Symptom{Kind: remedy.BrokenContract})
}

// unfinished names the deadline or the operation that has panicked, if that is known. It does not call DescribeOp,
// because the application may still hold its locks.
func (x *Executor) unfinished() string {
	if c := x.running(); c.Function == "Expire" {
		return ", deadline " + c.Quote()
	}
	if x.App.Unfinished != nil {
		if op := x.App.Unfinished(); op != nil {
			return fmt.Sprintf(", operation %d (%s) of client %x", op.Position, extension.Call{Data: op.Data}.Quote(), op.Client[:])
		}
	}
	return ""
}

// panicLoggedEvery limits the cost of panics, because any client may be able to cause one with each operation.
const panicLoggedEvery = 60 * clock.Second

// survivedPanics has the panics that have failed only their calls. Each function has its own record, so that a stranger's
// panics in one cannot hide those in another.
type survivedPanics struct {
	mu         sync.Mutex
	byFunction map[string]panicRecord
}

type panicRecord struct {
	count  uint64   // since the start
	logged incident // the last one
}

// notePanic is called on the stack of a panic that fails only its call. It is safe for concurrent use.
func (x *Executor) notePanic(p extension.Panic) {
	count, due := x.countPanic(p)
	if !due {
		return
	}
	c := p.Call
	attributes := []any{"panic", panics.Text(p.Value)}
	if p.Block != 0 {
		attributes = append(attributes, "block", p.Block, "version", p.Version)
	}
	if c.Data != nil {
		attributes = append(attributes, c.Subject(), c.Quote())
	}
	if c.Client != (message.PublicKey{}) {
		attributes = append(attributes, "client", fmt.Sprintf("%x", c.Client[:]), "user", c.User)
	}
	subject, effect, advice := describePanic(c.Function)
	attributes = append(attributes, "function", c.Function, "panics", count, "remedy", advice, "stack", string(debug.Stack()))
	x.Log.Error(subject+" "+effect+", because the application panicked", attributes...)
}

// countPanic returns how often a function has panicked, and whether this panic is to be logged.
func (x *Executor) countPanic(p extension.Panic) (count uint64, due bool) {
	x.survived.mu.Lock()
	defer x.survived.mu.Unlock()
	function, now := p.Call.Function, x.Clock.Now()
	r := x.survived.byFunction[function]
	r.count++
	due = r.count == 1 || now.Sub(r.logged.at) >= panicLoggedEvery
	if due {
		subject, effect, advice := describePanic(function)
		if p.Block != 0 {
			subject += fmt.Sprint(" of block ", p.Block)
		}
		r.logged = incident{now, fmt.Sprintf("%s %s, because %s panicked: %q. %s", subject, effect, function, panics.Text(p.Value), advice)}
	}
	x.survived.byFunction[function] = r
	return r.count, due
}

// describePanic says what has become of the call of a function that has panicked, and what to do.
func describePanic(function string) (subject, effect, advice string) {
	switch function {
	case "Apply":
		return "an operation", "has failed", remedy.SurvivedPanic
	case "Expire":
		return "a deadline", "was set aside", remedy.DeadlinePanic
	case "Metrics":
		return "a scrape", "lacks metrics", remedy.HookPanic
	}
	return "a request", "was refused", remedy.HookPanic
}

// callHook is measure.Replica.CallHook.
func (x *Executor) callHook(function string, hook func()) {
	_ = x.App.CallHook(extension.Call{Function: function}, func() error {
		hook()
		return nil
	})
}

// RecentPanics describes the functions that have panicked recently, or returns "".
func (x *Executor) RecentPanics() string {
	x.survived.mu.Lock()
	defer x.survived.mu.Unlock()
	var texts []string
	for _, function := range slices.Sorted(maps.Keys(x.survived.byFunction)) {
		texts = append(texts, x.listed(new(x.survived.byFunction[function].logged)))
	}
	return joinProblems(texts...)
}

// joinProblems joins the texts that are not empty.
func joinProblems(texts ...string) string {
	return strings.Join(slices.DeleteFunc(texts, func(text string) bool { return text == "" }), "; ")
}
