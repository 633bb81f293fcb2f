package reads

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Clients of other releases read the recovery generation from these bytes, so they must never change (spec W6).
func TestFormatOfLevelThree(t *testing.T) {
	require.Equal(t, []byte{7: 5, 8: 0}, Generation{Again: 5}.Encode())
	require.Equal(t, []byte{7: 5, 8: 1}, Generation{Again: 5, Legacy: true}.Encode())
}
