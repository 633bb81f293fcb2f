package harness

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	patience  = time.Minute // A condition that takes longer to come true is a failure.
	pollEvery = 100 * time.Millisecond
)

// ProcessOptions configure StartProcess. All are optional.
type ProcessOptions struct {
	Output string          // a file to which those output streams are appended that the command does not redirect
	Quota  float64         // the cores that the process may use; needs Linux and the right to create a control group
	Exited func(why error) // called before Done is closed if the process ends without SIGKILL, SIGTERM or SIGINT from Signal

	// enter calls a function on a thread that is in a network namespace.
	enter func(func() error) error
}

// Process is a supervised child process. It leads a process group, so an interrupt at the terminal does not reach it,
// and its children end with it. On Linux it dies with this program. It is safe for concurrent use.
type Process struct {
	cmd    *exec.Cmd
	output string
	sent   atomic.Int32                    // the last signal that asked it to end
	state  atomic.Pointer[os.ProcessState] // set before the exit is reported
	done   chan struct{}
	leak   error // why its control group remains; set before done is closed
}

// StartProcess starts a command, which may have pipes. The caller must not call its Wait method.
func StartProcess(cmd *exec.Cmd, o ProcessOptions) (*Process, error) {
	if o.Output != "" {
		f, err := os.OpenFile(o.Output, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		cmd.Stdout, cmd.Stderr = cmp.Or[io.Writer](cmd.Stdout, f), cmp.Or[io.Writer](cmd.Stderr, f)
	}
	isolate(cmd)
	cmd.WaitDelay = cmp.Or(cmd.WaitDelay, 10*time.Second) // A grandchild may hold a pipe.
	if o.enter == nil {
		o.enter = directly
	}
	p, started := &Process{cmd: cmd, output: o.Output, done: make(chan struct{})}, make(chan error, 2)
	go func() { started <- o.enter(func() error { return p.supervise(o, started) }) }()
	if err := <-started; err != nil {
		return nil, err
	}
	return p, nil
}

func directly(f func() error) error { return f() }

// supervise returns when the process has ended. It keeps its thread, whose end the kernel takes for the parent's death.
func (p *Process) supervise(o ProcessOptions, started chan<- error) (err error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer close(p.done)
	if err := p.cmd.Start(); err != nil {
		return err
	}
	if o.Quota > 0 {
		err = confine(p.Pid(), o.Quota)
		defer func() { p.leak = release(p.Pid()) }()
	}
	if err == nil {
		started <- nil
	} else {
		_ = p.Signal(syscall.SIGKILL)
	}
	_ = p.cmd.Wait() // The result is in ProcessState.
	_ = signalGroup(p.cmd.Process, syscall.SIGKILL)
	p.state.Store(p.cmd.ProcessState)
	// A process that has an exit code was not ended by SIGKILL, even if that signal was on its way.
	sent := syscall.Signal(p.sent.Load())
	if o.Exited != nil && (sent == 0 || sent == syscall.SIGKILL && p.cmd.ProcessState.Exited() && runtime.GOOS != "windows") {
		o.Exited(p.describeExit())
	}
	return err
}

// Pid returns the process id.
func (p *Process) Pid() int { return p.cmd.Process.Pid }

// Done is closed when the process has ended.
func (p *Process) Done() <-chan struct{} { return p.done }

// State returns how the process ended, or nil while it runs.
func (p *Process) State() *os.ProcessState { return p.state.Load() }

// Signal sends a signal to the process and its children. It does nothing if the process has ended.
func (p *Process) Signal(s syscall.Signal) error {
	if p.State() != nil {
		return nil
	}
	if s == syscall.SIGKILL || s == syscall.SIGTERM || s == syscall.SIGINT {
		p.sent.Store(int32(s))
	}
	return signalGroup(p.cmd.Process, s)
}

// Wait waits until the process has ended. Unless its status is 0, the error has that status and its last output.
func (p *Process) Wait() error {
	<-p.done
	if p.cmd.ProcessState.Success() {
		return p.leak
	}
	return p.describeExit()
}

// Kill kills the process and waits until it has ended.
func (p *Process) Kill() error {
	if err := p.Signal(syscall.SIGKILL); err != nil {
		return err
	}
	<-p.done
	return p.leak
}

// Stop sends SIGTERM and then acts like Wait. It kills a process that still runs after a minute.
func (p *Process) Stop() error {
	if err := errors.Join(p.Signal(syscall.SIGTERM), p.Signal(sigResume)); err != nil {
		return err
	}
	select {
	case <-p.done:
		return p.Wait()
	case <-time.After(patience):
		return errors.Join(fmt.Errorf("still running %v after SIGTERM", patience), p.Kill())
	}
}

// Pause suspends the process, and waits until the system shows that.
func (p *Process) Pause() error { return p.suspend(sigPause, true) }

// Resume undoes Pause.
func (p *Process) Resume() error { return p.suspend(sigResume, false) }

func (p *Process) suspend(s syscall.Signal, want bool) error {
	if err := p.Signal(s); err != nil {
		return err
	}
	return await(context.Background(), func() (bool, error) {
		is, err := paused(p.Pid())
		if err != nil || is == want {
			return true, err
		}
		return false, fmt.Errorf("signal %q has no effect on process %d", s, p.Pid())
	})
}

// Usage returns the CPU time that the process has used, and its resident memory in bytes, which is 0 once it has ended.
// Only Linux tells them for a running process.
func (p *Process) Usage() (cpu time.Duration, resident uint64, ok bool) {
	cpu, resident, ok = usageOf(p.Pid())
	if s := p.State(); s != nil {
		return s.UserTime() + s.SystemTime(), 0, true
	}
	return cpu, resident, ok
}

// describeExit returns how the process ended and its last lines of output.
func (p *Process) describeExit() error {
	output, _ := readFrom(p.output, -4<<10) // There may be no file.
	lines := strings.Split(string(bytes.TrimSpace(output)), "\n")
	return errors.New(strings.TrimSpace(fmt.Sprintf("%v\n%s", p.cmd.ProcessState, strings.Join(lines[max(0, len(lines)-5):], "\n"))))
}

// readMax is the most that one call reads of a file or an answer.
const readMax = 16 << 20

// readFrom reads up to readMax bytes of a file. A negative offset counts from its end.
func readFrom(path string, offset int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && offset < 0 {
		offset = max(0, info.Size()+offset)
	}
	return io.ReadAll(io.NewSectionReader(f, offset, readMax))
}

// Execute runs a command to its end as a Process, and returns its output. If it fails, the error includes the output.
func Execute(cmd *exec.Cmd) ([]byte, error) { return execute(cmd, ProcessOptions{}) }

func execute(cmd *exec.Cmd, o ProcessOptions) ([]byte, error) {
	var output bytes.Buffer
	cmd.Stdout, cmd.Stderr = &output, &output
	p, err := StartProcess(cmd, o)
	if err == nil {
		err = p.Wait()
	}
	if err != nil {
		err = fmt.Errorf("%v: %w\n%s", cmd, err, bytes.TrimSpace(output.Bytes()))
	}
	return output.Bytes(), err
}

// await calls try until it is done, and returns its error. While try is not done, its error says what is missing. If
// ctx has no deadline, await gives up after patience.
func await(ctx context.Context, try func() (done bool, err error)) error {
	ctx, cancel := bound(ctx)
	defer cancel()
	var missing error
	for pause := time.Millisecond; ; pause = min(2*pause, pollEvery) {
		done, err := try()
		if done {
			return err
		}
		if missing == nil || ctx.Err() == nil { // An attempt that was cut short says little.
			missing = err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", context.Cause(ctx), missing)
		case <-time.After(pause):
		}
	}
}

// bound gives a context a deadline if it has none.
func bound(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeoutCause(ctx, patience, fmt.Errorf("timed out after %v", patience))
}
