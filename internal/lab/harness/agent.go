package harness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twothirds-bft/twothirds/internal/lab/harness/network"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

// agent does everything for one replica on its host. Its exported methods are called through net/rpc, which accepts
// aliases of structs but no unexported types as arguments.
type agent struct {
	ctx     context.Context // ends when the agent stops
	cancel  context.CancelFunc
	space   *workspace
	enter   func(func() error) error
	carrier carrier
	exits   chan string

	// Hello sets these.
	id               int
	home, out, admin string
	web              http.Transport

	acting sync.Mutex // held while the process or the files change
	disk   bool

	mu      sync.Mutex
	process *Process      // the newest, or nil
	spent   time.Duration // the CPU time of the earlier ones
}

// none is the argument or result of a call that needs none.
type none = bool

// ballastName is the file that fills a disk.
const ballastName = "harness.ballast"

func newAgent(space *workspace, via carrier) *agent {
	a := &agent{space: space, enter: directly, carrier: via, exits: make(chan string, 64)}
	a.ctx, a.cancel = context.WithCancel(context.Background())
	if s, ok := via.(*network.Switch); ok {
		a.enter = func(f func() error) error { return s.Do(a.id, f) }
	}
	return a
}

// act runs one change at a time, and none after stop. f gets the newest process, or nil.
func (a *agent) act(f func(*Process) error) error {
	a.acting.Lock()
	defer a.acting.Unlock()
	if a.ctx.Err() != nil {
		return errors.New("the run has ended")
	}
	return f(a.process)
}

// stop kills the replica, and waits for the change in progress.
func (a *agent) stop() error {
	a.cancel()
	a.acting.Lock()
	defer a.acting.Unlock()
	a.web.CloseIdleConnections()
	return a.kill(a.process)
}

func (a *agent) kill(p *Process) error {
	if p == nil {
		return nil
	}
	return errors.Join(p.Signal(syscall.SIGKILL), killMarked(mark(a.home)), p.Kill())
}

type file = struct {
	Name string // relative to the run's directory, with slashes
	Mode fs.FileMode
	Data []byte
}

type installation = struct {
	Wipe, Disk bool // first empty the replica's directory; then make it a disk
	Files      []file
}

func (a *agent) Install(in installation, _ *none) error {
	return a.act(func(*Process) error {
		err := errors.Join(os.MkdirAll(a.home, 0o700), os.MkdirAll(a.out, 0o700))
		if err == nil && in.Wipe {
			err = empty(a.home, "")
		}
		if err == nil && in.Disk {
			a.disk, err = true, createDisk(a.home)
		}
		for _, f := range in.Files {
			path := filepath.Join(a.space.dir, f.Name)
			switch {
			case err != nil:
			case f.Mode.IsDir():
				err = os.MkdirAll(path, f.Mode)
			default:
				err = os.WriteFile(path, f.Data, f.Mode)
			}
		}
		if err == nil && a.disk {
			err = syncDisk(a.home) // The files must survive a power failure.
		}
		return err
	})
}

func (a *agent) expand(texts ...string) (expanded []string) {
	r := strings.NewReplacer("{id}", fmt.Sprint(a.id), "{dir}", a.home, "{config}", filepath.Join(a.home, "node.toml"), "{out}", a.out)
	for _, text := range texts {
		expanded = append(expanded, r.Replace(text))
	}
	return expanded
}

type launch = struct {
	Program   string
	Args, Env []string
	Quota     float64
}

func (a *agent) command(ctx context.Context, l launch) *exec.Cmd {
	self, _ := os.Executable() // Without it, the start fails.
	cmd := exec.CommandContext(ctx, cmp.Or(l.Program, self), a.expand(l.Args...)...)
	cmd.Dir = a.home
	cmd.Env = append(append(cmd.Environ(), a.expand(l.Env...)...), mark(a.home))
	return cmd
}

func (a *agent) Start(l launch, _ *none) error {
	return a.act(func(old *Process) error {
		if old != nil && old.State() == nil {
			return errors.New("it is running already")
		}
		p, err := StartProcess(a.command(a.ctx, l), ProcessOptions{Output: a.home + ".out", Quota: l.Quota, enter: a.enter, Exited: func(why error) {
			select {
			case a.exits <- why.Error():
			case <-a.ctx.Done():
			}
		}})
		if errors.Is(err, fs.ErrPermission) && strings.HasPrefix(l.Program, a.space.dir) {
			return fmt.Errorf("%w; if the run's directory forbids executables (noexec), choose another with --temp-dir", err)
		}
		if err != nil {
			return err
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		a.process = p
		if old != nil {
			cpu, _, _ := old.Usage()
			a.spent += cpu
		}
		return nil
	})
}

// InitLog does what `twothirds log init` does.
func (a *agent) InitLog(learner bool, _ *none) error {
	return a.act(func(*Process) error {
		n, err := setup.ReadNode(filepath.Join(a.home, "node.toml"))
		if err != nil {
			return err
		}
		return n.InitLog(a.ctx, learner, slog.New(slog.DiscardHandler))
	})
}

// NextExit returns why the replica stopped by itself, or "" after a heartbeat's time.
func (a *agent) NextExit(_ none, why *string) error {
	select {
	case *why = <-a.exits:
	case <-time.After(heartbeat):
	case <-a.ctx.Done():
	}
	return a.ctx.Err()
}

func (a *agent) Run(l launch, output *[]byte) (err error) {
	*output, err = execute(a.command(a.ctx, l), ProcessOptions{enter: a.enter})
	return err
}

func (a *agent) Kill(none, *none) error   { return a.act(a.kill) }
func (a *agent) Crash(none, *none) error  { return a.running(a.kill) }
func (a *agent) Stop(none, *none) error   { return a.running((*Process).Stop) }
func (a *agent) Pause(none, *none) error  { return a.running((*Process).Pause) }
func (a *agent) Resume(none, *none) error { return a.running((*Process).Resume) }

func (a *agent) running(f func(*Process) error) error {
	return a.act(func(p *Process) error {
		if p == nil || p.State() != nil {
			return ErrNotRunning
		}
		return f(p)
	})
}

// PowerFail sends the signal first, because a process that outlived its file system would see errors that no power
// failure causes. The file system stops before the process has exited, so that a sync in progress is cut short.
func (a *agent) PowerFail(none, *none) error {
	return a.act(func(p *Process) error {
		if p != nil {
			_ = p.Signal(syscall.SIGKILL) // kill reports a failure.
		}
		return cutPower(a.home, func() error { return a.kill(p) })
	})
}

func (a *agent) FillDisk(none, *none) error {
	return a.act(func(*Process) error { return fillDisk(a.home) })
}

func (a *agent) FreeDisk(none, *none) error {
	return a.act(func(*Process) error {
		// Without the sync, a power failure would bring the file back.
		return errors.Join(os.RemoveAll(filepath.Join(a.home, ballastName)), syncDisk(a.home))
	})
}

type usage = struct {
	CPU      time.Duration
	Resident uint64
	Known    bool
}

func (a *agent) Usage(_ none, u *usage) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	u.Known = true
	if a.process != nil {
		u.CPU, u.Resident, u.Known = a.process.Usage()
	}
	u.CPU += a.spent
	return nil
}

type section = struct {
	Name   string
	Offset int64
}

func (a *agent) Read(s section, data *[]byte) (err error) {
	path := a.expand(s.Name)[0]
	if !filepath.IsAbs(path) {
		path = filepath.Join(a.out, path)
	}
	if *data, err = readFrom(path, s.Offset); errors.Is(err, fs.ErrNotExist) {
		return fs.ErrNotExist
	}
	return err
}
