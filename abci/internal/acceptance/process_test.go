//go:build linux

package acceptance

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// process is one start of a program.
type process struct {
	cmd  *exec.Cmd
	file string // has the output of all starts
	from int64  // where the output of this start begins
	done chan struct{}
}

// startProcess starts a command and appends its output to a file. The process does not outlive the test.
func startProcess(t *testing.T, cmd *exec.Cmd, file string) *process {
	f, err := os.OpenFile(file, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	require.NoError(t, err)
	defer f.Close()
	info, err := f.Stat()
	require.NoError(t, err)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = f, f, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(t, cmd.Start())
	p := &process{cmd: cmd, file: file, from: info.Size(), done: make(chan struct{})}
	go func() {
		defer close(p.done)
		_ = cmd.Wait() // the result is in cmd.ProcessState
	}()
	t.Cleanup(func() {
		p.signal(syscall.SIGKILL)
		<-p.done
	})
	return p
}

// signal does nothing if the process has exited.
func (p *process) signal(s syscall.Signal) { _ = p.cmd.Process.Signal(s) }

func (p *process) exited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// killed reports whether SIGKILL has ended the process.
func (p *process) killed() bool {
	return p.exited() && p.cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() == syscall.SIGKILL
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
