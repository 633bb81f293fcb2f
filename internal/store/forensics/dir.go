package forensics

import (
	"context"

	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/internal/store/logstore/view"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// dir is a log on a disk, of which only the intact records count.
type dir struct {
	ctx  context.Context
	fs   wal.FS
	path string
}

// Dir returns the log in a directory. Reading it neither locks nor changes anything, and ends with ctx.
func Dir(ctx context.Context, fs wal.FS, path string) Log { return dir{ctx, fs, path} }

func (d dir) All(visit func(uint64, *core.Record)) error {
	return view.Scan(d.ctx, d.fs, d.path, func(rec *wal.Found) bool {
		visit(rec.Segment, new(logstore.Skim(rec.Record)))
		return true
	})
}

func (d dir) Segment(number uint64, visit func(*core.Record)) error {
	return view.ScanSegment(d.ctx, d.fs, d.path, number, func(rec *wal.Found) { visit(new(logstore.Skim(rec.Record))) })
}
