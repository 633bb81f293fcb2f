package statuspage

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIndentedKeepsTheCompactValues(t *testing.T) {
	text := "a text with \"key\": and [\n 1 ]"
	want := Report{Executed: 12, WaitsFor: []uint32{0, 3}, Problems: []Problem{{Text: text}}}

	page := want.Indented()

	require.Contains(t, string(page), "\n  \"executed\":12,\n")
	require.Contains(t, string(page), "\n  \"waits_for\":[0,3],\n")
	var got Report
	require.NoError(t, json.Unmarshal(page, &got))
	require.Equal(t, want, got)
}
