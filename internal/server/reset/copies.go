package reset

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/quote"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/server/audit"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

var errLastCopy = errors.New("this may be the last copy of the state")

// survey is what a reset knows of the program and of the disk.
type survey struct {
	oldest  uint32        // the oldest version of the rules that the program supports
	applied message.Point // the database's last block; Chain is zero if the database does not show it
	damaged bool          // the database cannot be read
	log     logSummary
}

// survey reads the disk, and changes nothing. It warns on w if the program's versions are unknown.
func (r *replica) survey(ctx context.Context, w io.Writer) (s survey, err error) {
	if r.OldestVersion != nil {
		s.oldest, err = r.OldestVersion(r.node.Cluster)
	}
	if err != nil {
		fmt.Fprintf(w, "Warning: this assumes that the program supports all past versions of its rules, because %v.\n", err)
	}
	seq, meta, err := statedb.LastBlock(r.AppDir)
	s.applied, s.damaged = message.Point{Seq: seq, Chain: exec.MetaPoint(meta).Chain}, err != nil
	s.log, err = r.readLog(ctx, s.oldest, seq)
	if s.damaged { // it may have any block that the log knows of
		s.applied = message.Point{Seq: s.log.Decided}
	}
	return s, err
}

// A higher block number is a later state only within one history. A restored cluster reuses the numbers above its backup,
// and a database of the old cluster may have acknowledged operations there. So the database's last block is compared with
// the chain wherever that is still known, and above a backup it must be known.

const otherHistory = "It may be from before a restore, or from another cluster, and have operations that exist nowhere else. " +
	"To go on without them, add --force, and keep what is set aside"

// compare refuses a database whose last block is not in this cluster's chain. It returns that block if only the peers can
// tell, and otherwise the zero Point.
func (s *survey) compare(c *setup.Cluster) (unplaced message.Point, err error) {
	at, chain := s.applied, s.log.Chain
	if root := c.Epochs.Through(0).Root(); aboveBackup(&c.Genesis, at.Seq) && at.Seq <= root.Seq {
		chain = root.Chain // all empty blocks up to the root have it (spec K7)
	}
	switch {
	case at.Chain.IsZero() && (s.damaged || at.Seq <= s.log.Held || !aboveBackup(&c.Genesis, at.Seq)):
		return message.Point{}, nil // a restored snapshot, for example, has no meta
	case at.Chain.IsZero():
		return at, fmt.Errorf("%w. The database does not show whether its block %d is this cluster's. %s", errLastCopy, at.Seq, otherHistory)
	case chain.IsZero():
		return at, nil
	case chain != at.Chain:
		return at, fmt.Errorf("%w. The database's block %d differs from this cluster's. %s", errLastCopy, at.Seq, otherHistory)
	}
	return message.Point{}, nil
}

// aboveBackup reports whether a cluster was founded on a backup that ends before a block.
func aboveBackup(g *message.Genesis, seq message.Seq) bool {
	return g.Origin != nil && seq > g.Origin.Block
}

// findCopy returns a sentence that says from where the state can be rebuilt, or the reason to refuse the reset.
func (r *replica) findCopy(ctx context.Context, s *survey) (string, error) {
	unplaced, err := s.compare(&r.node.Cluster)
	if err != nil {
		return "", err
	}
	log, applied := &s.log, s.applied.Seq
	// The database may be the only sign that the log is an old copy, with which the replica must not vote (spec R4).
	if end := max(log.Decided, log.Held); log.votes && applied > end {
		return "", fmt.Errorf("the database has block %d, but the log ends at block %d. Was the log replaced by an older copy? "+
			"If so, put the current one back or %s. If the database belongs to another cluster, add --force", applied, end, setup.ReplaceAdvice)
	}
	needed := max(applied, log.Held)
	local := log.found && !aboveBackup(&r.node.Genesis, unplaced.Seq)
	switch {
	case r.KeepSnapshots && local && log.FromSnapshots >= needed:
		return fmt.Sprintf("The log and the snapshots can rebuild the state up to block %d.", log.FromSnapshots), nil
	case local && log.FromLog >= needed:
		return fmt.Sprintf("The log can rebuild the state up to block %d.", log.FromLog), nil
	}
	holders, err := r.askPeers(ctx, demand{block: needed, again: log.Again, oldest: s.oldest, unplaced: unplaced})
	if err == nil {
		return fmt.Sprintf("The replicas %v have a certified snapshot and the blocks after it, or all blocks.", holders), nil
	}
	if errors.Is(err, errUnplaced) {
		return "", fmt.Errorf("%w. The database ends at block %d, and %w. %s", errLastCopy, applied, err, otherHistory)
	}
	if s.oldest > 0 {
		err = fmt.Errorf("%w. Blocks and snapshots before version %d of the rules do not count, because they need an earlier release of this program", err, s.oldest)
	}
	step := "Start the other replicas, and repeat the command once they decide blocks"
	if local && log.FromSnapshots >= needed {
		step = "This replica's own snapshots can rebuild the state, so add --keep-snapshots unless they are at fault"
	} else if r.node.Key == nil {
		step = "Add --force only if `twothirds status` shows that the other replicas decide blocks"
	}
	return "", fmt.Errorf("%w. What would remain does not lead to block %d, and %w. %s. "+
		"If all replicas have stopped, or before you add --force, see docs/recovery.md#a-reset-is-refused", errLastCopy, needed, err, step)
}

// logSummary describes the log and its snapshots.
type logSummary struct {
	audit.Remains

	found bool // it is not lost
	votes bool // a replica would vote with it
}

func (r *replica) readLog(ctx context.Context, oldest uint32, applied message.Seq) (logSummary, error) {
	if _, err := wal.NewReader(r.logDir, wal.Options{}); errors.Is(err, storage.ErrNotExist) {
		return logSummary{Again: r.node.Settings.Again}, nil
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
	remains, err := a.Remains(ctx, oldest, applied)
	if err != nil {
		return logSummary{}, fmt.Errorf("%w. Run `twothirds log verify %s`", err, quote.Shell(n.File))
	}
	return logSummary{Remains: remains, found: true, votes: a.Owner != nil && !a.Owner.Learner}, nil
}
