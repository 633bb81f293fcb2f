package history

import (
	"bufio"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// An auditor who counts results or refusals must not count a repeated envelope.
func TestRepeatIsNoResultAndNoRefusal(t *testing.T) {
	for asJSON, want := range map[bool]string{false: "is not executed", true: `"repeat":{"text":"succeeded 3 paid"}`} {
		var out strings.Builder
		p := printer{Writer: bufio.NewWriter(&out), json: asJSON}

		p.call(&Call{Kind: Operation, Result: []byte("=00 succeeded 3 paid")}, true)

		require.NoError(t, p.Flush())
		require.Contains(t, out.String(), want)
		require.NotRegexp(t, "result|returns|refusal|fails", out.String())
	}
}
