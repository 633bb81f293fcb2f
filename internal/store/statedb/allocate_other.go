//go:build !unix

package statedb

// allocate returns zeroed memory. On this system, it is on the heap.
func allocate(bytes int) []byte { return make([]byte, bytes) }

func free([]byte) {}
