package state

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Tools describe the entries of damaged states too.
func TestDeadlineWithAnEmptyValueIsDescribed(t *testing.T) {
	require.Contains(t, describeDeadline(deadlinePrefix+"a", nil), `deadline "a"`)
}
