//go:build unix && !aix && !solaris

package harness

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"runtime"
	"syscall"
)

const sigPause, sigResume = syscall.SIGSTOP, syscall.SIGCONT

func isolate(cmd *exec.Cmd) {
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, &syscall.SysProcAttr{})
	cmd.SysProcAttr.Setpgid = true
	dieWithParent(cmd.SysProcAttr)
}

func signalGroup(p *os.Process, s syscall.Signal) error {
	if err := syscall.Kill(-p.Pid, s); !groupEnded(err, runtime.GOOS) {
		return err
	}
	return nil
}

// groupEnded reports whether a signal has failed because its process group has ended. macOS returns EPERM while the
// group has only zombies. On Linux, that error means that a process is alive and was not signalled.
func groupEnded(err error, system string) bool {
	return errors.Is(err, syscall.ESRCH) || errors.Is(err, syscall.EPERM) && system != "linux"
}

// tryLock locks a file until it is closed or the process ends.
func tryLock(f *os.File) error { return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) }

// owned reports whether a file belongs to the user of this process.
func owned(info fs.FileInfo) bool { return int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid() }

// createLocked creates a file that gets its name only once it is locked.
func createLocked(path string) (*os.File, error) {
	f, err := os.Create(path + ".new")
	if err != nil {
		return nil, err
	}
	if err := errors.Join(tryLock(f), os.Rename(f.Name(), path)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
