package lint

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The rule: the table for downgrades is generated from the sources of the releases.

var rewriteDowngrades = flag.Bool("rewrite-downgrades", false, "regenerate the table for downgrades in docs/upgrading.md")

// configSourceAt concatenates the files that declare the keys of the configuration in a commit.
func configSourceAt(t *testing.T, commit string) string {
	t.Helper()
	// Unlike git show, git grep ignores the files that a release does not have.
	args := append([]string{"-C", root, "grep", "-h", "--no-line-number", "--no-color", "^", commit, "--"}, configSources...)
	src, err := exec.Command("git", args...).Output()
	if err != nil && os.Getenv("CI") == "" {
		t.Skipf("cannot read commit %s; fetch the history with 'git fetch --unshallow': %v", commit, err)
	}
	require.NoError(t, err, "read commit %s", commit)
	return string(src)
}

// tableOfDowngrades has a row for each release, with the keys that the next release has added.
func tableOfDowngrades(t *testing.T) string {
	t.Helper()
	var b strings.Builder
	b.WriteString("| Release |")
	for _, c := range configFiles {
		fmt.Fprintf(&b, " Unknown in `%s` |", c.name)
	}
	b.WriteString("\n|" + strings.Repeat("---|", 1+len(configFiles)) + "\n")

	newer := sourceOf(t, configSources...)
	for _, release := range regexp.MustCompile(`(?m)^## (\S+) \(commit (\w+)\)`).FindAllStringSubmatch(pageText(t, "CHANGELOG.md"), -1) {
		older := configSourceAt(t, release[2])
		fmt.Fprintf(&b, "| %s |", release[1])
		for _, c := range configFiles {
			known := tomlKeys(t, older, c.structs)
			added := slices.DeleteFunc(tomlKeys(t, newer, c.structs), func(key string) bool { return slices.Contains(known, key) })
			slices.Sort(added)
			if len(added) > 0 {
				fmt.Fprintf(&b, " `%s`", strings.Join(added, "`, `"))
			}
			b.WriteString(" |")
		}
		b.WriteString("\n")
		newer = older
	}
	return b.String()
}

func TestManualListsDowngrades(t *testing.T) {
	const name = "docs/upgrading.md"
	text := pageText(t, name)
	place := regexp.MustCompile(`(?s)<!-- downgrades -->\n.*?<!-- end -->`)
	require.Regexp(t, place, text)
	want := place.ReplaceAllLiteralString(text, "<!-- downgrades -->\n"+tableOfDowngrades(t)+"<!-- end -->")
	if *rewriteDowngrades {
		require.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(want), 0o644))
		return
	}
	require.Equal(t, want, text, "run: go test ./internal/dev/lint -run Downgrades -rewrite-downgrades")
}
