package quote_test

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/quote"
)

func TestOnlyPrintableTextIsLeft(t *testing.T) {
	const text = "Zürich \"a\\b\"\n\t\r\x1b[8m\u009b\u202e\xff"

	require.Equal(t, `Zürich "a\b"\n\t\r\x1b[8m\u009b\u202e\xff`, quote.Line(text))
	require.Equal(t, "Zürich \"a\\b\"\n\t"+`\r\x1b[8m\u009b\u202e\xff`, quote.Lines(text))
}

func TestShellReadsTheSameWord(t *testing.T) {
	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Skip("the test needs bash")
	}
	for _, word := range []string{"net/node.toml", "", "my net", "bob's", "$HOME", "`pwd`", "*", "~", "a;b", `a\b`, "Zürich", "a\n'\\\x1b[8m1\xff"} {
		quoted := quote.Shell(word)
		got, err := exec.CommandContext(t.Context(), bash, "-c", "printf '[%s]' "+quoted).Output()

		require.NoError(t, err, quoted)
		require.Equal(t, "["+word+"]", string(got))
		require.Equal(t, quoted, quote.Line(quoted))
	}
	require.Equal(t, "net/node.toml", quote.Shell("net/node.toml"))
}
