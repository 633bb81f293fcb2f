package history_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/state/statetest"
)

func testWarnings(t *testing.T, _ *cert.Proof) {
	alice, carol, nobody := statetest.User("alice"), statetest.User("carol"), statetest.User("nobody")
	for _, c := range []struct{ flags, warnings []string }{
		{
			[]string{"--key=notes(tea)", "--key=nots(tea)", "--key=notes(coffee)", "--key=plain", "--sender", strings.ToUpper(alice), "--sender", carol, "--sender", nobody},
			[]string{"indexes occur: notes.", `look like notes("count")`, `"plain" matches only calls`, carol + " matches only calls", nobody + " matches no operation"},
		},
		{[]string{"--from=100000"}, []string{"that --from and --to select"}},
		{[]string{"--entries", "--to=100", "--key=notes(tea)", "--key=notes(brief)"}, []string{`"notes(brief)" matches no entry`}},
	} {
		_, report := runState(t, right, 0, slices.Concat(fromBackup, c.flags)...)

		require.Equal(t, len(c.warnings), strings.Count(report, "Warning:"), report)
		for _, want := range c.warnings {
			require.Contains(t, report, want)
		}
	}
}
