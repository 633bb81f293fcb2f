package kernel

import (
	"cmp"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/quorum"
)

// primary returns the primary's index in a view (spec V7).
func (c *Kernel) primary(v message.View) int { return c.members.Index(c.members.Primary(v)) }

// power returns the voting power of the members for which counts is true.
func (c *Kernel) power(counts func(i int) bool) (sum uint64) {
	for i := range c.n {
		if counts(i) {
			sum += c.sys.Power(i)
		}
	}
	return sum
}

// Quantile sorts the members for which counts is true by their value, and returns the value of the member at which
// their cumulative voting power reaches needed. It returns the zero value and false if their power is too small.
func Quantile[T any](sys *quorum.System, needed uint64, counts func(i int) bool, value func(i int) T, compare func(a, b T) int) (v T, ok bool) {
	members := make([]int, 0, 16) // a constant capacity keeps it off the heap
	for i := range sys.Len() {
		if counts(i) {
			members = append(members, i)
		}
	}
	if k := sys.Reach(needed, members, func(a, b int) int { return compare(value(a), value(b)) }); k > 0 {
		return value(members[k-1]), true
	}
	return v, false
}

// Descending is an order for Quantile.
func Descending[T cmp.Ordered](a, b T) int { return cmp.Compare(b, a) }
