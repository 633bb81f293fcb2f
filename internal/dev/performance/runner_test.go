package performance

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

// runner runs each command once, and keeps its output in a directory that belongs to one commit and one machine.
type runner struct {
	t      testing.TB
	dir    string
	here   func() benchmarks.Machine
	origin string // the commit and the machine of the outputs
}

// thisMachine has the current commit, whereas benchmarks.ThisMachine has the one at which this program began.
func thisMachine() benchmarks.Machine {
	m := benchmarks.ThisMachine()
	const ask = `git rev-parse HEAD && if [ -n "$(git status --porcelain)" ]; then echo +dirty; fi`
	m.Commit = "unknown"
	if answer, err := exec.Command("sh", "-c", ask).Output(); err == nil {
		m.Commit = strings.ReplaceAll(string(answer), "\n", "")
	}
	return m
}

func describe(m benchmarks.Machine) string {
	return fmt.Sprintf("commit %.8s with %s, on %s/%s with %d cores of %s", m.Commit, m.Go, m.OS, m.Arch, m.Cores, m.CPU)
}

func newRunner(t testing.TB, dir string, here func() benchmarks.Machine) *runner {
	dir, err := filepath.Abs(dir)
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(dir, 0o755))
	origin, err := os.ReadFile(filepath.Join(dir, "origin.txt"))
	if errors.Is(err, fs.ErrNotExist) {
		origin = []byte(describe(here()))
		err = os.WriteFile(filepath.Join(dir, "origin.txt"), origin, 0o644)
	}
	require.NoError(t, err)
	return &runner{t: t, dir: dir, here: here, origin: string(origin)}
}

// checkOrigin fails if a new output would not belong with the others.
func (r *runner) checkOrigin() error {
	switch here := r.here(); {
	case strings.HasSuffix(here.Commit, "+dirty"), here.Commit == "unknown":
		return fmt.Errorf("the commit is %s; commit or remove your changes", here.Commit)
	case describe(here) != r.origin:
		return fmt.Errorf("%s has outputs of %s, but this is %s; remove that directory", r.dir, r.origin, describe(here))
	}
	return nil
}

// warning matches a line in which a command doubts its own figures.
var warning = regexp.MustCompile(`(?m)^\s*warning: .*`)

// run returns the output of a shell command, which runs in the root of the repository unless an earlier run has
// succeeded. The command may save files in the directory $OUT.
func (r *runner) run(name, command string) output {
	o := output{t: r.t, command: command, dir: filepath.Join(r.dir, name)}
	textFile, doneFile := filepath.Join(o.dir, "output.txt"), filepath.Join(o.dir, "command.txt")
	if done, _ := os.ReadFile(doneFile); string(done) != command {
		require.NoError(r.t, r.checkOrigin())
		r.t.Logf("%s: %s", name, command)
		require.NoError(r.t, execute(command, o.dir, textFile), "see %s", textFile)
		require.NoError(r.t, r.checkOrigin(), "the working tree changed during the command")
		require.NoError(r.t, os.WriteFile(doneFile, []byte(command), 0o644))
	}
	text, err := os.ReadFile(textFile)
	require.NoError(r.t, err)
	o.text = string(text)
	if warnings := warning.FindAllString(o.text, -1); warnings != nil {
		r.t.Errorf("remove %s to repeat its command, which warned:\n%s", o.dir, strings.Join(warnings, "\n"))
	}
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

func on(m benchmarks.Machine) func() benchmarks.Machine {
	return func() benchmarks.Machine { return m }
}

func TestRunnerResumes(t *testing.T) {
	dir, here := t.TempDir(), on(benchmarks.Machine{Commit: "0123456789"})
	const count = `echo run >>"$OUT/../count" && wc -l <"$OUT/../count"`
	runs := func(name, command string) float64 { return newRunner(t, dir, here).run(name, command).number(`(\d+)`) }

	require.EqualValues(t, 1, runs("first", count))
	require.EqualValues(t, 1, runs("first", count))
	require.EqualValues(t, 2, runs("second", count))
	require.EqualValues(t, 3, runs("first", count+" # with other flags"))
}

func TestRunnerKeepsOneOrigin(t *testing.T) {
	first := benchmarks.Machine{Commit: "0123456789", CPU: "fast"}
	dir, now := t.TempDir(), first
	running := newRunner(t, dir, func() benchmarks.Machine { return now })
	require.NoError(t, running.checkOrigin())

	for _, now = range []benchmarks.Machine{
		{Commit: "0123456789+dirty", CPU: "fast"},
		{Commit: "9876543210", CPU: "fast"},
		{Commit: "0123456789", CPU: "slow"},
	} {
		resumed := newRunner(t, dir, on(now))
		require.Error(t, running.checkOrigin(), "%+v", now)
		require.Error(t, resumed.checkOrigin(), "%+v", now)
		require.Equal(t, describe(first), resumed.origin)
	}
}

// errorCounter is a test that counts its errors instead of failing.
type errorCounter struct {
	testing.TB

	count int
}

func (c *errorCounter) Errorf(string, ...any) { c.count++ }

func TestRunnerReportsWarnings(t *testing.T) {
	errs := &errorCounter{TB: t}
	r := newRunner(errs, t.TempDir(), on(benchmarks.Machine{Commit: "0123456789"}))

	r.run("calm", "echo 5 operations without a warning: none failed")
	require.Zero(t, errs.count)
	r.run("warned", "echo 5 operations; echo warning: 2 failed")
	require.Equal(t, 1, errs.count)
	r.run("warned", "echo 5 operations; echo warning: 2 failed")
	require.Equal(t, 2, errs.count, "a saved output still has its warning")
}
