package sim

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has operations that use up the budgets of their blocks, and checks those budgets (spec X14).

// withBudget makes operations costly. It leaves out runs with Mistakes, whose wrong results change what is postponed
// (spec C6).
func (g *gen) withBudget() {
	s := &g.s
	if s.Costly || len(s.Mistakes) > 0 {
		return
	}
	s.Costly = true
	s.ChargeFactor = sharedBytes >> g.draw("charge-factor", 5)
	s.OpsBlock += int(g.draw("ops", 6))
	if chance(g.src, "small", 70) {
		s.ReplyBytes = 256 << g.upTo("reply-bytes", 3, 9)
	}
	if s.Bundle == 0 && !g.barred["bundle"] {
		s.Bundle = 1 << g.upTo("bundle", 3, 4)
	}
	if s.Sessions == 0 && chance(g.src, "greedy", 25) {
		const every = 20 * clock.Millisecond
		f := Flood{Kind: FloodCostly, Keys: 1 + int(g.draw("keys", 3)), Replica: g.replica(), Every: every, From: g.time()}
		f.To = f.From + 20*every
		s.Floods = append(s.Floods, f)
	}
}

// spendBudget has a primary use up the budget of each block. Its term outlasts the run, so that it has to serve the
// clients itself, unless another fault may give it an excuse to wait for a whole term (spec V6).
func (g *gen) spendBudget(r int) {
	g.withBudget()
	pursue("spend-budget")(g, r)
	if g.f == 1 && g.s.faults()-len(g.s.Clocks) == 1 {
		g.s.Term = time.Hour
	}
}

// cost is what the default application charges for an operation, in bytes. It returns that many, and writes nothing.
type cost struct {
	written, result int
}

// A costly operation has costPrefix, the MiB that it writes, and the length of its result.
const (
	costPrefix = "\xffcost"
	costBytes  = len(costPrefix) + 1 + 2
)

// sharedBytes is what the operations of a block share beyond their allowances.
const sharedBytes = 32 << 20

func (c cost) operation() []byte {
	op := append([]byte(costPrefix), byte(c.written>>20))
	return binary.BigEndian.AppendUint16(op, uint16(c.result))
}

// costOf returns the cost of an operation, which is zero unless it is a costly one.
func costOf(op []byte) cost {
	rest, ok := bytes.CutPrefix(op, []byte(costPrefix))
	if !ok || len(op) != costBytes {
		return cost{}
	}
	return cost{written: int(rest[0]) << 20, result: int(binary.BigEndian.Uint16(rest[1:]))}
}

// drawCostly draws an operation that may be larger than the budget, or than a small reply cache.
func drawCostly(src Source) []byte {
	var c cost
	if chance(src, "writes", 70) {
		c.written = int(src.Draw("written", 3*sharedBytes/2))
	}
	if chance(src, "returns", 40) {
		c.result = int(src.Draw("result", 1<<(9+src.Draw("result-bits", 8))))
	}
	return c.operation()
}

// inflate is the exec.ChargeFilter for ChargeFactor. It is linear up to a charge that exceeds any budget, so it does not
// matter how an application divides its charges.
func (s *Scenario) inflate(_, written, result int) (int, int) {
	most := 1 << 30 / s.ChargeFactor
	written = min(max(written, 0), most)
	returned := min(max(result, 0), most)
	return written*s.ChargeFactor + returned*(s.ChargeFactor-1), result
}

// checkBudget checks the first execution of a block by the default application. Beyond their allowances, all operations
// but two must fit into the shared bytes. One within its allowance may wait only for its own client.
func (o *oracle) checkBudget(x *executor) {
	var total, largest, second int64
	waiting := map[message.PublicKey]bool{}
	for _, op := range x.given {
		c := costOf(op.Data)
		shared := int64(max(c.written+c.result-64*(4+len(op.Data)), 0))
		mayWait := shared > 0 && o.sessions.level >= message.BudgetLevel
		switch {
		case op.postponed && !waiting[op.Client] && !mayWait:
			o.w.fail("X14", fmt.Sprintf("block %d postpones an operation to which no budget applies", x.seq))
		case op.postponed:
			waiting[op.Client] = true
		case waiting[op.Client]:
			o.w.fail("X14", fmt.Sprintf("block %d executes an operation after it has postponed one of the same client", x.seq))
		case mayWait:
			total += shared
			second = max(second, min(largest, shared))
			largest = max(largest, shared)
		}
	}
	if total-largest-second > sharedBytes {
		o.w.fail("X14", fmt.Sprintf("the operations of block %d use %d shared bytes, of which the largest two use %d", x.seq, total, largest+second))
	}
}

// checkEffects checks that exactly the operations that were not postponed have changed the default application's state.
func (o *oracle) checkEffects(x *executor) {
	var state message.Digest
	if before := o.first[execution{seq: x.seq - 1}]; before != nil {
		state = before.state
	}
	for _, op := range x.lastOps {
		state = sha256.Sum256(append(state[:], op.Data...))
	}
	if state != o.first[execution{seq: x.seq}].state {
		o.w.fail("X14", fmt.Sprintf("the state after block %d does not result from the operations that were not postponed", x.seq))
	}
}
