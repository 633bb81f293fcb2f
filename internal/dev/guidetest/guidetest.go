//go:build unix

// Package guidetest runs the commands of a Markdown page, and checks their output.
package guidetest

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/loopback"
)

// Follow runs the sh blocks of a page in one shell in an empty directory, as if a reader pasted them. A text block
// holds the output of the block before it, with "..." for omitted parts. Unless running is nil, Follow calls it after
// each block that leaves replicas running. env is added to the shell's environment.
func Follow(t *testing.T, page []byte, running func(ctx context.Context, dir, commands string), env ...string) {
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```\n(?:\n```text\n(.*?)```)?").FindAllStringSubmatch(withFreePorts(t, string(page)), -1)
	require.NotEmpty(t, blocks)

	// A guide may compile for minutes. It gets all of the test's time, except for what it takes to stop and report.
	ctx := t.Context()
	if deadline, ok := t.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-10*time.Second))
		defer cancel()
	}
	dir := t.TempDir()
	paste := startShell(ctx, t, dir, env)
	for _, block := range blocks {
		commands, want := block[1], block[2]
		pattern := strings.NewReplacer(`\.\.\.`+"\n", `(.*\n)*`, " "+`\.\.\.`, ` .*`).Replace(regexp.QuoteMeta(want))
		require.Regexp(t, `^`+pattern+`$`, paste(commands), commands)
		if running != nil && paste("jobs -r") != "" {
			running(ctx, dir, commands)
		}
	}
	require.Empty(t, paste("jobs -r"), "the guide must stop its replicas")
}

// withFreePorts replaces the ports 760x and 770x in text with free ones.
func withFreePorts(t *testing.T, text string) string {
	ports, err := loopback.Listen(30)
	require.NoError(t, err)
	defer ports.Close()
	tens := ports[0].Addr().(*net.TCPAddr).Port/10 + 1
	return strings.NewReplacer(":760", fmt.Sprint(":", tens), ":770", fmt.Sprint(":", tens+1),
		"port 760", fmt.Sprint("port ", tens), "port 770", fmt.Sprint("port ", tens+1)).Replace(text)
}

// startShell starts Bash in dir. The returned function runs commands and returns their standard output. It fails the
// test if a command fails.
func startShell(ctx context.Context, t *testing.T, dir string, env []string) func(commands string) string {
	ctx, cancel := context.WithCancel(ctx)
	shell := exec.CommandContext(ctx, "bash", "-e")
	shell.Dir, shell.Stderr = dir, t.Output()
	shell.Env = append(os.Environ(), env...)
	// The shell gets its own process group, so that its replicas can be killed with it.
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	shell.Cancel = func() error { return syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) }
	in, err := shell.StdinPipe()
	require.NoError(t, err)
	out, err := shell.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, shell.Start())
	t.Cleanup(func() {
		cancel()
		_ = shell.Cancel() // also if the shell has already exited
		_ = shell.Wait()
		if !t.Failed() {
			return
		}
		logs, _ := filepath.Glob(filepath.Join(dir, "*", "output"))
		deeper, _ := filepath.Glob(filepath.Join(dir, "*", "*", "output"))
		for _, name := range append(logs, deeper...) {
			text, _ := os.ReadFile(name)
			t.Logf("%s:\n%s", name, text)
		}
	})
	output := bufio.NewReader(out)
	return func(commands string) string {
		_, err := io.WriteString(in, commands+"\nprintf '\\0'\n")
		require.NoError(t, err)
		text, err := output.ReadString(0)
		require.NoError(t, err, "these commands failed or timed out:\n%s\noutput:\n%s", commands, text)
		return strings.TrimSuffix(text, "\x00")
	}
}
