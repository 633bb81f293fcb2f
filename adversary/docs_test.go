package adversary_test

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the generated parts of docs/testing.md, and docs/run.svg")

// The list of invariants in docs/testing.md matches those that the simulator checks.
func TestInvariantsAreDocumented(t *testing.T) {
	const file, begin, end = "../docs/internals/simulator.md", "<!-- oracles:begin -->\n", "<!-- oracles:end -->"
	b, err := os.ReadFile(file)
	require.NoError(t, err)
	head, rest, ok := strings.Cut(string(b), begin)
	require.True(t, ok)
	have, tail, ok := strings.Cut(rest, end)
	require.True(t, ok)
	want := "| ID | Invariant |\n|---|---|\n"
	for _, o := range sim.Oracles() {
		want += fmt.Sprintf("| %s | %s |\n", o.ID, o.What)
	}
	if *rewrite {
		require.NoError(t, os.WriteFile(file, []byte(head+begin+want+end+tail), 0o644))
		return
	}
	require.Equal(t, want, have, "run go test ./adversary -run Documented -rewrite")
}

// Each piece of Go code in docs/testing.md is part of a test.
func TestDocumentedCodeIsTested(t *testing.T) {
	read := func(file string) string {
		b, err := os.ReadFile(file)
		require.NoError(t, err)
		return string(b)
	}
	oneLine := func(s string) string { return strings.Join(strings.Fields(s), " ") }
	tests := oneLine(read("check_test.go") + read("../examples/bank/bank_test.go") + read("../examples/truetime/truetime_test.go") +
		read("../internal/dev/heavytests/check_test.go") + read("../state/statetest/example_test.go"))
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(read("../docs/testing.md"), -1)
	require.NotEmpty(t, blocks)
	for _, m := range blocks {
		require.Contains(t, tests, oneLine(m[1]))
	}
}
