package adversary_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/examples/bank"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the generated parts of docs/testing.md and docs/internals/simulator.md, and docs/run.svg")

// The list of invariants in docs/internals/simulator.md matches those that the simulator checks.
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

// concatenate returns the text of the files.
func concatenate(t *testing.T, files ...string) string {
	t.Helper()
	var text strings.Builder
	for _, file := range files {
		b, err := os.ReadFile(file)
		require.NoError(t, err)
		text.Write(b)
	}
	return text.String()
}

// documented returns the code blocks of a language in the two pages about this package.
func documented(t *testing.T, language string) (blocks []string) {
	t.Helper()
	pages := concatenate(t, "../docs/testing.md", "../docs/internals/simulator.md")
	for _, m := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(pages, -1) {
		blocks = append(blocks, m[1])
	}
	require.NotEmpty(t, blocks)
	return blocks
}

// Each piece of Go code in the pages is part of a test.
func TestDocumentedCodeIsTested(t *testing.T) {
	oneLine := func(s string) string { return strings.Join(strings.Fields(s), " ") }
	tests := oneLine(concatenate(t, "check_test.go", "docs_test.go", "../examples/bank/bank_test.go",
		"../examples/truetime/truetime_test.go", "../internal/dev/heavytests/check_test.go", "../state/statetest/example_test.go",
		"../examples/auction/auction_test.go", "../examples/auction/version_test.go"))
	for _, block := range documented(t, "go") {
		require.Contains(t, tests, oneLine(block))
	}
}

// transfer is the workload of examples/bank.
func transfer(src adversary.Source) []byte {
	kind := bank.Kind(src.Draw("kind", 2))
	from, to := byte(src.Draw("from", bank.Accounts)), byte(src.Draw("to", bank.Accounts))
	return bank.Encode(kind, from, to, byte(src.Draw("amount", 50)))
}

func TestDocumentedScenariosPass(t *testing.T) {
	for _, block := range documented(t, "toml") {
		file := filepath.Join(t.TempDir(), "scenario.toml")
		require.NoError(t, os.WriteFile(file, []byte(block), 0o600))

		adversary.Replay(t, file, adversary.ForApp(bank.New), adversary.Workload(transfer))
	}
}

func TestCrashUnderEquivocation(t *testing.T) {
	sc := adversary.Scenario{
		Byzantine: []sim.Liar{{Replica: 0, Behaviour: "equivocate"}},
		Crashes:   []sim.Crash{{Replica: 2, At: 20 * time.Millisecond, Down: 300 * time.Millisecond}},
		Heal:      time.Second,
	}
	r := adversary.Run(t, sc, adversary.ForApp(bank.New), adversary.Workload(transfer))
	require.Positive(t, r.Views) // the primary was replaced
}

func FuzzBank(f *testing.F) {
	adversary.Fuzz(f, adversary.ForApp(bank.New), adversary.Workload(transfer))
}
