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
	"github.com/twothirds-bft/twothirds/internal/server/cli"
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

// Each name that 'list' prints stands for a valid scenario, or has a definition that 'explain' prints.
func TestEveryListedNameIsKnown(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, l := range lists {
		for _, i := range l.items() {
			for _, name := range append(i.Scenarios, i.Name) {
				sc, err := scenario(name, sim.Options{})

				if l.name == "invariants" || l.name == "bugs" || l.name == "attacks" && len(i.Scenarios) == 0 {
					require.ErrorAs(t, err, new(*runlessError), name)
					continue
				}
				require.NoError(t, err, name)
				require.NoError(t, sc.Validate(), name)
			}
		}
	}
}

func TestExplainTakesNames(t *testing.T) {
	longtest.Slow(t)
	for name, want := range map[string]string{
		"A13": "- equivocate: as primary", "equivocate": "- equivocate: as primary", "flip": "has a bit flipped", "I1": "decide the same block",
	} {
		out, said, code := program(t, "explain", name)
		require.Zero(t, code, said)
		require.Contains(t, out, want)
	}
	for _, args := range [][]string{{"explain", "I1", "--html", "-"}, {"replay", "I1"}, {"explain", "no-such-name"}} {
		_, said, code := program(t, args...)
		require.Equal(t, cli.ExitUsage, code, said)
		require.Contains(t, said, args[1])
	}
}

// 'replay' and 'explain' call a client what the reports of violations call it.
func TestClientsHaveOneName(t *testing.T) {
	longtest.Slow(t)
	events, _, _ := program(t, "replay", "a13-halves")
	timeline, _, _ := program(t, "explain", "a13-halves")

	for _, out := range []string{events, timeline} {
		require.Contains(t, out, "-> client 0")
		require.NotRegexp(t, `-> (4|c0)\b`, out)
	}
}

// A behaviour of a primary has no effect on a backup, so its run makes the first primary Byzantine.
func TestNamedBehaviourOfAPrimaryActs(t *testing.T) {
	sc, err := scenario("equivocate", sim.Options{})
	require.NoError(t, err)

	require.Positive(t, sim.Play(sc).Evidence)
}
