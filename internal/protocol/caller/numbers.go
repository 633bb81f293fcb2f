package caller

import "math"

// A replica's own Submit numbers its requests and openings by the same rules as a client, with the types in this file.

// Numbers issues the request numbers of one session, and keeps a value for each number that is awaited (spec X1). The
// zero value cannot issue any number.
type Numbers[T comparable] struct {
	Next  uint64 // the number of the next request
	Base  uint64 // the lowest awaited number, or Next; replicas keep the replies from there on
	span  uint64 // the window, which may have shrunk since slots was made
	slots []T    // by number modulo their count
}

// NewNumbers returns the numbers of a session that begins at first and may have window requests outstanding.
func NewNumbers[T comparable](first uint64, window int) Numbers[T] {
	return Numbers[T]{Next: first, Base: first, span: uint64(window), slots: make([]T, window)}
}

// HasRoom reports whether the next number is within the window. Replicas refuse one that is not.
func (n *Numbers[T]) HasRoom() bool { return n.Next-n.Base < n.span }

// Issue returns the number of a new request and the value of its Awaited field. x must not be zero, and HasRoom must be
// true.
func (n *Numbers[T]) Issue(x T) (number, awaited uint64) {
	n.slots[n.Next%uint64(len(n.slots))] = x
	n.Next++
	return n.Next - 1, n.Base
}

// At returns the value of an awaited number, and zero for any other.
func (n *Numbers[T]) At(number uint64) (x T) {
	if number < n.Base || number >= n.Next {
		return x
	}
	return n.slots[number%uint64(len(n.slots))]
}

// Release stops awaiting a number.
func (n *Numbers[T]) Release(number uint64) {
	var none T
	n.slots[number%uint64(len(n.slots))] = none
	for n.Base < n.Next && n.At(n.Base) == none {
		n.Base++
	}
}

// Nonces issues the nonces of one key's openings, which must rise, also across restarts (spec X1).
type Nonces struct {
	last uint64
	step uint64 // what was added after the last refusal, or 0
}

// firstStep is about a second if nonces are nanoseconds.
const firstStep = 1 << 30

// Next returns a new nonce of at least floor, which is usually the time of the wall clock.
func (n *Nonces) Next(floor uint64) uint64 {
	n.last = max(add(n.last, 1), floor)
	return n.last
}

// Refused raises the next nonce, by twice as much each time, because the live session has a higher nonce whose value
// the client does not know. The nonce saturates at the maximum, which the cluster refuses until the session that has it
// is evicted.
func (n *Nonces) Refused() {
	n.step = max(add(n.step, n.step), firstStep)
	n.last = add(n.last, n.step)
}

// Accepted notes that an opening has succeeded.
func (n *Nonces) Accepted() { n.step = 0 }

// add returns a+b, or the largest number if that overflows.
func add(a, b uint64) uint64 { return a + min(b, math.MaxUint64-a) }
