package solo

import (
	"bytes"
	"fmt"
	"unsafe"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// actor is a replica that consists only of the application.
type actor struct {
	app     pbft.Application
	numbers map[message.SessionID]uint64 // of the last request in each session
	given   []given
	lent    [][]byte    // the operations that Execute has received, and the buffers of queries
	buffer  []byte      // in which queries are lent
	doing   string      // the method that was called last
	seq     message.Seq // of the last block

	restarted bool
}

// constructor stands for the function that creates the application, where a report names a method.
const constructor = "the constructor"

// given is a result that Execute has returned, with a copy to detect later changes.
type given struct {
	op          []byte
	result, was []byte
}

func newActor(app pbft.Application) *actor {
	return &actor{app: app, numbers: map[message.SessionID]uint64{}}
}

// misuse is a violation of the contract of pbft.Application that shows on one replica alone. It is thrown as a panic,
// which ends the run.
type misuse struct {
	what, rule string
	values     []value // that have changed
}

// The rules that a report quotes.
const (
	resultForEach = "Return exactly one result for each operation, in the order of the block. Rejected operations need a result too."
	abortIsLocal  = "Abort is for a failure of one replica, such as that of its disk. If an operation causes it, every replica stops, and clients can send any bytes. Return a result that rejects the operation."
	resultIsGiven = "A result must not change after Execute returns it, because the replica sends it later and caches it for retries. Allocate each result, or return a copy made with bytes.Clone."
)

// thisOp is a placeholder in misuse.what for the operation at which the violation occurred.
const thisOp = "\x00"

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprint(n, " ", what, "s")
}

// execute executes a block and returns copies of its results. If lends is set, it overwrites the operations afterwards,
// as a replica may when it reuses their memory.
func (a *actor) execute(seq message.Seq, ops []step, lends bool) [][]byte {
	b, data := pbft.Block{Seq: seq}, make([][]byte, len(ops))
	for i := range ops {
		op := &ops[i].op
		key, session := op.sender()
		a.numbers[session]++
		data[i] = bytes.Clone(op.Data)
		b.Ops = append(b.Ops, pbft.Op{Client: key, Session: session, Number: a.numbers[session], Data: data[i], Members: op.Members})
	}
	a.doing, a.seq = "Execute", seq
	a.lent = append(a.lent, data...)
	out := a.app.Execute(&b)
	if len(out) != len(ops) {
		panic(misuse{what: fmt.Sprintf("Execute returns %s for %s", count(len(out), "result"), count(len(ops), "operation")), rule: resultForEach})
	}
	if !lends { // otherwise a result may be part of an operation that the test has overwritten
		a.checkGiven()
	}
	results := make([][]byte, len(out))
	for i := range out {
		results[i] = bytes.Clone(out[i])
		a.given = append(a.given, given{ops[i].op.Data, out[i], results[i]})
	}
	for i := range data {
		if lends && ops[i].treated {
			overwrite(data[i])
		}
	}
	return results
}

func overwrite(b []byte) {
	for i := range b {
		b[i] = '#'
	}
}

// perform executes the next block or answers a query, and returns the results or the answer.
func (a *actor) perform(ops []step) [][]byte {
	if ops[0].op.Query {
		return [][]byte{a.query(&ops[0].op, false)}
	}
	return a.execute(a.seq+1, ops, false)
}

// checkGiven panics if a result has changed.
func (a *actor) checkGiven() {
	for _, g := range a.given {
		if !bytes.Equal(g.result, g.was) {
			op := named(a.app, g.op)
			panic(misuse{"Execute overwrites a result that it has returned: the result of " + op, resultIsGiven, []value{{
				path:  "the result of " + op,
				sides: [2]string{pbft.DescribeResult(a.app, g.op, g.was), pbft.DescribeResult(a.app, g.op, g.result)},
			}}})
		}
	}
}

func (a *actor) digest() pbft.Digest {
	a.doing = "Digest"
	return a.app.Digest()
}

// snapshot returns the application's snapshot, or nil if it is not a Snapshotter.
func (a *actor) snapshot() []byte {
	s, ok := a.app.(pbft.Snapshotter)
	if !ok {
		return nil
	}
	a.doing = "Snapshot"
	var b bytes.Buffer
	if err := s.Snapshot(&b); err != nil {
		panic(misuse{what: fmt.Sprintf("Snapshot fails after %s: %v", thisOp, err)})
	}
	return append([]byte{}, b.Bytes()...) // not nil, even if it is empty
}

// restart replaces the application by a new instance that restores its snapshot. It returns false if the application is
// not a Snapshotter.
func (a *actor) restart(begin func() pbft.Application) bool {
	b := a.snapshot()
	if b == nil {
		return false
	}
	a.doing = constructor
	a.app, a.given = begin(), nil
	a.doing, a.restarted = "Restore", true
	if err := a.app.(pbft.Snapshotter).Restore(bytes.NewReader(b)); err != nil {
		panic(misuse{what: fmt.Sprintf("Restore rejects the snapshot taken after %s: %v", thisOp, err), rule: "Restore must accept everything that Snapshot writes."})
	}
	return true
}

// admit calls Admit if the application is an Admitter.
func (a *actor) admit(op []byte) {
	if x, ok := a.app.(pbft.Admitter); ok {
		a.doing = "Admit"
		_ = x.Admit(bytes.Clone(op))
	}
}

// shares reports whether result i of the last n results overlaps another of them in memory.
func (a *actor) shares(i, n int) bool {
	last := a.given[len(a.given)-n:]
	for k := range last {
		if k != i && overlap(last[i].result, last[k].result) {
			return true
		}
	}
	return false
}

func overlap(a, b []byte) bool {
	if len(a) == 0 || len(b) == 0 {
		return false
	}
	x, y := uintptr(unsafe.Pointer(&a[0])), uintptr(unsafe.Pointer(&b[0]))
	return x < y+uintptr(len(b)) && y < x+uintptr(len(a))
}
