package pbft

import (
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Budget bounds what the operations of a block write and return (spec X14). Each operation has an allowance of 64 times
// its length, and the block shares 32 MiB beyond that. An operation that does not fit is postponed: it has no effect
// and no result, and its client or Replica.Submit submits it again. No operation is too large for the budget.
//
// A Budget is valid only in the function that Block.Each has passed it to. The zero Budget postpones nothing.
type Budget struct {
	accounts exec.Budget
	applies  bool
}

// Charge adds to the bytes that the current operation writes or deletes, and to the length of its result. It may be
// called any number of times. The amounts may be estimates, but must be the same on all replicas and in each later
// execution of the block, as results must.
//
// If Charge returns false, the operation is postponed. The application must then leave its state as it was before the
// operation, so it must either charge before it writes, or undo its writes.
func (b *Budget) Charge(written, result int) bool {
	return !b.applies || b.accounts.Charge(written, result)
}

// Each executes the block within its Budget, and returns the results for Execute and Meta. It calls execute for the
// operations in order, but skips those of a client that has had one postponed. Use it if a short operation can write or
// return many bytes, because any client can otherwise fill a block with such operations and exhaust every replica.
//
// Nothing is postponed below feature level 3. Nor is anything in a second call of Each, in a copy of the replica's
// Block, or if Ops was replaced, because an operation may then have had effects that its second submission would
// repeat.
func (b *Block) Each(execute func(op Op, budget *Budget) []byte) [][]byte {
	budget := &Budget{accounts: exec.NewBudget(b.batch), applies: b.takeBudget()}
	results := make([][]byte, len(b.Ops))
	finished := 0
	defer func() {
		if finished < len(b.Ops) && b.lent != nil {
			op := &b.Ops[finished]
			b.lent.unfinished = &exec.Operation{Position: finished + 1, Client: op.Client, Data: op.Data}
		}
	}()
	for i := range b.Ops {
		op := &b.Ops[i]
		if !b.Postponed(i) && budget.accounts.Begin(op.Client, op.Session, len(op.Data)) {
			results[i] = execute(*op, budget)
		}
		if budget.accounts.Postponed() {
			results[i] = nil
			b.postpone(i)
		}
		finished++
	}
	return results
}

// takeBudget reports whether this call of Each may postpone operations.
func (b *Block) takeBudget() bool {
	if b.Level < message.BudgetLevel || len(b.Ops) == 0 {
		return false
	}
	if b.lent == nil { // a test has made the block, and may give it to several applications
		b.postponed = nil
		return true
	}
	ops := b.lent.unspent
	b.lent.unspent = nil
	return b == b.lent && len(ops) == len(b.Ops) && &ops[0] == &b.Ops[0]
}

func (b *Block) postpone(i int) {
	if b.postponed == nil {
		b.postponed = make([]bool, len(b.Ops))
	}
	b.postponed[i] = true
}

// Postponed reports whether Each has postponed Ops[i]. The replica ignores the result of such an operation. An
// application that wraps another one's Execute must give it no effect of its own.
func (b *Block) Postponed(i int) bool { return i < len(b.postponed) && b.postponed[i] }
