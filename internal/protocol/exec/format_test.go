package exec_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The budget decides which operations are executed, and applications store the meta. The values are those of release
// 0.5, and must never change (spec F1, X14).
func TestFormatOfLevelThree(t *testing.T) {
	const own, shared = 640, 32 << 20 // own is the allowance of the 6 bytes that fits assumes
	for name, try := range map[string]func(b *exec.Budget, excess int) bool{
		"allowance":        func(b *exec.Budget, n int) bool { return fits(b, 1, 2*shared, 0) && fits(b, 2, own-40+n, 40) },
		"shared bytes":     func(b *exec.Budget, n int) bool { return fits(b, 1, own+shared-1+n, 0) && fits(b, 2, own+1, 0) },
		"a client's share": func(b *exec.Budget, n int) bool { return fits(b, 1, own+shared/2-1+n, 0) && fits(b, 1, own+1, 0) },
		"reply cache":      func(b *exec.Budget, n int) bool { return fits(b, 1, 0, 7200+n) && fits(b, 1, 0, own+1) },
	} {
		t.Run(name, func(t *testing.T) {
			cache := crampedCache{0, 1000, 0}
			require.True(t, try(budgetOf(1, 0, cache), 0))
			require.False(t, try(budgetOf(1, 0, cache), 1))
		})
	}

	t.Run("later operations", func(t *testing.T) {
		b := budgetOf(1, 0, nil)
		require.True(t, fits(b, 1, 2*shared, 0))
		require.False(t, fits(b, 1, own+1, 0))
		require.False(t, fits(b, 1, 0, 0))
	})

	t.Run("chosen client", func(t *testing.T) {
		chosen := ""
		for chain := range byte(16) {
			b := budgetOf(8, chain, nil)
			require.True(t, fits(b, 8, 2*shared, 0))
			for client := range 8 {
				if fits(b, client, own+1, 0) {
					chosen += strconv.Itoa(client)
				}
			}
		}
		require.Equal(t, "0250047051070745", chosen)
	})

	t.Run("meta", func(t *testing.T) {
		point := message.Point{Seq: 1, Chain: message.Digest{2}}
		meta := exec.Meta(point, message.Digest{3}, [][]byte{[]byte("ignored"), []byte("ok")}, []bool{true, false})

		zeros := strings.Repeat("\x00", 31)
		head := zeros[:7] + "\x01\x02" + zeros + "\x03" + zeros
		require.Equal(t, head+"\x00\x00\x00\x02"+"\xff\xff\xff\xff"+"\x00\x00\x00\x02ok", string(meta))
	})
}
