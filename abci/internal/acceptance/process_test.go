//go:build linux

package acceptance

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/lab/harness"
)

// process is one start of a program.
type process struct {
	*harness.Process
	file string // has the output of all starts
	from int64  // where the output of this start begins
}

// startProcess starts a command and appends its output to a file. The process does not outlive the test.
func startProcess(t *testing.T, cmd *exec.Cmd, file string) *process {
	p := &process{file: file}
	info, err := os.Stat(file)
	if err == nil {
		p.from = info.Size()
	}
	p.Process, err = harness.StartProcess(cmd, harness.ProcessOptions{Output: file})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Kill()) })
	return p
}

func (p *process) exited() bool { return p.State() != nil }

// killed reports whether SIGKILL has ended the process.
func (p *process) killed() bool {
	return p.exited() && p.State().Sys().(syscall.WaitStatus).Signal() == syscall.SIGKILL
}

// output returns what this start and any later ones have written.
func (p *process) output() string {
	all, err := os.ReadFile(p.file)
	if err != nil {
		return err.Error()
	}
	return string(all[p.from:])
}

func (p *process) said(text string) bool { return strings.Contains(p.output(), text) }

// tail returns the last n lines of the output, without the line that the e2e application writes for each transaction.
func (p *process) tail(n int) string {
	var lines []string
	for line := range strings.Lines(p.output()) {
		if !strings.Contains(line, "app-side mempool") {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines[max(0, len(lines)-n):], "")
}
