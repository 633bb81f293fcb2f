package solo

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Removing the first operation of a block does not merge the rest into the previous block.
func TestWithoutKeepsBlocksApart(t *testing.T) {
	op := func(s string) Op { return Op{Data: []byte(s)} }
	list := newScript([][]Op{{op("a"), op("b")}, {op("c"), op("d"), op("e")}}, 0)
	for _, x := range []struct {
		from, to int
		want     []int // lengths of blocks
	}{{2, 3, []int{2, 2}}, {1, 3, []int{1, 2}}, {0, 1, []int{1, 3}}, {3, 4, []int{2, 2}}, {2, 5, []int{2}}} {
		var have []int
		for _, b := range split(without(list, x.from, x.to)) {
			have = append(have, len(b))
		}
		require.Equal(t, x.want, have, "%v", x)
	}
	require.Len(t, list, 5, "the original script is unchanged")
}

// Reduction also removes operations that were needed only while they shared a block.
func TestReduceTakesOutAllThatIsNotNeeded(t *testing.T) {
	var b [][]Op
	for i := range 9 {
		b = append(b, []Op{{Data: []byte{byte(i)}}, {Data: []byte{byte(i), 1}}})
	}
	left := reduce(newScript(b, 0), func(list []step) bool { // 3 and 7 in two blocks
		blocks := split(list)
		first := -1
		for i, ops := range blocks {
			for _, s := range ops {
				if string(s.op.Data) == "\x03" && first < 0 {
					first = i
				}
				if string(s.op.Data) == "\x07" && first >= 0 && i > first {
					return true
				}
			}
		}
		return false
	})
	require.Len(t, left, 2)
	require.False(t, left[0].treated || left[1].treated || left[1].joined)
}
