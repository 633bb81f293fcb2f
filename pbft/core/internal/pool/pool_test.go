package pool

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Forwarded requests always fit into a frame. A message that is too long would be lost at every retry.
func TestPortionsFitIntoFrames(t *testing.T) {
	small, large, huge := message.Request{Op: make([]byte, 100)}, message.Request{Op: make([]byte, 60<<10)}, message.Request{Op: make([]byte, 2<<20)}
	repeat := func(r message.Request, n int) (list []message.Request) {
		for range n {
			list = append(list, r)
		}
		return list
	}
	count := func(list []message.Request) int {
		p := newPool(t, 4, 1)
		p.forwarding.charged = -1 << 30 // only the size of a message limits it
		for i, r := range list {
			r.Number = uint64(i + 1)
			p.items[keyOf(&r)] = &pending{req: r}
			p.toForward = append(p.toForward, keyOf(&r), Key{}) // the second has left the pool
		}
		return len(p.takeToForward())
	}
	require.Equal(t, 0, count(nil))
	require.Equal(t, RequestsMax, count(repeat(small, 5000)))
	require.Equal(t, 17, count(repeat(large, 1024)))
	require.Equal(t, 1, count(repeat(huge, 3)))
}

// Spec T11: a primary's record is forgotten when its turn begins, and not again when its view is entered.
func TestRecordIsForgottenOncePerTurn(t *testing.T) {
	for _, newTurn := range []bool{true, false} {
		p := newPool(t, 4, 1)
		term := 100 * p.Floor
		p.Depose(term) // which gives the primary the worst record

		p.Restart(newTurn)

		backlog := p.Depose(term)
		require.Equal(t, !newTurn, backlog)
	}
}
