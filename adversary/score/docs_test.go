package score_test

import (
	"flag"
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/score"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the results in docs/internals/score.md from docs/score.json")

func TestStoredResultsAreDocumented(t *testing.T) {
	const file = "../../docs/internals/score.md"
	page, err := os.ReadFile(file)
	require.NoError(t, err)
	results, err := os.ReadFile("../../docs/score.json")
	require.NoError(t, err)
	table, err := score.ParseTable(results)
	require.NoError(t, err)
	settings := regexp.MustCompile(`(?s)The first seed is .*?\n\n`).Find(page) // the results do not include them

	want, err := score.Insert(string(page), "score", string(settings)+table.Summary())

	require.NoError(t, err)
	if *rewrite {
		require.NoError(t, os.WriteFile(file, []byte(want), 0o644))
		return
	}
	require.Equal(t, want, string(page), "run go test ./adversary/score -run Documented -rewrite")
}
