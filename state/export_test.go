package state

import "testing"

// Pretend32Bits has the stores act as those of a 32-bit program until the test ends. That test must not be parallel.
func Pretend32Bits(t *testing.T) {
	before := wordBits
	wordBits = 32
	t.Cleanup(func() { wordBits = before })
}
