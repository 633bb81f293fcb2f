package cli

import (
	"errors"
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// replaceFirst replaces the first match of a pattern in a file.
func replaceFirst(t *testing.T, file, pattern, text string) {
	old, err := os.ReadFile(file)
	require.NoError(t, err)
	at := regexp.MustCompile(pattern).FindIndex(old)
	require.NotNil(t, at, "%s has no %s", file, pattern)
	require.NoError(t, os.WriteFile(file, []byte(string(old[:at[0]])+text+string(old[at[1]:])), 0o600))
}

func TestCheckWarns(t *testing.T) {
	for _, c := range []struct{ old, text, says string }{
		{`power = 1`, "power = 2", "the failure of replica 0 alone would stop the cluster"},
		{`unsigned = false`, "unsigned = true", "could impersonate any client"},
		{`name = ".*"`, `name = "other"`, "the log was created with another genesis"},
	} {
		t.Chdir(t.TempDir())
		require.NoError(t, setuptest.Write("net", 4))
		_, output := runOnce(t, pbft.Config{}, nil, "--check")
		require.NotContains(t, output, "warning")
		replaceFirst(t, "net/genesis.toml", c.old, c.text)

		status, output := runOnce(t, pbft.Config{}, nil, "--check")

		require.Zero(t, status, output)
		require.Regexp(t, `\nwarning .*`+c.says, output)
	}
}

func TestCheckWarnsOfAnOverride(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, setuptest.Write("net", 4))
	replaceFirst(t, "net/replica0/node.toml", `^`, "upgrade_without_others = true\n")

	status, output := runOnce(t, pbft.Config{}, nil, "--check")

	require.Zero(t, status, output)
	require.Regexp(t, `\nwarning +upgrade_without_others`, output)
}

func TestOnlyProgramsWithPackageStateAreOpened(t *testing.T) {
	defer func(imports bool) { ImportsState = imports }(ImportsState)
	var dirs []string
	failing := func(dir string) (pbft.Config, error) {
		require.DirExists(t, dir)
		dirs = append(dirs, dir)
		return pbft.Config{Application: new(closer)}, errors.New("no signer")
	}

	for _, ImportsState = range []bool{false, true} {
		_, _, err := (&Program{Open: failing}).openTrial()
		require.Error(t, err)
	}

	require.Len(t, dirs, 1)
	require.NoDirExists(t, dirs[0])
}

// The command log init takes over the unused log of a wrong genesis, but never one of the same genesis or a learner's
// (spec R6).
func TestLogInitAfterACorrection(t *testing.T) {
	longtest.Slow(t)
	t.Chdir(t.TempDir())
	require.NoError(t, setuptest.Write("net", 4))
	initLog := func(flags string, want int, says string) {
		t.Helper()
		status, output := runOnce(t, pbft.Config{}, nil, "log init net/replica0/node.toml "+flags)
		require.Equal(t, want, status, output)
		require.Contains(t, output, says)
	}
	initLog("", ExitFailed, "never overwritten")

	replaceFirst(t, "net/genesis.toml", `name = ".*"`, `name = "second"`)
	initLog("--learn", ExitFailed, "never overwritten")
	initLog("", 0, "created the log")
	initLog("", ExitFailed, "never overwritten")

	require.NoError(t, os.RemoveAll("net/replica0/log"))
	initLog("--learn", 0, "created the log")
	replaceFirst(t, "net/genesis.toml", `name = ".*"`, `name = "third"`)
	initLog("", ExitFailed, "belongs to another cluster")
}

// A replica that has written a hard state under a wrong genesis starts with the corrected one (spec R6).
func TestStartAfterACorrection(t *testing.T) {
	longtest.Slow(t)
	const config = " twothirds-dev/replica0/node.toml"
	for _, repair := range []string{"--bootstrap --config", "log init"} {
		t.Chdir(t.TempDir())
		run := func(line string, want int) string {
			t.Helper()
			status, output := runOnce(t, pbft.Config{Application: new(closer)}, nil, line)
			require.Equal(t, want, status, "%s: %s", line, output)
			return output
		}
		run("--dev", 0)
		require.Contains(t, run("log dump"+config, 0), "hard state")
		replaceFirst(t, "twothirds-dev/genesis.toml", `name = ".*"`, `name = "corrected"`)
		run("--config"+config, ExitFailed)

		run(repair+config, 0)

		run("--config"+config, 0)
	}
}
