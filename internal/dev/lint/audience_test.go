package lint

import (
	"go/doc"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The rule: the first sentence of a package comment says what the package does, because "go list" and indexes of
// documentation show only that sentence. It begins with "Package x" or "Command x". The table in the root package's
// comment is the one list of the packages that applications need.

// disclaimer matches a sentence that says who does not need a package.
var disclaimer = regexp.MustCompile(`\bnot (needed|meant|intended|used) (by|for)\b|\bis not for\b|\bnot need it\b|\binternal use\b`)

// checkPackageComments returns the packages whose comment is missing or begins badly.
func checkPackageComments(all []*file) (found []finding) {
	packages := make(map[string][]*file)
	for _, f := range all {
		packages[f.dir()] = append(packages[f.dir()], f)
	}
	for _, dir := range slices.Sorted(maps.Keys(packages)) {
		f := documenting(packages[dir])
		opening := "Package " + f.ast.Name.Name
		if f.main() {
			opening = "Command " + path.Base(dir)
		}
		switch first := new(doc.Package).Synopsis(f.ast.Doc.Text()); {
		case !strings.HasPrefix(first, opening+" "):
			found = append(found, at(f.ast, "begin the package comment with %q", opening))
		case disclaimer.MatchString(first):
			found = append(found, at(f.ast, "say first what the package does, not who does not need it"))
		}
	}
	return found
}

// documenting returns the file with the package comment, or else the first one. Tests count only in a package that has
// nothing else, because "go doc" does not read them.
func documenting(pkg []*file) *file {
	if slices.ContainsFunc(pkg, (*file).source) {
		pkg = slices.DeleteFunc(slices.Clone(pkg), func(f *file) bool { return !f.source() })
	}
	for _, f := range pkg {
		if f.ast.Doc != nil {
			return f
		}
	}
	return pkg[0]
}

// tabulated returns the directories in the table of the root package's comment.
func tabulated(comment string) (dirs []string) {
	_, section, _ := strings.Cut(comment, "# Packages for applications")
	for line := range strings.Lines(section) {
		if !strings.HasPrefix(line, "\t") {
			continue
		}
		dir := strings.Fields(line)[0]
		if dir == path.Base(module) {
			dir = "."
		}
		dirs = append(dirs, dir)
	}
	return dirs
}

// checkApplicationTable returns the entries of the root package's table that an application cannot import.
func checkApplicationTable(all []*file) (found []finding) {
	top := documenting(slices.DeleteFunc(slices.Clone(all), func(f *file) bool { return f.dir() != "." })).ast
	dirs := tabulated(top.Doc.Text())
	if len(dirs) == 0 {
		return []finding{at(top, "the table of packages for applications is missing")}
	}
	for _, dir := range dirs {
		if !slices.ContainsFunc(all, func(f *file) bool { return f.dir() == dir && isPublic(f) }) {
			found = append(found, at(top, "the table lists %s, which is not a public package", dir))
		}
	}
	return found
}

func TestAudience(t *testing.T) {
	all := productFiles(t)
	report(t, checkPackageComments(all))
	report(t, checkApplicationTable(all))
}

func TestAudienceNotices(t *testing.T) {
	require.Equal(t, []string{
		`cmd/bad/a.go:2: begin the package comment with "Command bad"`,
		`internal/bare/a.go:1: begin the package comment with "Package bare"`,
		`name/a.go:2: begin the package comment with "Package name"`,
		`split/a.go:3: say first what the package does, not who does not need it`,
	}, texts(checkPackageComments([]*file{
		plant(t, "cmd/bad/a.go", "// Package main counts.\npackage main"),
		plant(t, "cmd/good/a.go", "// Command good counts.\npackage main"),
		plant(t, "internal/bare/a.go", "package bare"),
		plant(t, "internal/bare/a_test.go", "// Package bare counts.\npackage bare"),
		plant(t, "name/a.go", "// Package names counts.\npackage name"),
		plant(t, "split/a.go", "// Package split is not\n// needed by applications. It counts.\npackage split"),
		plant(t, "good/a.go", "package good"),
		plant(t, "good/doc.go", "// Package good counts. It is not meant for applications.\npackage good"),
		plant(t, "tests/a_test.go", "// Package tests checks the counts.\npackage tests"),
	})))
}

func TestAudienceNoticesTable(t *testing.T) {
	const table = "//\tcode\n// # Packages for applications\n//\ttwothirds  a\n//\tcert  b\n//\tgone  c\n//\tinternal/x  d\n"
	require.Equal(t, []string{
		"a.go:7: the table lists gone, which is not a public package",
		"a.go:7: the table lists internal/x, which is not a public package",
	}, texts(checkApplicationTable([]*file{
		plant(t, "a.go", table+"package twothirds"),
		plant(t, "cert/a.go", "package cert"),
		plant(t, "internal/x/a.go", "package x"),
	})))
	require.Equal(t, []string{"a.go:1: the table of packages for applications is missing"},
		texts(checkApplicationTable([]*file{plant(t, "a.go", "package twothirds")})))
}
