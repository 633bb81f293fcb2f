package pbft

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// ExecutedBlock is a block that this replica has executed, with the application's results. It belongs to the caller.
type ExecutedBlock struct {
	Seq     message.Seq
	Ops     []Op     // the operations as clients sent them, without duplicates and postponed ones; may be empty
	Results [][]byte // Results[i] is the result of Ops[i]
}

// ErrSlowReader ends an iteration over Replica.Results whose reader has fallen too far behind.
var ErrSlowReader = errors.New("pbft: the reader of Results is too slow")

var errResultsUsed = errors.New("pbft: an iterator from Results can be used only once; call Results again")

// itemBytes is what a block or an operation adds to a reader's backlog besides its data and its result.
const itemBytes = 128

// Results follows the blocks that this replica executes from this call on, and yields each with its operations and
// their results. Blocks come in order and without gaps, so some have no operations. The iterator can be used once.
//
// Results are not stored. Blocks that were executed before the call, including those that Start replayed, are not
// yielded, and a state transfer skips blocks altogether. A reader that must see every result should compare the first
// Seq with the last one that it has processed, and rebuild its view from the application's state if there is a gap.
//
// The replica never waits for a reader. It copies each block for each reader, and nothing while there is none. Unless
// the caller leaves the loop, the iteration ends with one of these errors:
//
//   - ErrSlowReader, if a block is executed while 64 MiB wait to be read. The waiting blocks are discarded.
//   - The error of ctx. Cancel ctx to release an iterator that you do not use.
//   - The reason why the replica stopped (see Err), after the blocks that it executed until then. After a state
//     transfer that is ErrStateFetched: call Results on the replica that is started next.
//   - ErrReentrant, if the application itself iterates and would have to wait for the next block.
func (r *Replica) Results(ctx context.Context) iter.Seq2[*ExecutedBlock, error] {
	f := r.followers.Add()
	release := context.AfterFunc(ctx, func() { r.followers.Remove(f, ctx.Err()) })
	return func(yield func(*ExecutedBlock, error) bool) {
		defer r.followers.Remove(f, errResultsUsed)
		defer release()
		for {
			b, err := r.followers.Next(ctx, r.life, f)
			if !yield(b, err) || err != nil {
				return
			}
		}
	}
}

// publishing returns a function that calls execute and passes the results to the readers of Results. Like clients, they
// get no results of a block that ends after the replica has stopped (spec X9).
func (r *Replica) publishing(execute func(exec.Batch) [][]byte) func(exec.Batch) [][]byte {
	return func(batch exec.Batch) [][]byte {
		results := execute(batch)
		if r.Err() == nil && !r.exec.Files.Trial().Pending() {
			r.publish(batch, results)
		}
		return results
	}
}

// publish queues a copy of a block for each reader of Results.
func (r *Replica) publish(batch exec.Batch, results [][]byte) {
	r.followers.Publish(func() (*ExecutedBlock, int) {
		if b := copyExecuted(batch, results); len(b.Ops) == len(results) {
			return b, b.size()
		}
		return nil, 0 // the executor stops the replica
	}, func(oldest *ExecutedBlock, backlog int) error {
		return fmt.Errorf("%w: blocks %d to %d (%d MiB) were not read and are discarded; read faster, and call Results again",
			ErrSlowReader, oldest.Seq, batch.Point.Seq, backlog>>20)
	})
}

// copyExecuted takes the operations from the batch, because the application may have overwritten those of its Block.
func copyExecuted(batch exec.Batch, results [][]byte) *ExecutedBlock {
	b := &ExecutedBlock{Seq: batch.Point.Seq, Results: make([][]byte, len(results))}
	for r := range batch.Executed {
		index := 0
		for data := range r.Ops() {
			b.Ops = append(b.Ops, Op{Client: r.Client, Session: r.Session, Number: r.Number, Index: index, Data: bytes.Clone(data), Members: batch.Members})
			index++
		}
	}
	for i := range results {
		b.Results[i] = bytes.Clone(results[i])
	}
	return b
}

// size returns about how many bytes of memory the block uses.
func (b *ExecutedBlock) size() int {
	n := itemBytes
	for i := range b.Ops {
		n += itemBytes + len(b.Ops[i].Data) + len(b.Results[i])
	}
	return n
}
