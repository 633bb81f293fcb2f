//go:build !unix || aix || solaris

package harness

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"syscall"
)

const sigPause, sigResume = syscall.Signal(-1), syscall.Signal(-1)

func isolate(*exec.Cmd) {}

func signalGroup(p *os.Process, s syscall.Signal) error {
	if s != syscall.SIGKILL {
		return errors.ErrUnsupported
	}
	_ = p.Kill() // It fails if the process has ended.
	return nil
}

// Without locks, a killed run cannot be told from a live one, so Clean takes none for its own.
func tryLock(*os.File) error                { return nil }
func owned(fs.FileInfo) bool                { return false }
func createLocked(string) (*os.File, error) { return os.Open(os.DevNull) }
