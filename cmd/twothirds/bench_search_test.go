package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

func TestSearchPrintsCommandsThatRun(t *testing.T) {
	longtest.Slow(t)
	stdout, stderr, code := program(t, strings.Fields("bench --search 1ns --regions 10ms --clients 2 --term 2s --warm 0 --for 1s")...)
	require.Zero(t, code, stderr)
	require.Contains(t, stdout, "tried 8 candidates")
	_, worst, _ := strings.Cut(stdout, "Lowest throughput 1")
	pair := regexp.MustCompile(`.* --class C .*\n.* --class A .*`).FindString(worst)
	commands := regexp.MustCompile(`twothirds (bench .* --faulty (.*))`).FindAllStringSubmatch(pair, 2)
	require.Len(t, commands, 2)

	for i, class := range []string{"simulated", "multi-process"} {
		stdout, stderr, code = program(t, strings.Fields(commands[i][1])...)

		require.Zero(t, code, stderr)
		for _, want := range []string{class, "/term=2s", "/regions=10ms", "2 clients x 1 outstanding", commands[i][2]} {
			require.Contains(t, stdout, want)
		}
	}
}

func TestSearchPrintsNoRealCommandForColludingClients(t *testing.T) {
	var out strings.Builder

	writeCommands(&out, "--replicas 7", "replicas=1+2,cover=60")

	require.Contains(t, out.String(), "--class C --replicas 7 --faulty replicas=1+2,cover=60")
	require.NotContains(t, out.String(), "--class A")
}

func TestSearchAndFaultyRefuseWrongFlags(t *testing.T) {
	longtest.Slow(t)
	for flags, want := range map[string]string{
		"--search 1s --signed=false":      "need signed requests",
		"--search 0":                      "positive duration",
		"--search 1s --class A":           "remove --class",
		"--search 1s --rate 5":            "--rate does not apply",
		"--search 1s --replicas 4,7":      "no lists",
		"--search 1s --replicas 3":        "want 4 to 100",
		"--signed=false --faulty mute":    "need signed requests",
		"--faulty mute --fault loss":      "--fault does not apply",
		"--faulty votes=soon":             "want omit, or a delay",
		"--faulty replicas=1+2 --class C": "exceed f = 1",
		"--faulty cover=5":                "use --class C",
		"--faulty frame=5 --class A":      "use --class C",
		"--term 1s":                       "at least 2s",
	} {
		_, stderr, code := program(t, strings.Fields("bench "+flags)...)

		require.Equal(t, cli.ExitUsage, code, flags)
		require.Contains(t, stderr, want, flags)
	}
}
