package apply

// noteStore is the exec.Batch.OnStore of a replica.
func (x *Executor) noteStore(store any, _ bool) {
	if x.App.Store == nil || store != x.App.Store.Application() {
		x.hidesStore.Store(true)
	}
}

// HidesStore reports whether a block was executed by a state.Store that the replica cannot reach.
func (x *Executor) HidesStore() bool { return x.hidesStore.Load() }
