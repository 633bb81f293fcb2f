package solo

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
)

func TestLongAnswersShowTheirDifference(t *testing.T) {
	prefix := strings.Repeat("a", 1000)
	var r report

	r.writeAnswers("query", reads.Encode([]byte(prefix+"yes"), nil), reads.Encode([]byte(prefix+"no"), nil))

	require.Contains(t, r.String(), `ayes"`)
	require.Contains(t, r.String(), `ano"`)
}
