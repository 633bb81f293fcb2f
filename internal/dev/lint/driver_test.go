package lint

import (
	"go/ast"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// The rule: the real replica and every simulator drive the core through internal/protocol/node, because copies of its
// turn drift apart (ADR 052). Only the explorer and tests make a core of their own, since they need single steps.

var coreDrivers = []string{"internal/protocol/node", "adversary/explore"}

// checkDriver returns the places where f uses core.New without being allowed to.
func checkDriver(f *file) []finding {
	name, imported := importName(f, module+"/pbft/core")
	if !imported || f.test || slices.Contains(coreDrivers, f.dir()) {
		return nil
	}
	var found []finding
	ast.Inspect(f.ast, func(n ast.Node) bool {
		if s, ok := n.(*ast.SelectorExpr); ok && s.Sel.Name == "New" {
			if x, ok := s.X.(*ast.Ident); ok && x.Name == name {
				found = append(found, at(s, "core.New: drive the core through internal/protocol/node"))
			}
		}
		return true
	})
	return found
}

func TestDriver(t *testing.T) {
	for _, f := range productFiles(t) {
		report(t, checkDriver(f))
	}
}

func TestDriverNotices(t *testing.T) {
	const src = `package a
import ("errors"; protocol "` + module + `/pbft/core")
var c, err = protocol.New(cfg, r)
var later = protocol.New
var release, other = protocol.NewRelease(0, false, &r), errors.New("")`
	require.Equal(t, []string{
		"adversary/emu/a.go:3: core.New: drive the core through internal/protocol/node",
		"adversary/emu/a.go:4: core.New: drive the core through internal/protocol/node",
	}, texts(checkDriver(plant(t, "adversary/emu/a.go", src))))
	require.Empty(t, checkDriver(plant(t, "adversary/emu/a_test.go", src)))
	require.Empty(t, checkDriver(plant(t, "internal/protocol/node/a.go", src)))
}
