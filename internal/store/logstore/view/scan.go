package view

import (
	"context"
	"errors"
	"slices"

	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// Scan calls visit for each intact record of a log, until it returns false. Damage is no error.
func Scan(ctx context.Context, fs wal.FS, dir string, visit func(*wal.Found) bool) error {
	r, err := wal.NewReader(dir, wal.Options{FS: fs, SkipDamaged: true})
	if err != nil {
		return err
	}
	for rec, err := range r.All() {
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, storage.ErrCorrupt):
		case err != nil:
			return err
		case !visit(&rec):
			return nil
		}
	}
	return nil
}

// ScanSegment is like Scan for one segment.
func ScanSegment(ctx context.Context, fs wal.FS, dir string, number uint64, visit func(*wal.Found)) error {
	return Scan(ctx, fromSegment{fs, number}, dir, func(rec *wal.Found) bool {
		if rec.Segment == number {
			visit(rec)
		}
		return rec.Segment == number
	})
}

// fromSegment is a file system that lists only one segment and the next, whose header says where the first one ends.
type fromSegment struct {
	wal.FS

	number uint64
}

func (f fromSegment) List(dir string) ([]string, error) {
	names, err := f.FS.List(dir)
	this, next := wal.SegmentName(f.number), wal.SegmentName(f.number+1)
	return slices.DeleteFunc(names, func(name string) bool { return name != this && name != next }), err
}
