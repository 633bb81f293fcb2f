package cli

import (
	"flag"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestVersionOfProgramAndLibrary(t *testing.T) {
	for _, c := range []struct{ arg, version, want string }{
		{"version", "v1.2.3", "v1.2.3"},
		{"--version", "v1.2.3", "v1.2.3"},
		{"-version", "", `\S.*`},
	} {
		var out strings.Builder
		root := (&Program{Version: c.version}).Command("app", new(flag.FlagSet))
		root.SetOut(&out)

		status := Run(t.Context(), root, DoubleDashes(root, []string{c.arg}))

		require.Zero(t, status)
		require.Regexp(t, `^twothirds .+, protocol \d+, go1\.\S+\napp `+c.want+`\n$`, out.String())
	}
}

func TestProgramKeepsItsOwnVersionFlag(t *testing.T) {
	var own flag.FlagSet
	version := own.Int("version", 0, "")

	err := new(Program).Command("app", &own).ParseFlags([]string{"--version", "2"})

	require.NoError(t, err)
	require.Equal(t, 2, *version)
}
