package lint

import (
	"fmt"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The rule: where the manual lists what the code or a release defines, the list is complete.

// quotedKey matches a configuration key or a table's name on a page.
const quotedKey = "`\\[*(\\w+)\\]*`"

// configFiles has the structs that define each file's keys.
var configFiles = []struct{ name, structs string }{
	{"node.toml", "NodeFile"},
	{"gateway.toml", "gatewayFile"},
	{"genesis.toml", "File|Member"},
}

// configSources lists the files that declare those structs.
var configSources = []string{"cmd/twothirds/config.go", "internal/server/setup/node.go", "internal/base/genesis/genesis.go"}

// captures returns the first group of each match.
func captures(pattern, text string) (list []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		list = append(list, m[1])
	}
	return list
}

// sourceOf concatenates the Go files that match the patterns, except tests.
func sourceOf(t *testing.T, patterns ...string) string {
	t.Helper()
	var b strings.Builder
	for _, f := range tree(t) {
		for _, pattern := range patterns {
			if ok, _ := path.Match(pattern, f.path); ok && f.source() {
				b.Write(f.src)
			}
		}
	}
	return b.String()
}

// tableRows returns the cells of the tables between a heading and the next one.
func tableRows(t *testing.T, name, title string) (rows [][]string) {
	t.Helper()
	_, text, found := strings.Cut(pageText(t, name), "# "+title+"\n")
	require.True(t, found, "%s has no heading %q", name, title)
	text, _, _ = strings.Cut(text, "\n##")
	for _, row := range captures(`(?m)^\| (.*) \|$`, text) {
		rows = append(rows, regexp.MustCompile(` *\| *`).Split(row, -1))
	}
	return rows
}

// firstColumn returns what pattern captures in the first cell of each row.
func firstColumn(rows [][]string, pattern string) (list []string) {
	for _, row := range rows {
		list = append(list, captures(pattern, row[0])...)
	}
	return list
}

func tomlKeys(t *testing.T, src, structs string) []string {
	t.Helper()
	bodies := captures(`(?ms)^type (?:`+structs+`) struct \{(.*?)^\}`, src)
	require.NotEmpty(t, bodies, "none of %v declares %s", configSources, structs)
	return captures(`toml:"(\w+)`, strings.Join(bodies, ""))
}

func TestManualListsKeys(t *testing.T) {
	for _, c := range configFiles {
		listed := firstColumn(tableRows(t, "docs/configuration.md", c.name), quotedKey)
		require.ElementsMatch(t, tomlKeys(t, sourceOf(t, configSources...), c.structs), listed, "docs/configuration.md: %s", c.name)
	}
}

// Every release begins with its upgrade warnings. It may leave out a later heading under which it has nothing to say.
func TestManualChangelogHeadings(t *testing.T) {
	releases := strings.Split(pageText(t, "CHANGELOG.md"), "\n## ")[1:]
	require.NotEmpty(t, releases)
	for _, release := range releases {
		name, text, _ := strings.Cut(release, "\n")
		require.True(t, strings.HasPrefix(text, "\n### Before you upgrade\n"), `%s must begin with "Before you upgrade"`, name)
		headings := strings.Join(captures(`(?m)^###+ (.*)`, text), ", ")
		require.Regexp(t, `^Before you upgrade(, Added)?(, Changed)?(, Fixed)?$`, headings, name)
	}
}

// The guides leave the list of errors to go doc, so each exported error has a doc comment that begins with its name.
func TestManualListsErrors(t *testing.T) {
	for _, source := range []string{"client/*", "cert/*", "fence/*"} {
		declared := regexp.MustCompile(`(?m)((?:^\t?//.*\n)*)^(?:var |\t)(Err\w+) += `).FindAllStringSubmatch(sourceOf(t, source), -1)
		require.NotEmpty(t, declared, source)
		for _, m := range declared {
			require.Regexp(t, `^\t?// `+m[2]+` \w`, m[1], "%s: %s needs a doc comment", source, m[2])
		}
	}
}

// Each decision has one entry, the numbers have no gap, and the index says which file has each.
func TestManualListsDecisions(t *testing.T) {
	var numbers, rows []string
	for _, f := range tree(t) {
		name := path.Base(f.path)
		if f.dir() != "docs/adr" || name == "README.md" {
			continue
		}
		title, text, _ := strings.Cut(strings.TrimPrefix(string(f.src), "# "), "\n")
		entries := captures(`(?m)^## (.*)`, text)
		numbers = append(numbers, entries...)
		rows = append(rows, fmt.Sprintf("[%s](%s) | %s", title, name, strings.Join(entries, ", ")))
	}
	require.ElementsMatch(t, rows, captures(`(?m)^\| (\[.*) \|$`, pageText(t, "docs/adr/README.md")))
	for i := range numbers {
		require.Contains(t, numbers, fmt.Sprintf("%03d", i+1))
	}
}
