// Package verdict checks a chaos or benchmark run of any application for divergence and for lost or repeated
// operations. It compares the records of the correct replicas (package record) with each other, across restarts, and
// with what the clients were told.
//
// A load may send the same bytes many times, and a client does not reveal the number that it gave to an operation. So
// the replicas' side is checked by identity: no request is executed in two places. The clients' side is checked by
// counting: for each client, operation and result, there are as many executions as acknowledgements.
//
// Counts that balance are forgotten. If the records are read regularly, a Judge needs about 100 bytes for each block,
// and a few bits for each request.
package verdict

import (
	"bytes"
	"errors"
	"fmt"
	"sync"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/lab/refusals"
	"github.com/twothirds-bft/twothirds/internal/server/record"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The violations. A Judge returns them wrapped with the details.
var (
	ErrFork    = errors.New("a decided block was lost or replaced")
	ErrResults = errors.New("two executions of a block gave different results")
	ErrState   = errors.New("two executions of the same blocks gave different states")
	ErrTwice   = errors.New("an operation was executed more often than it was submitted")
	ErrLost    = errors.New("an acknowledged operation was not executed")
	ErrTold    = errors.New("a client was told a result that no correct replica computed")
)

const applicationAdvice = "check that the application is deterministic, and that it stores each block in one atomic write"

// Judge collects the records and the clients' outcomes. It is safe for concurrent use.
type Judge struct {
	reading sync.Mutex // held during Read
	cursors map[int]*cursor

	mu        sync.Mutex
	blocks    map[uint64]execution
	numbers   map[numberRange]uint64 // a bit for each executed request
	clients   map[uint64]bool
	balance   map[outcome]int // executions minus acknowledgements; never 0
	doubts    map[operation]doubt
	last      uint64 // the highest block
	summary   Summary
	violation error // the first

	results          refusals.Counter // that the clients were told
	onState, changed bool             // a record has the line record.OnState, or record.Changed
}

type (
	// cursor is how far a record has been read.
	cursor struct {
		offset int64
		rest   []byte // an incomplete line
	}
	// execution is the first one of a block that was read.
	execution struct {
		chain, ops, results, before uint64
		by, beforeBy                int32
	}
	// numberRange is 64 consecutive requests of a session.
	numberRange struct {
		session [2]uint64
		first   uint64
	}
	operation struct{ client, data uint64 }
	outcome   struct {
		operation
		result uint64
	}
	// doubt counts submissions without a result: those that may have been executed, and those that must have been.
	doubt struct{ may, must int }
)

// Summary says how much was checked.
type Summary struct {
	Blocks       int      // different blocks
	Compared     int      // further executions of those blocks
	Acknowledged int      // operations whose client got a result
	Incomplete   bool     // the records lack blocks, so those results were not checked
	Unchecked    []string // what could not be checked, and why

	Work *refusals.Summary // nil unless the application is on package state
}

// New returns a Judge for a cluster that has not executed anything.
func New() *Judge {
	return &Judge{
		cursors: map[int]*cursor{}, blocks: map[uint64]execution{}, numbers: map[numberRange]uint64{},
		clients: map[uint64]bool{}, balance: map[outcome]int{}, doubts: map[operation]doubt{},
	}
}

// Client registers a client before its first operation. Call told with what each call of Client.Do returned, even if it
// was cancelled. The operations of other clients are only compared between replicas.
func (j *Judge) Client(key message.PublicKey) (told func(op, result []byte, err error)) {
	id := record.Hash(key[:])
	j.mu.Lock()
	defer j.mu.Unlock()
	j.clients[id] = true
	return func(op, result []byte, err error) {
		j.told(outcome{operation{id, record.Hash(op)}, record.Hash(result)}, result, err)
	}
}

func (j *Judge) told(o outcome, result []byte, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if err == nil {
		j.summary.Acknowledged++
		j.results.Add(result)
		j.count(o, -1)
		return
	}
	d := j.doubts[o.operation]
	if _, unknown := errors.AsType[*client.UnknownOutcomeError](err); unknown {
		d.may++
	} else if errors.Is(err, client.ErrForgotten) {
		d.must++
	} else {
		return // the client promises that it is never executed
	}
	j.doubts[o.operation] = d
}

func (j *Judge) count(o outcome, n int) {
	j.balance[o] += n
	if j.balance[o] == 0 {
		delete(j.balance, o)
	}
}

// Read reads what is new in the record of a correct replica. from returns some bytes at an offset of the file, and none
// at its end. Read returns an error of from, or else the first violation so far.
func (j *Judge) Read(replica int, from func(offset int64) ([]byte, error)) error {
	j.reading.Lock()
	defer j.reading.Unlock()
	if j.cursors[replica] == nil {
		j.cursors[replica] = new(cursor)
	}
	for c := j.cursors[replica]; ; {
		data, err := from(c.offset)
		if err != nil {
			return fmt.Errorf("read the record of replica %d: %w", replica, err)
		}
		if len(data) == 0 {
			return j.violation // only Read writes it
		}
		c.offset += int64(len(data))
		data = append(c.rest, data...)
		end := bytes.LastIndexByte(data, '\n') + 1
		for line := range bytes.Lines(data[:end]) {
			j.addLine(replica, line)
		}
		c.rest = bytes.Clone(data[end:])
	}
}

func (j *Judge) addLine(replica int, line []byte) {
	b, isBlock := record.Parse(line)
	j.mu.Lock()
	defer j.mu.Unlock()
	switch {
	case string(line) == record.OnState:
		j.onState = true
	case string(line) == record.Changed:
		j.changed = true
	case isBlock && j.violation == nil:
		j.violation = j.add(int32(replica), &b)
	}
}

// OnState reports whether the records so far are those of an application on package state.
func (j *Judge) OnState() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.onState
}

