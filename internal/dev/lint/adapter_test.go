package lint

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The rule: the ABCI adapter uses only the engine's public API, although its import path would let it use more. It does
// not import the parts of CometBFT that bring in a whole node. Its command may import forCommands, because no program
// imports a command, and it is built only with the engine of the same commit.

var wholeNode = []string{"github.com/cometbft/cometbft/rpc/core", "github.com/cometbft/cometbft/node"}

var forCommands = []string{module + "/internal/server/cli", module + "/internal/base/durable", module + "/internal/base/limits", module + "/internal/base/quote"}

func checkAdapter(f *file) []finding {
	if !inside(f.dir(), adapter) || f.test {
		return nil
	}
	var found []finding
	for _, spec := range f.ast.Imports {
		target := imported(spec)
		if inside(f.dir(), adapter+"/cmd") && slices.Contains(forCommands, target) {
			continue
		}
		if dir, ours := strings.CutPrefix(target, module+"/"); ours && !inside(dir, adapter) && strings.Contains("/"+dir, "/internal/") {
			found = append(found, at(spec, "the adapter imports %s, which is not public", dir))
		}
		if slices.Contains(wholeNode, target) {
			found = append(found, at(spec, "the adapter imports %s, which depends on about a hundred modules", target))
		}
	}
	return found
}

func TestAdapter(t *testing.T) {
	for _, f := range productFiles(t) {
		report(t, checkAdapter(f))
	}
}

func TestAdapterNotices(t *testing.T) {
	const src = `package abci

import (
	"github.com/cometbft/cometbft/rpc/core"
	"github.com/cometbft/cometbft/rpc/core/types"
	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/internal/apply"
)`
	require.Equal(t, []string{
		"abci/a.go:4: the adapter imports github.com/cometbft/cometbft/rpc/core, which depends on about a hundred modules",
		"abci/a.go:8: the adapter imports pbft/internal/apply, which is not public",
	}, texts(checkAdapter(plant(t, "abci/a.go", src))))
}
