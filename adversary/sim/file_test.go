package sim_test

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A file that has no effect or is invalid is refused, and the error names the line.
func TestReadScenarioRefuses(t *testing.T) {
	for text, why := range map[string]string{
		"":                                      "s.toml: is empty",
		"# nothing\n":                           "s.toml: is empty",
		"decision = 40\n":                       "s.toml, line 1: unknown key \"decision\"",
		"seed = 1\n[links]\nloss_percent = 5\n": "line 3: links.loss_percent: has no effect: network faults end at heal, which is not set; set it",
		"[[cuts]]\nside = [3]\nfrom = \"1s\"\nto = \"3s\"\n":                "line 1: cuts: has no effect: network faults end at heal, which is not set; set it, for example heal = \"3s\"",
		"heal = \"1s\"\n[[cuts]]\nside = [3]\nfrom = \"2s\"\nto = \"3s\"\n": "line 2: cuts: has no effect: it begins at 2s, but network faults end at heal = 1s",
		"heal = \"1s\"\n[[cuts]]\nside = [3]\nfrom = \"500ms\"\n":           "line 2: a cut lasts from 500ms to 0s",
		"heal = \"1s\"\n[[cuts]]\nto = \"500ms\"\n":                         "line 2: cuts: has no effect: there is no link between side and others",
		"heal = \"1s\"\n[[pauses]]\nreplica = 1\n":                          "line 2: pauses: has no effect",
		"heal = \"1s\"\n[[rules]]\ndo = \"drop\"\npercent = 0\n":            "line 4: rules: percent = 0: must be between 1 and 100",
		"heal = \"1s\"\n[[rules]]\ndo = \"delay\"\n":                        "line 2: rules: has no effect: the delay is zero",
		"heal = \"1s\"\n[[rules]]\ndo = \"drop\"\nfrom = [1]\nto = [1]\n":   "line 2: rules: has no effect: there is no link between from and to",
		"heal = \"1s\"\n[[disks]]\nreplica = 1\nfault = \"stale-read\"\n":   "line 2: disks: has no effect: this fault needs a restart",
		"[[clocks]]\nreplica = 1\n":                                         "line 1: clocks: has no effect: the clock of replica 1 has no fault",
		"[[byzantine]]\nbehaviour = \"silent\"\n":                           "line 1: byzantine: replica is missing",
		"[[byzantine]]\nreplica = 1\nbehaviour = \"silnt\"\n":               "line 3: replica 1: liar: invalid behaviour",
		"[[crashes]]\nat = \"5ms\"\n":                                       "line 1: crashes: replica is missing",
		"heal = 1500\n":                                                     "line 1: heal = 1500: expected a number and a unit in quotes",
		"interval = -1\n":                                                   "line 1: interval = -1: must be between 0 and 512",
		"interval = 3\nwindow = 4\n":                                        "line 2: window 4 is larger than interval 3",
		"limit = \"1s\"\nexec_max = \"100ms\"\n":                            "line 2: exec_max = 100ms is too long to decide everything within limit = 1s",
	} {
		_, _, err := sim.ReadScenario("s.toml", []byte(text))
		require.ErrorIs(t, err, sim.ErrScenario, text)
		require.ErrorContains(t, err, why, text)
	}
}

// An ineffective fault is only a warning if another fault is effective, or if a program wrote the file after a run.
func TestReadScenarioWarns(t *testing.T) {
	const idle = "[[cuts]]\nside = [3]\nfrom = \"1s\"\nto = \"3s\"\n"
	for text, line := range map[string]string{
		"[[byzantine]]\nreplica = 1\nbehaviour = \"silent\"\n\n" + idle:    "line 5: cuts: has no effect",
		"# Shrunk from 9 events to 5. " + sim.TraceHash + " 00ab\n" + idle: "line 2: cuts: has no effect",
	} {
		sc, warnings, err := sim.ReadScenario("s.toml", []byte(text))
		require.NoError(t, err)
		require.Len(t, warnings, 1)
		require.ErrorContains(t, warnings[0], "s.toml, "+line)
		require.Len(t, sc.Cuts, 1)
	}
	for _, text := range []string{
		"seed = 7\n", "heal = \"1s\"\n[[rules]]\ndo = \"drop\"\n", "[[rules]]\ndo = \"drop\"\nnth = 1\nalways = true\n",
		"[[crashes]]\nall = true\nat = \"5ms\"\n", "[[crashes]]\nreplica = 0\neffect = 7\n[[disks]]\nreplica = 0\nfault = \"old-image\"\n",
		"heal = \"1s\"\n[[cuts]]\nleader = true\nto = \"1s\"\n", strings.ReplaceAll("heal = \"1s\"\nlost = [1]\n", "\n", "\r\n"),
	} {
		_, warnings, err := sim.ReadScenario("s.toml", []byte(text))
		require.NoError(t, err, text)
		require.Empty(t, warnings, text)
	}
}

// A saved scenario loads although some of its keys have no effect any more, and it keeps its level.
func TestScenarioWithIgnoredKeys(t *testing.T) {
	text, err := os.ReadFile("testdata/saved-by-0.9.toml")
	require.NoError(t, err)
	for _, key := range []string{"older", "older_reads", "upgrade", "newest", "alone"} {
		require.Contains(t, string(text), "\n"+key+" = ")
	}

	sc, err := sim.ParseScenario(text)
	require.NoError(t, err)
	r := sim.Play(sc)

	require.Zero(t, sc.Genesis().Level)
	require.Nil(t, r.Failure)
	require.EqualValues(t, message.NewestLevel(), r.Marks["next feature level"])
}

// A file without the table levels begins at level 3. Writing a scenario keeps its level.
func TestLevelOfAFile(t *testing.T) {
	for text, want := range map[string]uint32{
		"seed = 1\n":                     message.NewestLevel(),
		"[levels]\n":                     0,
		"[Levels]\nfirst = 0\n":          0,
		"levels.first = 0\n":             0,
		"levels = { period = \"2s\" }\n": 0,
		"levels = { first = 2 }\n":       2,
		"levels = { first = 4 }\n":       4,
	} {
		sc, err := sim.ParseScenario([]byte(text))
		require.NoError(t, err, text)
		back, err := sim.ParseScenario(sc.TOML())
		require.NoError(t, err, text)

		require.Equal(t, want, sc.Genesis().Level, text)
		require.Equal(t, want, back.Genesis().Level, text)
	}
}
