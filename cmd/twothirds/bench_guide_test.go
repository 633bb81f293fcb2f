package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// The commands of the benchmarking guide work, and its sample output has the form of the real output. Simulated runs
// are cheap and run as typed; the others are shortened.
func TestBenchmarkingGuide(t *testing.T) {
	longtest.Only(t)
	if testing.Short() {
		t.Skip("it runs many processes, which other tests cover under the race detector")
	}
	b, err := os.ReadFile("../../docs/benchmarking.md")
	require.NoError(t, err)
	guide := string(b)
	t.Chdir(t.TempDir())

	needsSetup := regexp.MustCompile(`--app|--genesis|--namespaces|--search`) // see bench_app_test.go and bench_search_test.go
	var output string
	for line := range strings.Lines(guide) {
		command, ok := strings.CutPrefix(line, "./twothirds ")
		if !ok || needsSetup.MatchString(command) {
			continue
		}
		args := strings.Fields(command)
		if args[0] == "bench" && !strings.Contains(command, "--class C") {
			length := "100ms"
			if strings.Contains(command, "--fault ") { // a fault must have time to take effect
				length = "2s"
			}
			args = append(args, "--warm", "0", "--for", length)
		}
		stdout, stderr, code := program(t, args...)
		require.Zero(t, code, "%s%s", line, stderr)
		output += stdout
	}
	require.FileExists(t, "report/index.html")

	_, sample, ok := strings.Cut(guide, "```text\n")
	require.True(t, ok)
	sample, _, _ = strings.Cut(sample, "```")
	figure := regexp.MustCompile(`[0-9.]+(µs|ms|s)?`)
	require.Contains(t, figure.ReplaceAllString(output, "N"), figure.ReplaceAllString(sample, "N"))
}
