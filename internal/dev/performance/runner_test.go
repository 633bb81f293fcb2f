package performance

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

// runner runs each command once, and keeps its output in a directory that belongs to one commit and one machine.
type runner struct {
	t      testing.TB
	dir    string
	here   benchmarks.Machine
	origin string // the commit and the machine of the outputs
}

func describe(m benchmarks.Machine) string {
	return fmt.Sprintf("commit %.8s with %s, on %s/%s with %d cores of %s", m.Commit, m.Go, m.OS, m.Arch, m.Cores, m.CPU)
}

func newRunner(t testing.TB, dir string, here benchmarks.Machine) *runner {
	dir, err := filepath.Abs(dir)
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(dir, 0o755))
	origin, err := os.ReadFile(filepath.Join(dir, "origin.txt"))
	if errors.Is(err, fs.ErrNotExist) {
		origin = []byte(describe(here))
		err = os.WriteFile(filepath.Join(dir, "origin.txt"), origin, 0o644)
	}
	require.NoError(t, err)
	return &runner{t: t, dir: dir, here: here, origin: string(origin)}
}

// checkOrigin fails if a new output would not belong with the others.
func (r *runner) checkOrigin() error {
	switch {
	case strings.HasSuffix(r.here.Commit, "+dirty"), r.here.Commit == "unknown":
		return fmt.Errorf("the commit is %s; commit or remove your changes", r.here.Commit)
	case describe(r.here) != r.origin:
		return fmt.Errorf("%s has outputs of %s, but this is %s; remove that directory", r.dir, r.origin, describe(r.here))
	}
	return nil
}

// run returns the output of a shell command, which runs in the root of the repository unless an earlier run has
// succeeded. The command may save files in the directory $OUT.
func (r *runner) run(name, command string) output {
	o := output{t: r.t, command: command, dir: filepath.Join(r.dir, name)}
	textFile, doneFile := filepath.Join(o.dir, "output.txt"), filepath.Join(o.dir, "command.txt")
	if done, _ := os.ReadFile(doneFile); string(done) != command {
		require.NoError(r.t, r.checkOrigin())
		r.t.Logf("%s: %s", name, command)
		require.NoError(r.t, execute(command, o.dir, textFile), "see %s", textFile)
		require.NoError(r.t, os.WriteFile(doneFile, []byte(command), 0o644))
	}
	text, err := os.ReadFile(textFile)
	require.NoError(r.t, err)
	o.text = string(text)
	return o
}

// execute runs a command with an empty directory.
func execute(command, dir, textFile string) error {
	if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o755)); err != nil {
		return err
	}
	text, err := os.Create(textFile)
	if err != nil {
		return err
	}
	cmd := exec.Command("sh", "-c", command)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = root, append(os.Environ(), "OUT="+dir), text, text
	return errors.Join(cmd.Run(), text.Close())
}

func TestRunnerResumes(t *testing.T) {
	dir, here := t.TempDir(), benchmarks.Machine{Commit: "0123456789"}
	const count = `echo run >>"$OUT/../count" && wc -l <"$OUT/../count"`
	runs := func(name, command string) float64 { return newRunner(t, dir, here).run(name, command).number(`(\d+)`) }

	require.EqualValues(t, 1, runs("first", count))
	require.EqualValues(t, 1, runs("first", count))
	require.EqualValues(t, 2, runs("second", count))
	require.EqualValues(t, 3, runs("first", count+" # with other flags"))
}

func TestRunnerKeepsOneOrigin(t *testing.T) {
	dir, first := t.TempDir(), benchmarks.Machine{Commit: "0123456789", CPU: "fast"}
	require.NoError(t, newRunner(t, dir, first).checkOrigin())

	for _, other := range []benchmarks.Machine{
		{Commit: "0123456789+dirty", CPU: "fast"},
		{Commit: "9876543210", CPU: "fast"},
		{Commit: "0123456789", CPU: "slow"},
	} {
		r := newRunner(t, dir, other)
		require.Error(t, r.checkOrigin(), "%+v", other)
		require.Equal(t, describe(first), r.origin)
	}
}
