package pbft

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
	"github.com/twothirds-bft/twothirds/storage"
)

const deletedRunbook = "docs/recovery.md#files-are-deleted-under-a-running-replica"

// deleted describes a file that a restart would need and not find, or returns "" (ADR 144). Lost snapshots are not
// among those, because the replica replaces them (spec C8). It asks for a new one when a segment is lost.
func (r *Replica) deleted(hasSnapshot bool) string {
	path, newest := r.missingSegment()
	if path != "" && !r.lackedSegment { // a backup or a restart then needs none of the lost blocks
		r.snapshots.Update(func(m *transfer.Machine) { m.Lost(0) })
	}
	r.lackedSegment = path != ""
	if newest {
		return fmt.Sprintf("%s has been deleted or replaced, so a restart would lose the replica's votes; "+
			"do not stop it before you have followed %s", path, deletedRunbook)
	}
	if state := r.life.Measures.State(); path == "" && state != nil {
		path = state.Missing()
	}
	if app, ok := r.cfg.Application.(interface{ MissingFile() string }); ok && path == "" {
		path = app.MissingFile()
	}
	if path == "" && r.hadOrigin && !hasSnapshot && !r.hasOrigin() {
		path = "files/" + recovery.OriginFile
	}
	if path == "" {
		return ""
	}
	return fmt.Sprintf("%s has been deleted or replaced; the replica's votes are safe, but a restart may need its peers, so first see %s", path, deletedRunbook)
}

// missingSegment is wal.Log.Missing, if the log has such a method.
func (r *Replica) missingSegment() (path string, newest bool) {
	if log, ok := r.cfg.Log.(interface{ Missing() (string, bool) }); ok {
		return log.Missing()
	}
	return "", false
}

// hasOrigin reports whether the log has, or may have, the backup on which the cluster was founded.
func (r *Replica) hasOrigin() bool {
	files, ok := r.cfg.Log.(storage.Files)
	if !ok || r.cfg.Genesis.Origin == nil {
		return false
	}
	names, err := files.FileNames()
	return err != nil || slices.Contains(names, recovery.OriginFile)
}
