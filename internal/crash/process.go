package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
)

// process is one start of a replica.
type process struct {
	cmd    *exec.Cmd
	output string       // the file that it writes to
	sent   atomic.Int32 // the last signal that it was sent
	done   chan struct{}
}

// startProcess starts a command and appends its output to a file. It calls stopped if the process exits by itself.
func startProcess(cmd *exec.Cmd, output string, stopped func(why error)) (*process, error) {
	f, err := os.OpenFile(output, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	cmd.Stdout, cmd.Stderr = f, f
	isolate(cmd)
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &process{cmd: cmd, output: output, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		_ = cmd.Wait() // The result is in cmd.ProcessState.
		// A process that has an exit code was not ended by SIGKILL, even if that signal was on its way.
		if sent := syscall.Signal(p.sent.Load()); sent == 0 || sent == syscall.SIGKILL && cmd.ProcessState.Exited() {
			stopped(p.describeExit())
		}
	}()
	return p, nil
}

func (p *process) signal(s syscall.Signal) {
	if p.exited() {
		return
	}
	p.sent.Store(int32(s))
	_ = p.cmd.Process.Signal(s) // It fails only if the process has exited, which startProcess reports.
}

func (p *process) wait() { <-p.done }

func (p *process) exited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// describeExit returns how the process exited and its last lines of output.
func (p *process) describeExit() error {
	output, err := os.ReadFile(p.output)
	if err != nil {
		return fmt.Errorf("%v; %w", p.cmd.ProcessState, err)
	}
	lines := strings.Split(string(bytes.TrimSpace(output)), "\n")
	return fmt.Errorf("%v\n%s", p.cmd.ProcessState, strings.Join(lines[max(0, len(lines)-5):], "\n"))
}

// execute runs a command to its end. If it fails, the error includes its output.
func execute(cmd *exec.Cmd) error {
	isolate(cmd)
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", cmd, err, bytes.TrimSpace(output))
	}
	return nil
}
