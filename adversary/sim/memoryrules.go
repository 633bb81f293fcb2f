package sim

import (
	"bytes"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft"
)

// executeLent runs a block and overwrites its operations afterwards, because the application may use them only during the
// call. Each replica writes a different pattern, and one replica in four writes nothing. If the application retains an
// operation, the replicas therefore diverge.
func (x *executor) executeLent(b *pbft.Block) [][]byte {
	at := x.host.id
	lent := slices.Clone(b.Ops)
	results := cloneAll(x.app.Execute(b)) // results may alias operations
	if !x.host.w.ownsOperations && (uint64(b.Seq)+uint64(at))%4 > 0 {
		for _, op := range lent {
			for i := range op.Data {
				op.Data[i] = 0xA0 + byte(at)
			}
		}
	}
	return results
}

// misuse describes how an application violated the contract of pbft.Application. It is raised as a panic, which
// World.run turns into a violation.
type misuse string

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
