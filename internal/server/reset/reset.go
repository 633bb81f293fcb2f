// Package reset sets a stopped replica's database and snapshot files aside, so that its next start rebuilds the state.
// It implements the subcommand state reset.
//
// A reset only renames files, and never writes to the log, so the replica keeps its vote. It first makes sure that the
// state can be rebuilt, from what remains (copies.go) or from the peers (peers.go). The move takes effect completely or
// not at all (move.go).
package reset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/twothirds-bft/twothirds/internal/server/aside"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// Options are the flags of the subcommand, and its program.
type Options struct {
	AppDir        string // the default is beside the log
	KeepSnapshots bool
	Force         bool          // do not look for another copy of the state
	Timeout       time.Duration // for the answers of the peers

	// OldestVersion asks the program which rules it still has. If it is nil or fails, the program is taken to have all.
	OldestVersion func(setup.Cluster) (uint32, error)
}

// replica is the subject of a reset.
type replica struct {
	Options

	node   *setup.Node
	logDir string
	files  *aside.Files
	dbLock io.Closer
	change func(step func() error) error // makes each change to the disk, so that tests can interrupt it
}

// Run resets a replica, and reports to w what it has done.
func Run(ctx context.Context, w io.Writer, n *setup.Node, o Options) error {
	return newReplica(n, o).reset(ctx, w)
}

func newReplica(n *setup.Node, o Options) *replica {
	logDir := string(n.Settings.Log)
	o.AppDir = filepath.Clean(cmp.Or(o.AppDir, cli.AppDir(logDir)))
	return &replica{Options: o, node: n, logDir: logDir, change: func(step func() error) error { return step() }}
}

func (r *replica) reset(ctx context.Context, w io.Writer) error {
	if err := r.lock(); errors.Is(err, storage.ErrLocked) {
		return fmt.Errorf("%w. Nothing was changed. Stop the replica's process, and repeat the command", err)
	} else if err != nil {
		return fmt.Errorf("nothing was set aside: %w", err)
	}
	defer r.files.Close()
	defer r.dbLock.Close()
	if err := r.undo(); err != nil {
		return fmt.Errorf("undo the interrupted reset: %w", err)
	}
	m, err := r.planMove()
	if err != nil {
		return err
	}
	var s survey
	if !r.Force && !m.empty() {
		s, err = r.survey(ctx, w)
		m.spare(s.log.Shortcut)
	}
	if m.empty() {
		fmt.Fprintln(w, "There is nothing to set aside. Start the replica.")
		return nil
	}
	source := "No other copy of the state was looked for, because of --force."
	if !r.Force && err == nil {
		source, err = r.findCopy(ctx, &s)
	}
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return fmt.Errorf("nothing was set aside: %w", err)
	}
	if err := r.setAside(m); err != nil {
		return fmt.Errorf("%w. Nothing is lost. Remove the cause, such as a full disk, and repeat the command", errors.Join(err, r.undo()))
	}
	fmt.Fprintln(w, source)
	r.report(w, m)
	return nil
}

// lock takes the locks that a replica holds. It creates none in a directory that was named by mistake.
func (r *replica) lock() error {
	own, err := aside.List(r.AppDir, r.showsState)
	if err != nil {
		return err
	}
	if len(own) == 0 {
		return fmt.Errorf("%s has no database of package state; check that its disk is mounted, and pass --app-dir if the replica runs with it", r.AppDir)
	}
	named := aside.Replica{NodeFile: r.node.File, Settings: &r.node.Settings, AppDir: r.AppDir, AnyName: r.Force}
	if err := named.CheckLog(r.node.Public, r.node.Epochs.Members().List()); err != nil {
		return err
	}
	r.files, err = aside.Open(named)
	if err != nil {
		return err
	}
	r.files.Change = r.change
	r.dbLock, err = statedb.Lock(r.AppDir)
	if err != nil {
		r.files.Close()
	}
	return err
}

// showsState reports whether a name in AppDir shows that this is the directory of a state. A log's directory also has
// finished resets, but without a database.
func (r *replica) showsState(name string) bool {
	if statedb.IsData(name) || statedb.IsUnfinishedReset(name) {
		return true
	}
	if !statedb.IsOwn(name) {
		return false
	}
	databases, _ := aside.List(filepath.Join(r.AppDir, name), statedb.IsData)
	return len(databases) > 0
}

func (r *replica) report(w io.Writer, m move) {
	if len(m.databases) > 0 {
		fmt.Fprintln(w, "The database is now in", aside.Describe(filepath.Join(r.AppDir, m.name)))
	}
	if len(m.snapshots) > 0 {
		fmt.Fprintln(w, "The snapshot files are now in", aside.Describe(r.snapshotsAside(m.name)))
	}
	if m.spared > 0 {
		fmt.Fprintf(w, "The certified snapshot of block %d stays, so that the start needs no earlier rules. Only --force sets it aside.\n", m.spared)
	}
	others, _ := aside.List(r.AppDir, func(name string) bool { return !statedb.IsOwn(name) && r.files.OfApp(name) })
	if len(others) > 0 {
		fmt.Fprintf(w, "These files in %s do not belong to package state, and remain: %s\n", r.AppDir, strings.Join(others, ", "))
	}
	done := "/readyz passes"
	if _, err := wal.NewReader(r.logDir, wal.Options{}); errors.Is(err, storage.ErrNotExist) {
		done = "the replica has caught up" // a learner is never ready
		fmt.Fprintf(w, "There is no log in %s. If it is lost, %s. Until then, start it once with --learn.\n", r.logDir, setup.ReplaceAdvice)
	} else {
		fmt.Fprintln(w, "The log, which holds the replica's votes, is unchanged. Start the replica, which needs space for a new state.")
	}
	if r.Force {
		fmt.Fprintln(w, "Keep what was set aside, because it may have operations that exist nowhere else.")
	} else {
		fmt.Fprintf(w, "Once %s, you can delete what was set aside.\n", done)
	}
}
