package solo

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/pbft"
)

// A replica runs the writer that Freeze returns in another goroutine, at any later time. The test runs it as late as it
// can, which does not depend on the scheduler. However, Execute may wait for the writer, for example because it needs a
// lock that Freeze has taken. The writer is therefore also started when a block takes too long.
const (
	writerPatience = 200 * time.Millisecond
	overdueMax     = 3 // after so many such blocks in a row, Execute is taken to wait always
)

const frozenRule = "Execute goes on while the writer runs. Take the view in Freeze itself and not in the writer: copy the state, or begin a read transaction or a snapshot of the database. Write the same bytes as Snapshot."

// frozen is a snapshot that Freeze has begun.
type frozen struct {
	write func(io.Writer) error
	want  []byte // the other replica's snapshot of the same state
	after int    // blocks that were executed before the writer began

	once     sync.Once
	out      limitedWriter
	err      error
	panicked any // in another goroutine
}

// limitedWriter fails once it has taken limit bytes, unless that is negative.
type limitedWriter struct {
	limit int
	taken []byte
}

var errNotNeeded = errors.New("the snapshot is not needed any more")

func (w *limitedWriter) Write(b []byte) (int, error) {
	if w.limit >= 0 && len(w.taken)+len(b) > w.limit {
		return 0, errNotNeeded
	}
	w.taken = append(w.taken, b...)
	return len(b), nil
}

// run runs the writer, or waits for it if it has begun.
func (f *frozen) run() { f.once.Do(func() { f.err = f.write(&f.out) }) }

// freeze ends the previous snapshot of the second replica, and begins the next one.
func (p *play) freeze([]step) {
	p.pending = true // a failure of the previous snapshot does not need this call
	p.thaw()
	p.pending, p.at = false, p.one
	f := &frozen{want: p.one.snapshot(), out: limitedWriter{limit: -1}}
	if p.cause == Abandoned {
		f.out.limit = len(f.want) * int(p.seq%2) / 2
	}
	p.at = p.two
	p.two.call("Freeze")
	write, err := p.two.app.(pbft.Freezer).Freeze()
	if err != nil || write == nil {
		panic(misuse{what: fmt.Sprintf("Freeze returns no writer after %s: %v", thisOp, err), rule: "An error from Freeze stops the replica."})
	}
	f.write, p.frozen = write, f
}

// thaw runs the writer of the pending snapshot, if there is one, and checks what it has written.
func (p *play) thaw() {
	f := p.frozen
	if f == nil {
		return
	}
	p.at, p.frozen = p.two, nil
	p.two.call(freezeWriter)
	f.run()
	if f.panicked != nil {
		panic(f.panicked)
	}
	if f.after > 0 {
		p.tally.add(lateWriters)
	}
	switch {
	case p.cause == Abandoned:
		p.compareStates()
		p.compareSnapshots()
	case f.err != nil:
		panic(misuse{what: fmt.Sprintf("%s fails: %v", freezeWriter, f.err), rule: frozenRule})
	case !bytes.Equal(f.want, f.out.taken):
		a, b := excerpts(f.want, f.out.taken)
		panic(misuse{
			suspect: "Freeze does not capture the state at the time of the call",
			what:    "the writer of Freeze writes another snapshot than Snapshot did at that call",
			rule:    frozenRule, values: []value{{"snapshot", [2]string{a, b}}}, sides: [2]string{"Snapshot", "Freeze"},
		})
	}
}

// whileFrozen calls execute, and starts the pending writer if that seems to wait for it.
func (p *play) whileFrozen(execute func()) {
	f := p.frozen
	if f == nil {
		execute()
		return
	}
	overdue := p.forWriter.run(execute, func() {
		f.once.Do(func() {
			guard(func() { f.err = f.write(&f.out) }, func(why any) { f.panicked = misuse{what: fmt.Sprintf("%s panics: %v", freezeWriter, why)} })
		})
	})
	if overdue {
		p.thaw()
		return
	}
	f.after++
}

// patience counts the consecutive calls that have been overdue.
type patience int

// run calls f. If that takes too long, it calls unblock in another goroutine, and returns true.
func (n *patience) run(f, unblock func()) (overdue bool) {
	limit := writerPatience
	if *n >= overdueMax {
		limit = time.Millisecond
	}
	timer := time.AfterFunc(limit, unblock)
	defer timer.Stop()
	f()
	if timer.Stop() {
		*n = 0
		return false
	}
	*n++
	return true
}
