package extension

import "sync/atomic"

// Current is the Store of an application. A nil *Current stands for an application without one.
//
// An application that embeds its store may close it in any call, and embed another. Only the goroutine that calls the
// application may therefore read that field. It does so in Follow, which publishes the store for the other goroutines.
type Current struct {
	application any
	store       atomic.Pointer[Store]
}

// CurrentOf returns nil unless the application is or embeds a store.
func CurrentOf(application any) *Current {
	store, ok := As[Store](application)
	if !ok {
		return nil
	}
	c := &Current{application: application}
	c.store.Store(&store)
	return c
}

// Load returns the store as of the last Follow, which the application may have closed since. Any goroutine may call it.
func (c *Current) Load() Store {
	if c == nil {
		return nil
	}
	return *c.store.Load()
}

// Follow returns the store that the application has now. A new store inherits from the one that it replaces.
func (c *Current) Follow() Store {
	if c == nil {
		return nil
	}
	old := c.Load()
	store, _ := As[Store](c.application)
	if store.Application() != old.Application() {
		store.Inherit(old)
		c.store.Store(new(store)) // a copy, so that only a replacement allocates
	}
	return store
}
