package lint

import (
	"go/ast"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The rule: a reader sees which packages are for them. The root package's comment has a table of the packages that
// applications need. The comment of every other public package begins with "Package x is not needed by applications".

// forApplications lists the directories of the packages that applications need.
var forApplications = []string{
	".", "pbft", "client", "pbft/message", "adversary", "cert", "fence", "agreed", "clock", "crypto",
	"transport", "transport/tcp", "storage", "storage/wal",
	"metrics", "admin", "httpgateway", "state", "state/result", "state/statetest",
}

// checkAudience returns the public packages whose comment disagrees with forApplications.
func checkAudience(all []*file) []finding {
	documented := make(map[string]*ast.File) // by directory: the file with the package comment, or else any file
	for _, f := range all {
		if isPublic(f) && (documented[f.dir()] == nil || f.ast.Doc != nil) {
			documented[f.dir()] = f.ast
		}
	}
	var found []finding
	for _, dir := range slices.Sorted(maps.Keys(documented)) {
		f := documented[dir]
		opening := "Package " + f.Name.Name + " is not needed by applications"
		hasOpening := strings.HasPrefix(f.Doc.Text(), opening)
		switch needed := slices.Contains(forApplications, dir); {
		case needed && hasOpening:
			found = append(found, at(f, "the package is in forApplications, so remove %q", opening))
		case !needed && !hasOpening:
			found = append(found, at(f, "begin the package comment with %q", opening))
		}
	}
	return found
}

// tabulated returns the directories in the table of the root package's comment.
func tabulated(doc string) (dirs []string) {
	_, section, _ := strings.Cut(doc, "# Packages for applications")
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

func TestAudience(t *testing.T) {
	all := goFiles(t)
	report(t, checkAudience(all))

	var doc string
	for _, f := range all {
		if f.source() && f.dir() == "." {
			doc += f.ast.Doc.Text()
		}
	}
	require.ElementsMatch(t, forApplications, tabulated(doc), "the table in the root package's comment")
}

func TestAudienceNotices(t *testing.T) {
	require.Equal(t, []string{
		`bare/a.go:1: begin the package comment with "Package bare is not needed by applications"`,
		`client/a.go:2: the package is in forApplications, so remove "Package client is not needed by applications"`,
		`late/a.go:2: begin the package comment with "Package late is not needed by applications"`,
	}, texts(checkAudience([]*file{
		plant(t, "bare/a.go", "package bare"),
		plant(t, "client/a.go", "// Package client is not needed by applications.\npackage client"),
		plant(t, "late/a.go", "// Package late counts. Package late is not needed by applications.\npackage late"),
		plant(t, "good/a.go", "package good"),
		plant(t, "good/doc.go", "// Package good is not needed by applications. It counts.\npackage good"),
		plant(t, "good/z.go", "package good"),
		plant(t, "pbft/a.go", "// Package pbft runs a replica.\npackage pbft"),
		plant(t, "pbft/internal/x/a.go", "package x"),
		plant(t, "cmd/x/a.go", "package main"),
	})))
	require.Equal(t, []string{".", "cert"},
		tabulated("\tcode\n# Packages for applications\n\nText.\n\n\ttwothirds  start\n\tcert  prove\n"))
}
