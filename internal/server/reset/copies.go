package reset

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/internal/server/audit"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

var errLastCopy = errors.New("this may be the last copy of the state")

// findCopy returns a sentence that says from where the state can be rebuilt, or the reason to refuse the reset.
func (r *replica) findCopy(ctx context.Context) (string, error) {
	if err := r.checkOwner(); err != nil {
		return "", err
	}
	log, err := r.readLog(ctx)
	if err != nil {
		return "", err
	}
	applied, err := statedb.LastBlock(r.AppDir)
	if err != nil { // it may have any block that the log knows of
		applied = log.Decided
	}
	// The database may be the only sign that the log is an old copy, with which the replica must not vote (spec R4).
	if end := max(log.Decided, log.Held); log.votes && applied > end {
		return "", fmt.Errorf("the database has block %d, but the log ends at block %d. Was the log replaced by an older copy? "+
			"If so, put the current one back or %s. If the database belongs to another cluster, add --force", applied, end, setup.ReplaceAdvice)
	}
	needed := max(applied, log.Held)
	switch {
	case r.KeepSnapshots && log.found && log.FromSnapshots >= needed:
		return fmt.Sprintf("The log and the snapshots can rebuild the state up to block %d.", log.FromSnapshots), nil
	case log.found && log.FromLog >= needed:
		return fmt.Sprintf("The log can rebuild the state up to block %d.", log.FromLog), nil
	}
	holders, err := r.askPeers(ctx, needed, log.Again)
	if err == nil {
		return fmt.Sprintf("The replicas %v have a certified snapshot, and the blocks after it.", holders), nil
	}
	step := "Start the other replicas, and repeat the command once they decide blocks"
	if log.found && log.FromSnapshots >= needed {
		step = "This replica's own snapshots can rebuild the state, so add --keep-snapshots unless they are at fault"
	} else if r.node.Key == nil {
		step = "Add --force only if `twothirds status` shows that the other replicas decide blocks"
	}
	return "", fmt.Errorf("%w. What would remain does not lead to block %d, and %w. %s. "+
		"If all replicas have stopped, or before you add --force, see docs/recovery.md#a-reset-is-refused", errLastCopy, needed, err, step)
}

// checkOwner refuses the default directory of another log, about whose state this log and these peers say nothing. A
// database does not record its owner, so its place is the only sign.
func (r *replica) checkOwner() error {
	other := strings.TrimSuffix(r.AppDir, filepath.Ext(r.AppDir))
	if cli.AppDir(other) != r.AppDir || setup.SameFile(other, r.logDir) {
		return nil
	}
	if _, err := wal.NewReader(other, wal.Options{}); err == nil {
		return fmt.Errorf("by its name, %s belongs to the log %s, but this replica's log is %s. "+
			"Correct --app-dir, or add --force if that other log is no longer in use", r.AppDir, other, r.logDir)
	}
	return nil
}

// logSummary describes the log and its snapshots.
type logSummary struct {
	audit.Remains

	found bool // it is not lost
	votes bool // a replica would vote with it
}

func (r *replica) readLog(ctx context.Context) (logSummary, error) {
	if _, err := wal.NewReader(r.logDir, wal.Options{}); errors.Is(err, storage.ErrNotExist) {
		return logSummary{Remains: audit.Remains{Again: r.node.Settings.Again}}, nil
	}
	n, progress := r.node, cli.NewProgress()
	defer progress.Clear()
	a, err := audit.Open(&setup.FoundLog{
		Dir: r.logDir, Node: n.File, Self: new(message.ReplicaID(n.Settings.Self)), Genesis: &n.Genesis,
		Again: n.Settings.Again, Accept: message.Seq(n.Settings.Accept),
	}, time.Time{}, progress.Show)
	if err != nil {
		return logSummary{}, err
	}
	remains, err := a.Remains(ctx)
	if err != nil {
		return logSummary{}, fmt.Errorf("%w. Run `twothirds log verify %s`", err, n.File)
	}
	return logSummary{Remains: remains, found: true, votes: a.Owner != nil && !a.Owner.Learner}, nil
}
