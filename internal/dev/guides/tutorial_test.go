//go:build unix

package guides_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/guidetest"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// savedFile matches a Go block and the name under which the reader is told to save it.
var savedFile = regexp.MustCompile("(?s)`([\\w/]+\\.go)`:\n\n```go\n(.*?)```")

// gitCommands matches the alternative to a clone, which changes the user's git configuration.
var gitCommands = regexp.MustCompile("```sh\ngit config --global [^`]*```")

// The test saves each file of the tutorial, runs each command and compares each output.
func TestTutorial(t *testing.T) {
	longtest.Only(t)
	clone, err := filepath.Abs("../../..")
	require.NoError(t, err)

	page := read(t, "../../../docs/tutorial.md")
	page = gitCommands.ReplaceAllString(page, "") // internal/dev/newservice runs them with a configuration of its own
	require.NotContains(t, page, "--global")
	page = savedFile.ReplaceAllString(page, "```sh\nmkdir -p $$(dirname $1)\ncat >$1 <<'EOF'\n${2}EOF\n```")
	require.NotContains(t, page, "```go", "each Go block must follow the name of its file")
	page = strings.ReplaceAll(page, "/path/to/clone", `"$CLONE"`)
	// With the library's checksums, the go command needs no checksum database.
	page = "```sh\ncp \"$CLONE/go.sum\" .\n```\n" + page

	guidetest.Follow(t, []byte(page), nil, "CLONE="+clone, "GOWORK=off")
}
