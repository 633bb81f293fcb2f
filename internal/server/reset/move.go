package reset

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/base/durable"
	"github.com/twothirds-bft/twothirds/internal/server/aside"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/internal/store/statedb"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The log's and the application's directories may be mount points of different disks, so each gets a subdirectory for its
// own files. The application's is created first, under a name that keeps the replica from starting. Renaming it commits
// the reset.
//
// An interrupted reset is undone and not continued. The peers may have lost their copies meanwhile, and if the next
// reset refuses, the replica must be able to start as it was.

// move lists what one reset sets aside.
type move struct {
	name                 string // of both subdirectories
	databases, snapshots []string
	spared               message.Seq // the snapshot that stays although the others go, or 0
}

func (m *move) empty() bool { return len(m.databases)+len(m.snapshots) == 0 }

// spare leaves the files of a snapshot in place. A release may have changed the rules of ended versions unnoticed, so a
// reset must not force a start to execute them.
func (m *move) spare(seq message.Seq) {
	if seq == 0 || len(m.snapshots) == 0 {
		return
	}
	suffix := fmt.Sprintf("-%016x", uint64(seq))
	m.snapshots = slices.DeleteFunc(m.snapshots, func(name string) bool { return strings.HasSuffix(name, suffix) })
	m.spared = seq
}

func (r *replica) filesDir() string { return filepath.Join(r.logDir, "files") }

// snapshotsAside returns the directory into which the reset with a name moves the snapshot files.
func (r *replica) snapshotsAside(name string) string {
	if setup.SameFile(r.logDir, r.AppDir) { // the databases have the plain name
		name += ".files"
	}
	return filepath.Join(r.logDir, name)
}

func (r *replica) planMove() (m move, err error) {
	for n := 1; m.name == "" || aside.Exists(filepath.Join(r.AppDir, m.name)) || aside.Exists(r.snapshotsAside(m.name)); n++ {
		m.name = fmt.Sprint(statedb.ResetPrefix, n)
	}
	m.databases, err = aside.List(r.AppDir, statedb.IsData)
	if err == nil && !r.KeepSnapshots {
		m.snapshots, err = aside.List(r.filesDir(), func(name string) bool { return name != recovery.OriginFile })
	}
	return m, err
}

func (r *replica) setAside(m move) error {
	unfinished := filepath.Join(r.AppDir, m.name+statedb.UnfinishedSuffix)
	if err := r.files.SetAside(r.AppDir, m.databases, unfinished); err != nil {
		return err
	}
	if len(m.snapshots) > 0 {
		if err := r.files.SetAside(r.filesDir(), m.snapshots, r.snapshotsAside(m.name)); err != nil {
			return err
		}
	}
	return r.files.Rename(unfinished, filepath.Join(r.AppDir, m.name))
}

// undo puts back the files of an unfinished reset, if there is one. It can itself be interrupted and repeated.
func (r *replica) undo() error {
	names, err := aside.List(r.AppDir, statedb.IsUnfinishedReset)
	for _, name := range names {
		snapshots := r.snapshotsAside(strings.TrimSuffix(name, statedb.UnfinishedSuffix))
		if err := r.moveBack(snapshots, r.filesDir()); err != nil {
			return err
		}
		if err := r.moveBack(filepath.Join(r.AppDir, name), r.AppDir); err != nil {
			return err
		}
	}
	return err
}

// moveBack returns the files in dir to their home, and removes dir if it exists.
func (r *replica) moveBack(dir, home string) error {
	names, err := aside.List(dir, func(string) bool { return true })
	if err != nil || !aside.Exists(dir) {
		return err
	}
	for _, name := range names {
		if err := r.files.Rename(filepath.Join(dir, name), filepath.Join(home, name)); err != nil {
			return err
		}
	}
	if err := r.change(func() error { return os.Remove(dir) }); err != nil {
		return err
	}
	return durable.Sync(filepath.Dir(dir))
}
