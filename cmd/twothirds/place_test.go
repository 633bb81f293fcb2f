package main

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestSplitWords(t *testing.T) {
	words, err := splitWords(` ssh -F "it's here" -i'a "b"'/$1 '' `)
	require.NoError(t, err)
	require.Equal(t, []string{"ssh", "-F", "it's here", `-ia "b"/$1`, ""}, words)

	_, err = splitWords(`ssh -F it's`)
	require.ErrorContains(t, err, "not closed")
}

func TestHostsOnLinesAndWithSpaces(t *testing.T) {
	for _, list := range []string{"a,b,c", "a, b, c", "a b\tc", "a\nb\nc\n", "\ufeffa,\r\nb\r\n\r\nc\r"} {
		for _, cmd := range []*cobra.Command{chaosCommand(), cleanCommand(), testnetCommand()} {
			require.NoError(t, cmd.ParseFlags([]string{"--hosts", list}))
			require.Equal(t, "[a,b,c]", cmd.Flag("hosts").Value.String(), "%s --hosts %q", cmd.Name(), list)
		}
	}
}
