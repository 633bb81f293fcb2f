package sim

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// memoryRules enforces the ownership rules of pbft.Application: the application may use operations only during the call
// to Execute, and must not modify results after returning them.
type memoryRules struct {
	off  bool           // do not overwrite operations after the call
	past []blockResults // results of the last blocks
}

// blockResults is what an application returned for a block.
type blockResults struct {
	seq              message.Seq
	returned, copies [][]byte // copies were made when the application returned
}

// resultsWatched is the number of recent blocks whose results are compared with their copies.
const resultsWatched = 16

// execute runs a block and overwrites its operations afterwards. Each replica writes a different pattern, and one
// replica in four writes nothing. If the application retains an operation, the replicas therefore diverge.
func (m *memoryRules) execute(app pbft.Application, b *pbft.Block, at message.ReplicaID) [][]byte {
	lent := slices.Clone(b.Ops)
	returned := app.Execute(b)
	m.check()
	results := cloneAll(returned) // results may alias operations
	if !m.off && (uint64(b.Seq)+uint64(at))%4 > 0 {
		for _, op := range lent {
			for i := range op.Data {
				op.Data[i] = 0xA0 + byte(at)
			}
		}
	}
	m.past = append(m.past[max(0, len(m.past)-resultsWatched+1):], blockResults{b.Seq, slices.Clone(returned), cloneAll(returned)})
	return results
}

// misuse describes how an application violated the contract of pbft.Application. It is raised as a panic, which
// World.run turns into a violation.
type misuse string

// check panics if the application has modified a result after returning it.
func (m *memoryRules) check() {
	for _, g := range m.past {
		for i := range g.returned {
			if !bytes.Equal(g.returned[i], g.copies[i]) {
				panic(misuse(fmt.Sprintf("the application modified result %d of block %d after returning it: %q became %q", i, g.seq, g.copies[i], g.returned[i])))
			}
		}
	}
}

// WithoutOverwriting stops the simulator from overwriting operations after Execute. If a failure disappears with this
// option, the application retains operations after the call.
func WithoutOverwriting() Option { return func(w *World) { w.ownsOperations = true } }

func cloneAll(list [][]byte) [][]byte {
	out := make([][]byte, len(list))
	for i := range list {
		out[i] = bytes.Clone(list[i])
	}
	return out
}
