package offline

import (
	"context"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/internal/store/logstore/view"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// confirmed leaves out the snapshots that f+1 members may have invented (spec C7). Lost ones stay, for their warning.
func (s *saver) confirmed(ctx context.Context, starts []start, dirs []recovery.Files) (list []start, err error) {
	for _, from := range starts {
		ok := len(from.copies) == 0 || from.cert.Root == s.Trust
		if !ok {
			if ok, err = s.hasCheckpoint(ctx, &from.copies[0].Manifest, dirs); err != nil {
				return nil, err
			}
		}
		if ok {
			list = append(list, from)
		} else {
			s.Warn("a snapshot is not used: %v", backup.UnconfirmedError{Cert: from.cert})
		}
	}
	return list, nil
}

// hasCheckpoint reports whether any directory has a checkpoint certificate that matches a manifest. Releases up to 0.5
// keep it only in the log.
func (s *saver) hasCheckpoint(ctx context.Context, m *snapshot.Manifest, dirs []recovery.Files) (found bool, err error) {
	seq := m.Point.Seq
	found = slices.ContainsFunc(s.door.Epochs().Certs(), func(end message.EpochCert) bool { return m.Matches(&end.Stable) }) ||
		slices.ContainsFunc(dirs, func(dir recovery.Files) bool { return dir.ReadCheckpoint(recovery.CheckpointName(seq), m) != nil })
	for _, l := range s.logs {
		for _, segment := range l.segments {
			if found || err != nil || seq < segment.first || seq > segment.last {
				continue
			}
			err = view.ScanSegment(ctx, l.FS, l.Dir, segment.number, func(rec *wal.Found) {
				c, ok := logstore.FactOf(rec.Record).Cert.(*message.CheckpointCert)
				found = found || ok && m.Matches(c) && s.door.CheckpointCert(c) == nil
			})
		}
	}
	return found, err
}
