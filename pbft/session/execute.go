package session

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// ErrResults reports an application that did not return one result for each operation.
var ErrResults = errors.New("session: Execute must return exactly one result for each operation")

// Execute applies the requests of a block to the table and executes them, as every replica must (spec X1).
//
// It calls run once with the outcome of each request. run must execute the operations of the requests with the verdict
// Execute, in order, by the version of the application that [Table.Version] names, and return one result for each
// operation that it has executed. It may set Reply.Request of these outcomes, and from message.BudgetLevel on also
// Postponed and Executed. It must not use the slice after it returns. Then Execute calls tell with the final outcome of
// each request, including its reply if that is known; Outcome.Conclude makes the client's reply from it.
//
// After an error the table must not be used any more: the block was applied, but its replies are missing.
func (t *Table) Execute(seq message.Seq, reqs []message.Request, run func([]Outcome) ([][]byte, error), tell func(i int, o Outcome)) error {
	t.nextBlock()
	t.outcomes = slices.Grow(t.outcomes[:0], len(reqs))[:len(reqs)]
	defer clear(t.outcomes) // keeps the slice for the next block, but not the replies
	for i := range reqs {
		t.outcomes[i] = t.Apply(seq, uint32(i), &reqs[i])
	}
	results, err := run(t.outcomes)
	if err != nil {
		return err
	}
	operations := 0
	for i := range reqs {
		operations += t.outcomes[i].operations(&reqs[i])
	}
	if len(results) != operations {
		return fmt.Errorf("%w: block %d has %d operations and %d results", ErrResults, seq, operations, len(results))
	}
	for i := range reqs {
		r, o := &reqs[i], t.outcomes[i] // a copy, so that t.outcomes does not keep all results of a block in memory
		switch {
		case o.Verdict == Execute:
			n := o.operations(r)
			t.complete(seq, r, &o, results[:n])
			results = results[n:]
		case o.Verdict == Duplicate && !o.Cached:
			o = t.Judge(r) // a repeated request of this block, whose reply is stored by now
		}
		tell(i, o)
	}
	t.EndBlock(seq)
	return nil
}

// complete adds the reply to the outcome of a request that the application has been given, and stores it.
func (t *Table) complete(seq message.Seq, r *message.Request, o *Outcome, results [][]byte) {
	if o.Postponed {
		t.postpone(o.Session, r.Number, o.Executed)
	}
	if len(results) == 0 {
		return
	}
	o.Cached = true
	o.Reply = Reply{Seq: seq, Type: r.Type, Request: o.Reply.Request, Result: results[0]}
	if r.Type.Bundled() {
		o.Reply.Result = message.AppendParts(nil, results)
	}
	t.Store(o.Session, r.Number, o.Reply)
}
