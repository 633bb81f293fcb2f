package wal

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// syncData uses fdatasync, which avoids the journal entry for a new modification time.
func syncData(f *os.File) error {
	fd := int(f.Fd())
	if fd < 0 { // the system would return EBADF, which looks like a sync that has lost data
		return &os.PathError{Op: "fdatasync", Path: f.Name(), Err: os.ErrClosed}
	}
	return os.NewSyscallError("fdatasync", uninterrupted(func() error { return unix.Fdatasync(fd) }))
}

// preallocate extends the file, so that later syncs need not write its size and block allocation. Without support by
// the file system, syncs are only slower.
func preallocate(f *os.File, offset, length int64) error {
	err := uninterrupted(func() error { return unix.Fallocate(int(f.Fd()), 0, offset, length) })
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOSYS) {
		return nil
	}
	return os.NewSyscallError("fallocate", err)
}

// uncache implements cachedFile.
func (f osFile) uncache() { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) }

// uninterrupted repeats a system call that a signal interrupted, as package os does.
func uninterrupted(call func() error) error {
	for {
		if err := call(); err != unix.EINTR { //nolint:errorlint // an errno as the call returned it
			return err
		}
	}
}

// unshared implements removedFile. Linux grants a write lease only if no other descriptor or mapping refers to the
// file. The lease is released at once: a file without a name gets no new readers.
func (f osFile) unshared() bool {
	var s unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &s); err != nil || s.Nlink > 0 {
		return false
	}
	if _, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		return false
	}
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK)
	return err == nil
}
