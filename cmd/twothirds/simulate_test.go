package main

import (
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

func TestSimulateAndMergeGiveAVerdict(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	for _, args := range [][]string{
		{"simulate", "--seeds", "1..2", "--without", "amnesia", "--out", dir},
		{"simulate", "merge", filepath.Join(dir, "hunt.json")},
	} {
		out, errs, code := program(t, args...)

		require.Zero(t, code, errs)
		require.Contains(t, out, "\nnot simulated: your application")
		require.Contains(t, out, "\nexcluded by the flags: amnesia\n")
		require.Regexp(t, `\nnot reached: .*disk wiped`, out)
		require.Regexp(t, `\nPassed: no violation was found in 2 runs, which reached \d+ of \d+ rare states\..*\n$`, out)
	}
}

func TestSimulateDoesNotPassWithoutRuns(t *testing.T) {
	out, errs, code := program(t, "simulate", "--seeds", "1..1", "--shard", "1/2")

	require.Zero(t, code, errs)
	require.Contains(t, out, "NOTHING WAS CHECKED")
	require.NotContains(t, out, "Passed")
}

func TestOnlyCompleteCampaignPasses(t *testing.T) {
	var interrupted, failed strings.Builder
	replay := func(*sim.SeedFailure) string { return "" }

	err := (&verdicts{interrupted: true}).finish(&interrupted, &sim.Tally{Worlds: 3}, replay)
	require.NoError(t, err)
	err = new(verdicts).finish(&failed, &sim.Tally{Worlds: 3, Failures: []sim.SeedFailure{{Oracle: "I1"}}}, replay)
	require.Error(t, err)

	require.Contains(t, interrupted.String(), "\nInterrupted: no violation was found in 3 runs")
	require.NotContains(t, interrupted.String()+failed.String(), "Passed")
}

// Two replicas tolerate no fault, whatever their powers, so the named behaviour never runs.
func TestSimulateAdmitsThatNoReplicaWasByzantine(t *testing.T) {
	out, errs, code := program(t, "simulate", "--seeds", "1", "--only", "silent", "--replicas", "2")

	require.Zero(t, code, errs)
	require.Contains(t, out, "No run had a Byzantine replica.")
}

// 'make seeds' fails on a line that begins with "never reached".
func TestLongCampaignNamesWhatItNeverReached(t *testing.T) {
	tally := sim.Tally{Worlds: 1000, Marks: map[string]uint64{}}
	for _, state := range sim.Expected()[1:] {
		tally.Marks[state] = 1
	}
	var missing, complete strings.Builder

	require.NoError(t, new(verdicts).finish(&missing, &tally, nil))
	tally.Marks[sim.Expected()[0]] = 1
	require.NoError(t, new(verdicts).finish(&complete, &tally, nil))

	require.Contains(t, missing.String(), "\nnever reached: "+sim.Expected()[0]+"\n")
	require.NotContains(t, complete.String(), "reached:")
}

func TestReplayLineRepeatsANamedBehaviour(t *testing.T) {
	longtest.Slow(t)
	if runtime.GOOS == "windows" {
		t.Skip("the line is for a POSIX shell")
	}
	o := sim.Options{Decisions: 20, With: []string{"crash", "compose(delay", "silent)"}} // as the flag splits it
	words, err := exec.CommandContext(t.Context(), "sh", "-c", "echo "+replayLine(7, o)).Output()
	require.NoError(t, err)

	out, errs, code := program(t, append(strings.Fields(string(words))[1:], "--scenario")...)

	require.Zero(t, code, errs)
	require.Contains(t, out, "compose(delay,silent)")
	want := sim.Generate(sim.Seed(7), o)
	require.Equal(t, string(want.TOML()), out)
}

func TestShrinkRecordsTheSelection(t *testing.T) {
	o := sim.Options{Decisions: 20, With: []string{"silent"}}

	require.Equal(t, "twothirds replay 7 --replicas 0 --decisions 20 --with silent", foundBy("7", o))
	require.Equal(t, "twothirds replay run.toml", foundBy("run.toml", o))
}

func TestCommandsTakeABehaviour(t *testing.T) {
	longtest.Slow(t)
	for _, command := range []string{"simulate --seeds=7", "replay 7 --quiet", "explain 7"} {
		_, errs, code := program(t, strings.Fields(command+" --only silent")...)
		require.Zero(t, code, errs)

		_, errs, code = program(t, strings.Fields(command+" --only silnet")...)
		require.Equal(t, cli.ExitUsage, code)
		require.Contains(t, errs, `unknown fault or behaviour "silnet"`)
	}
	_, errs, _ := program(t, "shrink", "7", "--only", "silent")
	require.Contains(t, errs, "violates no invariant")
}

func TestListSaysHowToSelectAShadowedBehaviour(t *testing.T) {
	out, _, _ := program(t, "list", "behaviours")

	require.Contains(t, out, "--with 'compose(replay)'")
	require.NotContains(t, out, "compose(keep-seat)")
}
