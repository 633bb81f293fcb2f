package audit

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Remains says how far a replica gets without its application's storage and without its peers.
type Remains struct {
	Decided       message.Seq // the newest block that the log shows as decided
	Held          message.Seq // the newest block of a snapshot or a session table
	FromLog       message.Seq // the block that it reaches without its snapshot files
	FromSnapshots message.Seq // the block that it reaches with those for which other members vouch
	Again         uint64      // the recovery generation of its next start
}

// Remains reads the log and the snapshots to their ends, as Verify does. It fails if no replica starts on the log.
func (a *Auditor) Remains(ctx context.Context) (Remains, error) {
	snapshots, err := a.readAll(ctx)
	if err != nil {
		return Remains{}, err
	}
	if a.Worst >= Refused {
		return Remains{}, fmt.Errorf("the replica cannot start on this log: %s", strings.Join(a.Findings, "; "))
	}
	d := a.planStart(snapshots).disk
	d.App, d.Gaps = recovery.App{Restores: true}, a.chain.gaps(a.Root+1)
	r := Remains{Decided: d.Decided, Again: d.Again}
	for _, seq := range a.tables {
		r.Held = max(r.Held, seq)
	}
	for _, s := range snapshots {
		r.Held = max(r.Held, s.Seq)
	}
	d.Snapshots = slices.DeleteFunc(d.Snapshots, func(s recovery.Snapshot) bool { return !s.Certified && !s.Confirmed })
	r.FromSnapshots = d.Reachable()
	d.Snapshots = nil
	r.FromLog = d.Reachable()
	return r, nil
}
