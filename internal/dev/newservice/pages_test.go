package main

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const root = "../../.."

func read(t *testing.T, path ...string) string {
	text, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return string(text)
}

// codeBlock returns a page's block in a language that contains mark.
func codeBlock(t *testing.T, page, language, mark string) string {
	for _, rest := range strings.Split(read(t, root, page), "```"+language+"\n")[1:] {
		if block, _, _ := strings.Cut(rest, "```"); strings.Contains(block, mark) {
			return block
		}
	}
	require.FailNow(t, page+" has no block with "+mark)
	return ""
}

// listed returns the examples in the tables of a part of the index.
func listed(index string) (dirs []string) {
	for _, row := range regexp.MustCompile(`(?m)^\| \[.*?\]\((.*?)\)`).FindAllStringSubmatch(index, -1) {
		dirs = append(dirs, row[1])
	}
	return dirs
}

func TestIndexListsEveryExample(t *testing.T) {
	tree := os.DirFS(filepath.Join(root, "examples"))
	var dirs []string
	for _, pattern := range []string{"*/*.go", "released/*/*.go"} {
		files, err := fs.Glob(tree, pattern)
		require.NoError(t, err)
		for _, file := range files {
			dirs = append(dirs, filepath.ToSlash(filepath.Dir(file)))
		}
	}

	require.ElementsMatch(t, slices.Compact(dirs), listed(read(t, root, "examples/README.md")))
}

// A service that readers copy gets its edition from the genesis, and has no versions or hidden setup.
func TestServicesToCopyAreFirstReleases(t *testing.T) {
	_, group, _ := strings.Cut(read(t, root, "examples/README.md"), "## Services to copy\n")
	group, _, _ = strings.Cut(group, "\n## ")
	require.ElementsMatch(t, slices.Collect(maps.Keys(examples)), listed(group))

	for _, name := range listed(group) {
		files, err := filepath.Glob(filepath.Join(root, "examples", name, "*.go"))
		require.NoError(t, err)
		var program string
		for _, file := range files {
			if !strings.HasSuffix(file, "_test.go") {
				program += read(t, file)
			}
		}

		require.NotRegexp(t, `AdoptEdition|RequireFreshNow|func init\(|since:|Since\(|Version\b`, program, name)
	}
}

// The README shows the replica and its test in full, and the replica is short.
func TestReadmeHasThePrograms(t *testing.T) {
	_, program, _ := strings.Cut(read(t, root, "examples/tally/main.go"), "\n")

	require.Equal(t, program, codeBlock(t, "README.md", "go", "func main"))
	require.Equal(t, read(t, root, "examples/tally/main_test.go"), codeBlock(t, "README.md", "go", "func TestTally"))
	require.LessOrEqual(t, strings.Count(program, "\n"), 25)
}
