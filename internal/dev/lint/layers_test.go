package lint

import (
	"fmt"
	"go/ast"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// The rule: outside tests, a package imports only its own layer and lower ones. A user's replica therefore links
// nothing that injects faults or tests, and the protocol depends on nothing that runs it.

// layers lists the directories of each layer. An entry includes its subdirectories, unless a longer one matches.
var layers = [...][]string{
	1: {
		"internal/base", "internal/version", "clock", "crypto", "storage", "transport", "cert", "fence", "state/page", "state/result", "state/signed",
		"pbft/quorum", "pbft/message", "pbft/wire", "pbft/snapshot",
	},
	2: {"internal/protocol", "pbft/core", "pbft/session", "pbft/transfer", "pbft/internal/memsize"},
	3: {"internal/store"},
	4: {"pbft", "client", "agreed", "state/userclient"},
	5: {"internal/server", ".", "admin", "metrics", "httpgateway", "state"},
	6: {"internal/lab", "internal/bug", "adversary", "benchmarks", "examples", "cmd", "state/statetest", "main_adversary.go"},
	7: {"internal/dev", "internal/bug/mutate"},
}

// productionLayers is the highest layer that a user's replica links.
const productionLayers = 5

// prohibitions lists the imports that the layers alone would allow.
var prohibitions = []struct {
	from, to, except []string
	why              string
}{{
	from:   purePackages,
	to:     []string{"storage", "transport", "crypto", "cert", "fence", "internal/base"},
	except: []string{"internal/base/extension", "internal/base/longhash"},
	why:    "a pure package has no disk, link or key",
}, {
	from: slices.DeleteFunc(slices.Clone(purePackages), func(dir string) bool { return dir == "pbft/transfer" }),
	to:   []string{"pbft/snapshot"},
	why:  "that package also reads and writes files, and only pbft/transfer needs its manifests",
}, {
	from: []string{"clock", "crypto", "storage", "transport"},
	to:   []string{"pbft"},
	why:  "clocks, keys, logs and links know nothing of the protocol",
}, {
	from: []string{"examples"},
	to:   []string{"adversary", "internal"},
	why:  "an example imports only what a user's replica would",
}}

// layerOf returns the layer of a directory or file, or 0 if it has none.
func layerOf(name string) (layer int) {
	longest := ""
	for i, entries := range layers {
		for _, entry := range entries {
			if inside(name, entry) && len(entry) > len(longest) {
				layer, longest = i, entry
			}
		}
	}
	return layer
}

// imported returns the path that spec imports, or "" for the standard library.
func imported(spec *ast.ImportSpec) string {
	target, err := strconv.Unquote(spec.Path.Value)
	if err != nil || !strings.Contains(strings.Split(target, "/")[0], ".") {
		return ""
	}
	return target
}

// directoryOf returns the directory of an import path, if that belongs to this module.
func directoryOf(target string) (dir string, ours bool) {
	if target == module {
		return ".", true
	}
	return strings.CutPrefix(target, module+"/")
}

// forTests reports whether f is a test or belongs to a package of test helpers, such as storagetest.
func forTests(f *file) bool { return f.test || strings.HasSuffix(f.dir(), "test") }

// checkLayers returns the imports of f that point upwards or are prohibited.
func checkLayers(f *file) (found []finding) {
	own := max(layerOf(f.dir()), layerOf(f.path))
	if own == 0 {
		return []finding{at(f.ast, "%s is in no layer: move it into the directory of one", f.dir())}
	}
	if forTests(f) {
		return nil
	}
	for _, spec := range f.ast.Imports {
		dir, ours := directoryOf(imported(spec))
		if !ours {
			continue
		}
		if other := layerOf(dir); other > own {
			found = append(found, at(spec, "layer %d imports %s of layer %d", own, dir, other))
		}
		if own <= productionLayers && strings.HasSuffix(dir, "test") {
			found = append(found, at(spec, "imports %s, whose name reserves it for tests", dir))
		}
		for _, p := range prohibitions {
			if insideAny(f.dir(), p.from) && insideAny(dir, p.to) && !insideAny(dir, p.except) {
				found = append(found, at(spec, "imports %s, but %s", dir, p.why))
			}
		}
	}
	return found
}

func TestLayers(t *testing.T) {
	all := goFiles(t)
	for _, f := range all {
		report(t, checkLayers(f))
	}
	for _, entry := range slices.Concat(layers[:]...) {
		exists := slices.ContainsFunc(all, func(f *file) bool { return f.dir() == entry || inside(f.path, entry) })
		assert.True(t, exists, "%s is in a layer but not in the tree", entry)
	}
}

// importing returns a file that has one import.
func importing(t *testing.T, name, target string) *file {
	t.Helper()
	return plant(t, name, fmt.Sprintf("package a\nimport _ %q\n", target))
}

func TestLayersNotice(t *testing.T) {
	for _, c := range []struct {
		file, imports string
		allowed       bool
	}{
		{"pbft/core/a.go", "/pbft/message", true},
		{"pbft/core/a.go", "/transport", false},
		{"pbft/core/a.go", "/pbft", false},
		{"pbft/core/a.go", "/internal/bug", false},
		{"pbft/core/a.go", "/internal/base/durable", false},
		{"pbft/message/a.go", "/internal/base/longhash", true},
		{"pbft/message/a.go", "/pbft/core", false},
		{"pbft/core/a.go", "/pbft/snapshot", false},
		{"pbft/transfer/a.go", "/pbft/snapshot", true},
		{"client/a.go", "/storage/storagetest", false},
		{"adversary/a.go", "/crypto/cryptotest", true},
		{"cert/a.go", "/pbft/session", false},
		{"storage/wal/a.go", "/pbft/message", false},
		{"pbft/a.go", "/storage/wal", true},
		{"pbft/a.go", "", false},
		{"pbft/a.go", "/adversary/sim", false},
		{"pbft/a_test.go", "/adversary/sim", true},
		{"main.go", "/internal/lab/inject", false},
		{"main_adversary.go", "/internal/lab/inject", true},
		{"examples/kv/a.go", "/adversary", false},
		{"examples/kv/a_test.go", "/adversary", true},
		{"cmd/twothirds/a.go", "/internal/dev/longtest", false},
		{"internal/elsewhere/a_test.go", "/clock", false},
	} {
		found := checkLayers(importing(t, c.file, module+c.imports))
		assert.Equal(t, c.allowed, len(found) == 0, "%s imports %s", c.file, module+c.imports)
	}
}
