package solo

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
	"unsafe"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// actor is a replica that consists only of the application.
type actor struct {
	*instance
	storage
	tester  *Tester
	metas   map[message.Seq][]byte       // what a Durable application must store with each block
	numbers map[message.SessionID]uint64 // of the last request in each session
	given   []given
	lent    [][]byte    // the operations that Execute has received, and the buffers of queries
	buffer  []byte      // in which queries are lent
	doing   string      // the method that was called last
	seq     message.Seq // of the last block
	budget  *budget     // refuses a charge in the current block; nil outside that trial

	postponed  []int // the positions of those operations in the last block
	awaitsTime bool  // a block has postponed an operation until the members have read their clocks
	restarted  bool
}

// Functions that a report names like methods.
const (
	constructor  = "the constructor"
	reopening    = "the constructor, in a directory that has a state,"
	freezeWriter = "Freeze's writer"
	viewQuery    = "a view's Query"
	viewClose    = "a view's Close"
)

// given is a result that Execute has returned, with a copy to detect later changes.
type given struct {
	op          []byte
	result, was []byte
}

func (x *Tester) newActor(in *instance) *actor {
	return &actor{instance: in, tester: x, numbers: map[message.SessionID]uint64{}, metas: map[message.Seq][]byte{}}
}

// call records that a method is about to be called.
func (a *actor) call(method string) {
	a.doing = method
	a.tester.called(method)
}

// skipTo prepares the actor for the block after the given ones, which its application has got in some other way.
func (a *actor) skipTo(blocks [][]step) {
	clear(a.numbers)
	a.seq = message.Seq(len(blocks))
	for _, s := range slices.Concat(blocks...) {
		_, id := s.op.sender()
		if !s.op.empty {
			a.numbers[id]++
		}
	}
}

