package sim

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file checks that the operations in requests are executed correctly (spec X1, X2).

// parseOperations returns the operations of a request, or false if correct replicas must not execute it. It implements
// rule X1 independently of the engine's code.
func parseOperations(r *message.Request, most int) (list [][]byte, ok bool) {
	switch {
	case len(r.Op) > most:
		return nil, false
	case r.Type == message.RequestOperation:
		return [][]byte{r.Op}, true
	case r.Type != message.RequestBundle || len(r.Op) < 4:
		return nil, false
	}
	for at := 4; at < len(r.Op); {
		at += 4
		if at > len(r.Op) {
			return nil, false
		}
		end := at + int(binary.BigEndian.Uint32(r.Op[at-4:]))
		if end > len(r.Op) {
			return nil, false
		}
		list, at = append(list, r.Op[at:end]), end
	}
	n := int(binary.BigEndian.Uint32(r.Op))
	return list, n == len(list) && n > 0 && n <= 256
}

// checkOperations checks the first execution of a block. The application must receive each operation once, in order,
// with the right session and request number, and no request number may have been executed before (I3). It records where
// the results are, for resultsOf.
func (o *oracle) checkOperations(h *host, d *core.Decided, replies []message.Reply) {
	if d.Point.Seq <= o.operationsSeen {
		return
	}
	o.operationsSeen = d.Point.Seq
	x, given, executed := h.app, 0, 0
	for i := range d.Block.Payload.Requests {
		if !x.executes(i) {
			continue
		}
		n := o.checkOperation(h, d, &d.Block.Payload.Requests[i], given)
		if o.w.failure != nil || o.w.broken != nil {
			return
		}
		for _, op := range x.given[given : given+n] {
			if !op.postponed {
				o.onEffect(replies[i].Request, op.Index, place{d.Point.Seq, executed})
				executed++
			}
		}
		given += n
	}
	if given != len(x.given) || executed != len(x.lastResults) {
		o.w.fail("I3", fmt.Sprintf("replica %d executes %d operations in block %d, but the block has %d", h.at, len(x.lastResults), d.Point.Seq, executed))
	}
	if o.w.sc.Costly && o.w.runsChainApp() {
		o.checkBudget(x)
		o.checkEffects(x)
	}
}

// checkOperation checks one request. at is the index of its first operation among those of the block. It returns the
// number of its operations.
func (o *oracle) checkOperation(h *host, d *core.Decided, r *message.Request, at int) int {
	key := keyOf(r)
	if old, ok := o.numberAt[key]; ok {
		o.w.fail("I3", fmt.Sprintf("replica %d executes a duplicate in block %d: request %d of session %v was already executed in block %d", h.at, d.Point.Seq, r.Number, r.Session, old))
		return 0
	}
	o.numberAt[key] = d.Point.Seq
	list, ok := parseOperations(r, o.w.validator.Limits().OpBytes)
	if !ok {
		o.w.fail("I3", fmt.Sprintf("replica %d executes a malformed request in block %d (%d bytes)", h.at, d.Point.Seq, len(r.Op)))
		return 0
	}
	for i, data := range list {
		if at+i >= len(h.app.given) {
			break
		}
		if op := &h.app.given[at+i]; op.Client != r.Client || op.Session != r.Session || op.Number != r.Number || op.Index != i || !bytes.Equal(op.Data, data) {
			o.w.fail("I3", fmt.Sprintf("replica %d executes the wrong operation in block %d, at position %d of request %d", h.at, d.Point.Seq, i, r.Number))
			return 0
		}
	}
	if e := o.epochAt(d.Point.Seq); at < len(h.app.given) && h.app.given[at].Members.Epoch() != e.number {
		o.w.fail("G4", fmt.Sprintf("replica %d executes block %d of epoch %d with the members of another epoch", h.at, d.Point.Seq, e.number))
	}
	if at+len(list) > len(h.app.given) {
		o.w.fail("I3", fmt.Sprintf("replica %d executes fewer operations than block %d has", h.at, d.Point.Seq))
		return 0
	}
	return len(list)
}

// checkOutcome checks that the last block produced the same results and state as on the replica that executed it first
// (I2), and that a fixed application no longer shows its Mistake.
func (o *oracle) checkOutcome(h *host, state message.Digest) {
	x := h.app
	if x.mistake > 0 && !h.fix.due {
		o.w.fail("I2", fmt.Sprintf("replica %d runs the fixed application, but its state after block %d is still wrong", h.at, x.seq))
	}
	first := o.first[execution{x.seq, x.mistake}]
	if first == nil {
		o.first[execution{x.seq, x.mistake}] = &outcome{[]int{h.at}, state, x.lastResults}
		return
	}
	if !slices.Contains(first.by, h.at) {
		first.by = append(first.by, h.at)
	}
	for i := range x.lastResults {
		if i < len(first.results) && !bytes.Equal(x.lastResults[i], first.results[i]) {
			o.w.fail("I2", fmt.Sprintf("operation %d of block %d, %.64q, returns %.64q on replica %d but %.64q on replica %d",
				i, x.seq, x.lastOps[i].Data, first.results[i], first.by[0], x.lastResults[i], h.at))
		}
	}
	if first.state != state {
		o.w.fail("I2", fmt.Sprintf("replica %d has a different state digest after block %d than the first to execute that block", h.at, x.seq))
	}
}

// execution identifies the execution of a block under a given Mistake, or under none.
type execution struct {
	seq     message.Seq
	mistake int
}

// place says where the result of an operation is.
type place struct {
	seq   message.Seq // of the block
	index int         // among the results of the block
}

// outcome is the result of executing a block.
type outcome struct {
	by      []int // correct processes that executed it, in order
	state   message.Digest
	results [][]byte
}

// checkResult checks that a client has accepted a result that correct replicas computed (I10).
func (o *oracle) checkResult(x *call, operation int, result []byte) {
	if !slices.ContainsFunc(o.resultsOf(x, operation), func(had []byte) bool { return bytes.Equal(result, had) }) {
		o.w.fail("I10", fmt.Sprintf("the client accepted a result for operation %d of request %d that no correct replica computed", operation, x.call.Request().Number))
	}
}

// resultsOf returns the results that correct replicas computed for an operation of a call. There is at most one, unless
// the scenario has Mistakes.
func (o *oracle) resultsOf(x *call, operation int) (out [][]byte) {
	if operation >= len(x.effects) {
		return nil
	}
	at := x.effects[operation]
	for mistake := range len(o.w.sc.Mistakes) + 1 {
		if e := o.first[execution{at.seq, mistake}]; e != nil && at.index < len(e.results) {
			out = append(out, e.results[at.index])
		}
	}
	return out
}
