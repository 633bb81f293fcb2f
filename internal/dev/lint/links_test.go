package lint

import (
	"go/token"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The rule: a link from one page to another leads somewhere, to the heading too; a page or heading that code names is
// there, and so is a directory or file that a page names.

var (
	fenced   = regexp.MustCompile("(?ms)^```.*?^```")
	link     = regexp.MustCompile(`\]\(([^()\s]+)\)`)
	heading  = regexp.MustCompile(`(?m)^#+ (.+)$`)
	unlinked = regexp.MustCompile(`[^\p{L}\p{N} _-]`) // what GitHub leaves out of an anchor
	mention  = regexp.MustCompile("`((?:pbft|client|clock|transport|storage|adversary|benchmarks|internal|cmd|examples|proto|docs)/[a-z0-9_/-]+(?:\\.(?:go|md|json|toml|proto))?)(?:\\.Test\\w+)?`")
	page     = regexp.MustCompile(`(docs/[\w/.-]+\.(?:md|json))\b(?:#([\w-]+))?`)
)

// anchors returns those of a page's headings.
func anchors(text string) (list []string) {
	for _, m := range heading.FindAllStringSubmatch(fenced.ReplaceAllString(text, ""), -1) {
		name := unlinked.ReplaceAllString(strings.ToLower(m[1]), "")
		list = append(list, strings.ReplaceAll(name, " ", "-"))
	}
	return list
}

// checkLinks returns the links of a page, and the names of pages in any file, that lead nowhere.
func checkLinks(f *file, all []*file) (found []finding) {
	at := func(target string) {
		line := 1 + strings.Count(string(f.src[:strings.Index(string(f.src), target)]), "\n")
		found = append(found, finding{token.Position{Filename: f.path, Line: line}, target + " leads nowhere"})
	}
	find := func(name string) *file { // a directory is there if a file in it is
		i := slices.IndexFunc(all, func(o *file) bool { return inside(o.path, name) || name == "." })
		if i < 0 {
			return nil
		}
		return all[i]
	}
	leads := func(to *file, anchor string) bool {
		return to != nil && (anchor == "" || slices.Contains(anchors(string(to.src)), anchor))
	}
	for _, m := range page.FindAllStringSubmatch(string(f.src), -1) {
		if !leads(find(m[1]), m[2]) {
			at(m[0])
		}
	}
	if path.Ext(f.path) != ".md" {
		return found
	}
	for _, m := range mention.FindAllStringSubmatch(string(f.src), -1) {
		if find(strings.TrimSuffix(m[1], "/")) == nil {
			at(m[1])
		}
	}
	for _, m := range link.FindAllStringSubmatch(fenced.ReplaceAllString(string(f.src), ""), -1) {
		if strings.Contains(m[1], "://") {
			continue
		}
		name, anchor, _ := strings.Cut(m[1], "#")
		to := f
		if name != "" {
			to = find(path.Join(f.dir(), name))
		}
		if !leads(to, anchor) {
			at(m[1])
		}
	}
	return found
}

func TestLinks(t *testing.T) {
	all := tree(t)
	for _, f := range all {
		if isOurs(f) && !inside(f.dir(), "internal/dev/lint") {
			report(t, checkLinks(f, all))
		}
	}
}

func TestLinksNotice(t *testing.T) {
	all := []*file{plant(t, "docs/a.md", "# A page: one, *two*\n```\n# no heading\n```\n"), plant(t, "pbft/core/a.go", "package core")}
	for text, bad := range map[string]bool{
		"[a](a.md) [b](../docs/a.md#a-page-one-two) [c](../pbft)": false,
		"[a](https://example.org/a#b) `docs/a.md`":                false,
		"[a](b.md)":                     true,
		"[a](a.md#no-heading)":          true,
		"[a](#here)":                    true,
		"[a](../pbft/cor)":              true,
		"as docs/protocol/spec.md says": true,
		"see `pbft/core`, `pbft/core/a.go`, `pbft/core.TestA`": false,
		"see `pbft/core/b.go`":                                 true,
		"see `client/x`":                                       true,
		"```\n[a](b.md)\n```\n":                                false,
	} {
		require.Equal(t, bad, len(checkLinks(plant(t, "docs/b.md", text), all)) > 0, text)
	}
	require.Len(t, checkLinks(plant(t, "a.go", "package a // see docs/b.md\n"), all), 1)
	require.Len(t, checkLinks(plant(t, "a.go", `package a; const s = "docs/a.md#gone, docs/a.md#a-page-one-two"`), all), 1)
}
