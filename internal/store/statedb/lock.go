package statedb

import (
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"syscall"

	"github.com/twothirds-bft/twothirds/storage"
)

// lockedError matches storage.ErrLocked, whose own text speaks of a log.
type lockedError struct{ dir string }

func (e lockedError) Error() string {
	return fmt.Sprintf("the state in %s is locked; check whether its replica is running, or a command is reading it", e.dir)
}

func (lockedError) Unwrap() error { return storage.ErrLocked }

// explainLock interprets a failure of vfs.FS.Lock.
func explainLock(dir string, err error) error {
	if isHeld(err) {
		return lockedError{dir}
	}
	return fmt.Errorf("lock the state in %s: %w", dir, err)
}

// isHeld reports whether somebody else holds the lock, for which Pebble has no error of its own.
func isHeld(err error) bool {
	const sharingViolation = syscall.Errno(32)
	if runtime.GOOS == "windows" {
		return errors.Is(err, sharingViolation)
	}
	if _, opening := errors.AsType[*fs.PathError](err); opening {
		return false
	}
	return errors.Is(err, syscall.EAGAIN) || errors.Is(err, syscall.EACCES) || err.Error() == "lock held by current process"
}
