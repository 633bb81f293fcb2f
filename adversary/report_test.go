package adversary_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// docs/testing.md omits a field from the bank's snapshot and shows the report that go test prints.
func TestReportIsDocumented(t *testing.T) {
	if !*rewrite {
		longtest.Only(t)
	}
	const file, begin, end = "../docs/testing.md", "<!-- report:begin -->\n```\n", "```\n<!-- report:end -->"
	page, err := os.ReadFile(file)
	require.NoError(t, err)
	head, rest, ok := strings.Cut(string(page), begin)
	require.True(t, ok)
	have, tail, ok := strings.Cut(rest, end)
	require.True(t, ok)

	bank, err := filepath.Abs("../examples/bank/bank.go")
	require.NoError(t, err)
	source, err := os.ReadFile(bank)
	require.NoError(t, err)
	plant := strings.NewReplacer("OnHold  [Accounts]int64 //", "OnHold  [Accounts]int64 `json:\"-\"` //")
	planted := plant.Replace(string(source))
	require.NotEqual(t, string(source), planted)
	dir := t.TempDir()
	other, overlay := filepath.Join(dir, "bank.go"), filepath.Join(dir, "overlay.json")
	require.NoError(t, os.WriteFile(other, []byte(planted), 0o644))
	b, err := json.Marshal(map[string]any{"Replace": map[string]string{bank: other}})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(overlay, b, 0o644))

	cmd := exec.CommandContext(t.Context(), "go", "test", "-overlay", overlay, "-run", "^TestBank$", "../examples/bank")
	out, err := cmd.Output()
	require.Error(t, err, "%s", out)
	want, _, _ := strings.Cut(string(out), "FAIL\nFAIL\t")
	want = regexp.MustCompile(`(?m) +$`).ReplaceAllString(want, "")
	if *rewrite {
		require.NoError(t, os.WriteFile(file, []byte(head+begin+want+end+tail), 0o644))
		return
	}
	took := regexp.MustCompile(`\(\d+\.\d+s\)`)
	require.Equal(t, took.ReplaceAllString(want, ""), took.ReplaceAllString(have, ""), "run go test ./adversary -run Documented -rewrite")
}
