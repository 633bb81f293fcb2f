package lint

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The rule: the code that writes a cluster's keys, configuration, plans and backups uses internal/base/durable. A file
// that package os has written or renamed may be empty or gone after a power failure.

var (
	// durableSources are prefixes of paths.
	durableSources = []string{
		"crypto/", "internal/store/backup/", "internal/server/cli/", "internal/base/genesis/", "internal/server/setup/", "testnet.go",
		"cmd/twothirds/backup", "cmd/twothirds/evidence", "cmd/twothirds/member", "cmd/twothirds/testnet",
	}
	volatileCalls = []string{"os.Create", "os.Link", "os.O_EXCL", "os.O_TRUNC", "os.Rename", "os.WriteFile"}
)

func checkDurable(f *file) (found []finding) {
	if forTests(f) || !slices.ContainsFunc(durableSources, func(prefix string) bool { return strings.HasPrefix(f.path, prefix) }) {
		return nil
	}
	for n := range ast.Preorder(f.ast) {
		if name, ok := n.(*ast.SelectorExpr); ok && slices.Contains(volatileCalls, types.ExprString(name)) {
			found = append(found, at(n, "use internal/base/durable in place of %s", types.ExprString(name)))
		}
	}
	return found
}

func TestFilesAreDurable(t *testing.T) {
	for _, f := range productFiles(t) {
		report(t, checkDurable(f))
	}
	require.Len(t, checkDurable(plant(t, "internal/server/setup/a.go", "package a\nvar _ = os.Rename(a, b)")), 1)
}
