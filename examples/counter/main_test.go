package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/server/setup/setuptest"
)

// Four processes count. They continue after all were killed, and after one has lost its log. SIGTERM stops them
// gracefully.
func TestCounter(t *testing.T) {
	longtest.Only(t)
	dir := t.TempDir()
	build := exec.CommandContext(t.Context(), "go", "build", "-o", dir, ".", "./add")
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.NoError(t, setuptest.Write(filepath.Join(dir, "net"), 4))
	command := func(name string, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), filepath.Join(dir, name), args...)
		cmd.Dir, cmd.Stderr = dir, os.Stderr
		return cmd
	}
	var replicas [4]*harness.Process
	start := func(i int, args ...string) {
		if i > 0 { // replica 0 is the default
			args = append(args, "-config", fmt.Sprintf("net/replica%d/node.toml", i))
		}
		replicas[i], err = harness.StartProcess(command("counter", args...), harness.ProcessOptions{})
		require.NoError(t, err)
	}
	add := func(want string) {
		sum, err := command("add").Output()
		require.NoError(t, err)
		require.Equal(t, want, string(sum))
	}
	for _, want := range []string{"1\n", "2\n"} {
		for i := range replicas {
			start(i)
		}
		add(want)
		for _, r := range replicas {
			require.NoError(t, r.Kill())
		}
	}

	require.NoError(t, os.RemoveAll(filepath.Join(dir, "net", "replica3", "log")))
	start(3)
	require.Error(t, replicas[3].Wait(), "a replica without its log needs -learn")
	start(3, "-learn")
	for i := range 3 {
		start(i)
	}
	add("3\n")
	require.Eventually(t, func() bool {
		_, err := os.Stat(filepath.Join(dir, "net", "replica3", "log"))
		return err == nil
	}, time.Minute, 10*time.Millisecond, "the learner creates a log")
	for i, r := range replicas {
		require.NoError(t, r.Signal(syscall.SIGTERM))
		err := r.Wait()
		if i < 3 { // the learner is not needed for a result, so it may still have been starting
			require.NoError(t, err)
		}
	}
}
