package statedb

import (
	"cmp"
	"io/fs"
	"math"
	"os"
)

// FreeBytes returns the free space on the database's disk, if that is known. Any goroutine may call it.
func (d *DB) FreeBytes() (free int64, known bool) {
	if d.fs == nil {
		return 0, false
	}
	usage, err := d.fs.GetDiskUsage(d.path(""))
	return int64(min(usage.AvailBytes, math.MaxInt64)), err == nil && usage.TotalBytes > 0
}

// UsedBytes returns the size of the files in the database's directory. Any goroutine may call it.
func (d *DB) UsedBytes() (used int64) {
	_ = fs.WalkDir(os.DirFS(cmp.Or(d.pinned, d.dir)), ".", func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return nil //nolint:nilerr // Pebble removes files all the time
		}
		if info, err := entry.Info(); err == nil {
			used += info.Size()
		}
		return nil
	})
	return used
}
