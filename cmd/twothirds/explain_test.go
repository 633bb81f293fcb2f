package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// The timeline is titled with the seed that the user gave. The derived seed appears only in the scenario file.
func TestExplainShowsTheGivenSeed(t *testing.T) {
	longtest.Slow(t)
	file := filepath.Join(t.TempDir(), "run.html")
	out, said, code := program(t, "explain", "42", "--html", file)
	require.Zero(t, code, said)
	b, err := os.ReadFile(file)
	require.NoError(t, err)
	page, _, ok := strings.Cut(string(b), "Scenario file")
	require.True(t, ok)

	require.True(t, strings.HasPrefix(out, "Seed 42\n"))
	require.Contains(t, page, "<title>Seed 42</title>")
	require.NotContains(t, out+page, fmt.Sprint(sim.Generate(sim.Seed(42), sim.Options{}).Seed))
	require.NotContains(t, out+page, " 0 ppm")
}
