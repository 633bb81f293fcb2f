package apply

import "github.com/twothirds-bft/twothirds/internal/base/extension"

// noteStore is the exec.Batch.OnStore of a replica.
func (x *Executor) noteStore(store any, _ bool) {
	if !x.App.Reaches(store) {
		x.hidesStore.Store(true)
	}
	if s, ok := extension.As[extension.Store](store); ok { // here, so that even a hidden store's panics are reported
		s.OnPanic(x.notePanic)
	}
}

// HidesStore reports whether a block was executed by a state.Store that the replica cannot reach.
func (x *Executor) HidesStore() bool { return x.hidesStore.Load() }
