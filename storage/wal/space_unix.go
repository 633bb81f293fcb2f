//go:build linux || darwin || freebsd

package wal

import "golang.org/x/sys/unix"

// FreeBytes implements spaceReporter.
func (osFS) FreeBytes(dir string) (int64, bool) {
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil || s.Blocks == 0 { // some file systems report only zeros
		return 0, false
	}
	return int64(s.Bavail) * int64(s.Bsize), true //nolint:unconvert // the types differ between systems
}
