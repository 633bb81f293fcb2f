// Package guides_test runs the code that the guides show, and checks that they show nothing else.
package guides_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// sources lists, for each page, the tested files from which its Go code is taken.
var sources = map[string][]string{
	"docs/application.md":       {"examples/tally/*.go", "examples/tally/add/main.go", "examples/auction/*.go", "internal/dev/guides/*.go"},
	"docs/own-storage.md":       {"examples/notes/*.go", "examples/seats/seats.go", "internal/dev/guides/application_test.go", "internal/dev/guides/time_test.go"},
	"docs/client.md":            {"internal/dev/guides/client_test.go", "internal/dev/guides/events_test.go"},
	"docs/certified-results.md": {"examples/counter/receipt/main.go", "examples/counter/check/main.go", "internal/dev/guides/fencing_test.go", "fence/example_test.go"},
	"docs/embedding.md":         {"examples/orderer/*.go", "examples/sql/*.go"},
	"docs/users.md":             {"examples/auction/rules.go", "internal/dev/guides/state_test.go"},
	"docs/time.md":              {"state/late_test.go"},
}

var (
	goBlock = regexp.MustCompile("(?ms)^```go\n(.*?)^```")
	comment = regexp.MustCompile(`(?m)(^|\s)// .*$`)
)

// normalize removes comments and differences in white space from code.
func normalize(code string) string {
	return " " + strings.Join(strings.Fields(comment.ReplaceAllString(code, "")), " ") + " "
}

func read(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

// Each Go block of a page consists of excerpts of tested code. An empty line may separate two excerpts.
func TestPagesShowTestedCode(t *testing.T) {
	for page, patterns := range sources {
		var tested string
		for _, pattern := range patterns {
			files, err := filepath.Glob("../../../" + pattern)
			require.NoError(t, err)
			require.NotEmpty(t, files, pattern)
			for _, file := range files {
				tested += normalize(read(t, file))
			}
		}
		blocks := goBlock.FindAllStringSubmatch(read(t, "../../../"+page), -1)
		require.NotEmpty(t, blocks, page)
		for _, block := range blocks {
			for excerpt := range strings.SplitSeq(block[1], "\n\n") {
				found := strings.Contains(tested, normalize(excerpt))
				assert.True(t, found, "%s shows code that is not in %v:\n%s", page, patterns, excerpt)
			}
		}
	}
}