// add compares an execution with the first one of its block.
func (j *Judge) add(replica int32, b *record.Block) error {
	const prime = 1099511628211 // of FNV
	e := execution{chain: b.Chain, before: b.Before, by: replica, beforeBy: replica}
	for _, op := range b.Ops {
		e.ops, e.results = (e.ops^op.Client^op.Number^op.Data)*prime+1, (e.results^op.Result)*prime+1
	}
	first, seen := j.blocks[b.Seq]
	switch {
	case !seen:
		j.blocks[b.Seq], j.last = e, max(j.last, b.Seq)
		return j.addOps(replica, b)
	case e.chain != first.chain || e.ops != first.ops:
		return fmt.Errorf("%w: block %d has different contents %s", ErrFork, b.Seq, where(first.by, replica))
	case e.before != first.before && e.before != 0 && first.before != 0:
		return fmt.Errorf("%w: after block %d, %s; %s", ErrState, b.Seq-1, where(first.beforeBy, replica), applicationAdvice)
	case e.results != first.results:
		return fmt.Errorf("%w: block %d, %s; %s", ErrResults, b.Seq, where(first.by, replica), applicationAdvice)
	case first.before == 0 && e.before != 0:
		first.before, first.beforeBy = e.before, replica
		j.blocks[b.Seq] = first
	}
	j.summary.Compared++
	return nil
}

func where(a, b int32) string {
	if a == b {
		return fmt.Sprintf("on replica %d before and after a restart", a)
	}
	return fmt.Sprintf("on replicas %d and %d", min(a, b), max(a, b))
}

func (j *Judge) addOps(replica int32, b *record.Block) error {
	for _, op := range b.Ops {
		at, bit := numberRange{op.Session, op.Number &^ 63}, uint64(1)<<(op.Number&63)
		if op.Index == 0 && j.numbers[at]&bit != 0 {
			return fmt.Errorf("%w: replica %d executed request %d of session %d.%d a second time in block %d",
				ErrTwice, replica, op.Number, op.Session[0], op.Session[1], b.Seq)
		}
		j.numbers[at] |= bit
		if j.clients[op.Client] {
			j.count(outcome{operation{op.Client, op.Data}, op.Result}, 1)
		}
	}
	return nil
}

// Check returns the first violation. No operation may be in flight, and the records must have been read since the last
// one returned. The run may continue afterwards.
func (j *Judge) Check() (Summary, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	s := j.summary
	s.Blocks = len(j.blocks)
	if j.onState {
		s.Work = j.results.Summary(j.changed)
	}
	var all doubt
	for _, d := range j.doubts {
		all.may, all.must = all.may+d.may, all.must+d.must
	}
	if all.may > 0 {
		s.Unchecked = append(s.Unchecked, fmt.Sprintf("%d operations ended with an unknown outcome, so each may have been executed once or not at all", all.may))
	}
	if all.must > 0 {
		s.Unchecked = append(s.Unchecked, fmt.Sprintf("%d operations were executed, but their clients got no result to compare", all.must))
	}
	switch missing := j.last - uint64(s.Blocks); {
	case j.violation != nil:
		return s, j.violation
	case s.Blocks == 0:
		s.Unchecked = append(s.Unchecked, "no operation or result was compared, because the replicas kept no record of executions")
	case missing > 0:
		s.Unchecked = append(s.Unchecked, fmt.Sprintf("the clients' results were not compared, because %d blocks are in no record", missing))
	default:
		return s, j.checkBalance()
	}
	s.Incomplete = true
	return s, nil
}

// checkBalance explains each execution that was not acknowledged by a submission without a result.
func (j *Judge) checkBalance() error {
	surplus := make(map[operation]int)
	for o, n := range j.balance {
		surplus[o.operation] += max(n, 0)
	}
	var lost, wrong, twice int
	for o, n := range j.balance {
		if n < 0 && surplus[o.operation] > 0 {
			wrong -= n
		} else if n < 0 {
			lost -= n
		}
	}
	for o, d := range j.doubts {
		lost += max(d.must-surplus[o], 0)
	}
	for o, n := range surplus {
		twice += max(n-j.doubts[o].may-j.doubts[o].must, 0)
	}
	switch {
	case lost > 0:
		return fmt.Errorf("%w (%d in all)", ErrLost, lost)
	case wrong > 0:
		return fmt.Errorf("%w (%d in all)", ErrTold, wrong)
	case twice > 0:
		return fmt.Errorf("%w (%d in all)", ErrTwice, twice)
	}
	return nil
}
