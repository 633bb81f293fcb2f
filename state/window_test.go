package state

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A faulty member's entry may end anywhere.
func TestWindowsAreDescribed(t *testing.T) {
	r := newRecord(9, 3, [32]byte{0xab}, []byte("+\n"))
	w := window{user: "alice", directory: append(numbers(7), 8), highest: chunk{r}}
	head := w.head()

	const outcomes = `[(nonce 9 of message ab000000 in block 3 = "+\n")]`
	require.Equal(t, `user "alice" has 8 older outcomes, and the newest `+outcomes, describeBookkeeping("joalice", head))
	require.Equal(t, `user "alice" has the older outcomes `+outcomes, describeBookkeeping(w.chunkKey(9), r))
	for end := range head {
		for _, key := range []string{headPrefix, chunkPrefix, w.chunkKey(9)} {
			require.Regexp(t, `^user [ -$&-~]*$`, describeBookkeeping(key, head[:end:end]), "fmt reports a panic with a percent sign")
		}
	}
}
