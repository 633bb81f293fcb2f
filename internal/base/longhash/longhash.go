// Package longhash computes the BLAKE3 digests of long payloads (spec B3). Its functions are pure, although they reuse
// memory and may spread an input over several processors.
package longhash

import (
	"sync"

	"lukechampine.com/blake3"
)

const size = 32

// Sum returns the digest of b.
func Sum(b []byte) [size]byte { return blake3.Sum256(b) }

// hasher is reused because it has 18 KB. Its scratch space lets callers keep their heads on the stack.
type hasher struct {
	*blake3.Hasher
	scratch []byte
}

var hashers = sync.Pool{New: func() any { return &hasher{Hasher: blake3.New(size, nil)} }}

// SumJoined returns the digest of a short head that a body follows.
func SumJoined(head, body []byte) [size]byte {
	h := hashers.Get().(*hasher)
	defer hashers.Put(h)
	h.Reset()
	h.scratch = append(h.scratch[:0], head...)
	_, _ = h.Write(h.scratch) // never fails
	_, _ = h.Write(body)
	return [size]byte(h.Sum(h.scratch[:0]))
}
