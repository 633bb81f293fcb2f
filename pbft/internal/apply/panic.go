package apply

import (
	"fmt"
	"runtime/debug"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/base/panics"
	"github.com/twothirds-bft/twothirds/internal/store/remedy"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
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
	if x.App.Store() != nil {
		if name := x.App.Store().Expiring(); name != nil {
			return ", deadline " + quote([]byte(*name))
		}
	}
	if x.App.Unfinished != nil {
		if op := x.App.Unfinished(); op != nil {
			return fmt.Sprintf(", operation %d (%s) of client %x", op.Position, quote(op.Data), op.Client[:])
		}
	}
	return ""
}

// panicLoggedEvery limits the cost of panics, because any client may be able to cause one with each operation.
const panicLoggedEvery = 60 * clock.Second

// notePanic is called on the stack of a panic that fails only its operation.
func (x *Executor) notePanic(p extension.Panic) {
	count := x.panicCount.Add(1)
	now := x.Clock.Now()
	if last := x.loggedPanic.Load(); last != nil && now.Sub(last.at) < panicLoggedEvery {
		return
	}
	value := panics.Text(p.Value)
	x.loggedPanic.Store(&incident{now, fmt.Sprintf("an operation of block %d has failed, because Apply panicked: %q. %s", p.Block, value, remedy.SurvivedPanic)})
	x.Log.Error("an operation has failed, because the application panicked", "panic", value, "block", p.Block, "version", p.Version,
		"operation", quote(p.Data), "client", fmt.Sprintf("%x", p.Client[:]), "user", p.User, "panics", count,
		"remedy", remedy.SurvivedPanic, "stack", string(debug.Stack()))
}

// RecentPanic describes an operation that has panicked recently, or returns "".
func (x *Executor) RecentPanic() string { return x.listed(x.loggedPanic.Load()) }

// quotedMax is how many bytes of an operation are shown. It leaves room for text after a key and a signature in
// hexadecimal.
const quotedMax = 400

func quote(data []byte) string {
	if len(data) > quotedMax {
		return fmt.Sprintf("%q... of %d bytes", data[:quotedMax], len(data))
	}
	return fmt.Sprintf("%q", data)
}