// misuse is a violation of the contract of pbft.Application that shows on one replica alone. It is thrown as a panic,
// which ends the run.
type misuse struct {
	what, rule string
	suspect    string    // the likely cause, if what only says how two instances differ
	values     []value   // that have changed
	sides      [2]string // their labels, unless they are results
	methods    []string  // that are implicated; nil means the one that was called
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
	results := make([][]byte, len(ops))
	if len(ops) == 1 && ops[0].op.empty {
		ops = nil
	}
	a.call("Execute")
	a.seq = seq
	before := len(a.lent)
	batch := a.batch(ops)
	out := exec.Bind(lender{a.app, a}).Execute(batch)
	data := a.lent[before:]
	a.postponed = batch.Postponed()
	for _, i := range a.postponed {
		out = slices.Insert(out, min(i, len(out)), nil)
	}
	if len(out) != len(ops) {
		panic(misuse{what: fmt.Sprintf("Execute returns %s for %s", count(len(out), "result"), count(len(ops), "operation")), rule: resultForEach})
	}
	if !lends { // otherwise a result may be part of an operation that the test has overwritten
		a.checkGiven()
	}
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

// batch returns the current block as a replica's session table passes it on. The chain digest is made up. It depends
// only on the number of the block, so that an instance which has restored a snapshot stores the same Block.Meta.
func (a *actor) batch(ops []step) exec.Batch {
	b := exec.Batch{Point: message.Point{Seq: a.seq, Chain: sha256.Sum256(fmt.Append(nil, a.seq))}}
	b.InitialData = a.tester.InitialData
	b.Level = storeprobe.Level(a.tester.Level3)
	if a.budget != nil {
		b.Cache = a.budget
	}
	b.OnAwaitTime = func(message.PublicKey) { a.awaitsTime = true }
	b.OnStore = func(store any, budgeted bool) {
		storeprobe.FailOnPanic(store)
		if budgeted && a.budget != nil {
			a.tester.tally.add(storeBudgets)
		}
	}
	for i := range ops {
		op := &ops[i].op
		key, id := op.sender()
		a.numbers[id]++
		b.Members = op.Members
		b.Requests = append(b.Requests, message.Request{Type: message.RequestOperation, Client: key, Session: id, Number: a.numbers[id], Op: op.Data})
		b.Outcomes = append(b.Outcomes, session.Outcome{Verdict: session.Execute})
	}
	return b
}

// lender records the bytes that an application is lent, and those that a Durable one must store.
type lender struct {
	pbft.Application
	actor *actor
}

// Execute implements pbft.Application.
func (l lender) Execute(b *pbft.Block) [][]byte {
	for i := range b.Ops {
		l.actor.lent = append(l.actor.lent, b.Ops[i].Data)
	}
	if l.actor.budget != nil {
		exec.FilterCharges(b, l.actor.budget.filter(b.Ops))
	}
	results := l.Application.Execute(b)
	if is[pbft.Durable](l.Application) {
		l.actor.metas[b.Seq] = b.Meta(results)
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

// performAll executes a script.
func (a *actor) performAll(script []step) {
	for _, ops := range split(script) {
		a.perform(ops)
	}
}

// checkGiven panics if a result has changed.
func (a *actor) checkGiven() {
	for _, g := range a.given {
		if !bytes.Equal(g.result, g.was) {
			op := named(a.app, g.op)
			panic(misuse{what: "Execute overwrites a result that it has returned: the result of " + op, rule: resultIsGiven, values: []value{{
				path:  "the result of " + op,
				sides: [2]string{pbft.DescribeResult(a.app, g.op, g.was), pbft.DescribeResult(a.app, g.op, g.result)},
			}}})
		}
	}
}

func (a *actor) digest() pbft.Digest {
	a.call("Digest")
	return a.app.Digest()
}

// snapshot returns the application's snapshot, or nil if it is not a Snapshotter.
func (a *actor) snapshot() []byte {
	s, ok := a.app.(pbft.Snapshotter)
	if !ok {
		return nil
	}
	a.call("Snapshot")
	var b bytes.Buffer
	if err := s.Snapshot(&b); err != nil {
		panic(misuse{what: fmt.Sprintf("Snapshot fails after %s: %v", thisOp, err)})
	}
	return append([]byte{}, b.Bytes()...) // not nil, even if it is empty
}

// restore restores the snapshot of a block, and checks that a Durable application then reports that block.
func (a *actor) restore(r io.Reader, seq message.Seq) error {
	a.call("Restore")
	if err := a.app.(pbft.Snapshotter).Restore(r); err != nil || !is[pbft.Durable](a.app) {
		return err
	}
	applied := a.askApplied()
	a.doing, a.storage = "Restore", (storage{seq, seq})
	if applied != seq {
		panic(misuse{
			what: fmt.Sprintf("Restore does not set the position: Applied returns %d after the snapshot of block %d was restored", applied, seq),
			rule: "Write the number of the last block into the snapshot. Restore must store it with the state, and make both durable.",
		})
	}
	return nil
}

// admit calls Admit and AdmitClient, if the application has them.
func (a *actor) admit(op *Op) {
	ask := func(method string, admit func([]byte) error) {
		a.call(method)
		data := bytes.Clone(op.Data)
		_ = admit(data)
		if !bytes.Equal(data, op.Data) {
			panic(misuse{
				what: method + " changes the operation " + named(a.app, op.Data), sides: [2]string{"before", "after"},
				rule:   "The replica goes on to order the same bytes, and a signature covers them. Decode a copy.",
				values: []value{{"operation", [2]string{pbft.DescribeOp(nil, op.Data), pbft.DescribeOp(nil, data)}}},
			})
		}
	}
	if x, ok := a.app.(pbft.Admitter); ok {
		ask("Admit", x.Admit)
	}
	if x := exec.Bind(a.app); x.AdmitsClients() {
		key, _ := op.sender()
		ask("AdmitClient", func(data []byte) error { return x.AdmitClient(key, data) })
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
