package audit

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/store/logstore/view"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// Remains says how far a replica gets without its application's storage and without its peers.
type Remains struct {
	Decided       message.Seq // the newest block that the log shows as decided
	Held          message.Seq // the newest block of a snapshot or a session table
	FromLog       message.Seq // the block that it reaches without its snapshot files
	FromSnapshots message.Seq // the block that it reaches with those for which other members vouch
	Again         uint64      // the recovery generation of its next start

	Chain    message.Digest // of the block that was asked for, or zero if neither the log nor the founding backup shows it
	Shortcut message.Seq    // the newest sound snapshot that spares a start the rules of version 0, or 0
}

// Remains reads the log and the snapshots to their ends, as Verify does. It counts only states from which a program with
// the given oldest version can go on, and looks up the chain digest of a block. It fails if no replica starts on the log.
func (a *Auditor) Remains(ctx context.Context, oldest uint32, block message.Seq) (Remains, error) {
	a.chain.sought.Seq = block
	snapshots, err := a.readAll(ctx)
	if err != nil {
		return Remains{}, err
	}
	if a.Worst >= Refused {
		return Remains{}, fmt.Errorf("the replica cannot start on this log: %s", strings.Join(a.Findings, "; "))
	}
	dir, err := view.Open(wal.OS, a.log.Dir)
	if err != nil {
		return Remains{}, err
	}
	defer dir.Close()
	first, err := a.traceOrigin(ctx, dir)
	if err != nil {
		return Remains{}, fmt.Errorf("files/%s: %w", recovery.OriginFile, err)
	}
	certs, err := recovery.Files{Files: dir}.Certs()
	if err != nil {
		return Remains{}, err
	}

	d := a.planStart(snapshots).disk
	d.App, d.Gaps = recovery.App{Restores: true}, a.chain.gaps(a.Root+1)
	if first < oldest { // the beginning of the history is as good as lost
		d.Backup, d.Gaps = 0, a.chain.gaps(max(a.Root, 1)+1)
	}
	r := Remains{Decided: d.Decided, Again: d.Again, Chain: a.chain.sought.Chain}
	for _, seq := range a.tables {
		r.Held = max(r.Held, seq)
	}
	for _, s := range snapshots {
		r.Held = max(r.Held, s.Seq)
	}
	d.Snapshots = slices.DeleteFunc(d.Snapshots, func(s recovery.Snapshot) bool { return !s.Certified && !s.Confirmed || s.Version < oldest })
	r.Shortcut = shortcut(&d, certs)
	r.FromSnapshots = d.Reachable()
	d.Snapshots = nil
	r.FromLog = d.Reachable()
	return r, nil
}

// shortcut returns Remains.Shortcut. It passes over each snapshot that an error of the replica may have blamed: one that
// does not restore, is provisional and so is not in certs, or is unconfirmed after a fix (spec C6, G9).
func shortcut(d *recovery.Disk, certs []*message.SnapshotCert) (newest message.Seq) {
	for _, s := range d.Snapshots {
		certified := s.Certified && slices.ContainsFunc(certs, func(c *message.SnapshotCert) bool { return c.Seq == s.Seq })
		current := s.Again == d.Again && (s.Confirmed || d.Again == 0)
		if s.Version > 0 && s.Condition == recovery.Whole && certified && current {
			newest = max(newest, s.Seq)
		}
	}
	return newest
}
