//go:build unix

package statedb

import "syscall"

// mappedMin is the size from which a mapping is worth its system calls and a whole number of pages.
const mappedMin = 64 << 10

// allocate returns zeroed memory that the garbage collector does not count, or nil if there is none. Its pages become
// resident as they are used. The caller must pass it to free, and must not use it afterwards.
func allocate(bytes int) []byte {
	if bytes < mappedMin {
		return make([]byte, bytes)
	}
	b, err := syscall.Mmap(-1, 0, bytes, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		return nil
	}
	return b
}

func free(b []byte) {
	if cap(b) >= mappedMin {
		_ = syscall.Munmap(b[:cap(b)]) // it fails only for memory that allocate has not returned
	}
}
