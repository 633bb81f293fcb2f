// Package aside checks, locks and sets aside the files of a stopped replica. The commands state reset, backup refound and
// member successor all do that through [Open] and [Files.SetAside].
//
// Files move into a subdirectory of their own directory, because that may be a mount point. Nothing is deleted or replaced,
// and each move is durable before the next begins. The command names the subdirectory, and decides whether its next run
// completes or undoes an interrupted one.
package aside

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/base/durable"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// A database tolerates the directories of a finished reset. Importing these names from package statedb would link Pebble.
const (
	ResetPrefix      = "reset-"
	unfinishedSuffix = ".unfinished"
)

// lockName is the lock file of a log, and of a database.
const lockName = "LOCK"

// Replica says where a replica's files are. Any of them may be lost.
type Replica struct {
	NodeFile string
	Settings *setup.NodeFile
	AppDir   string // a clean path

	// AnyName accepts an AppDir that is named after another log.
	AnyName bool
}

func (r Replica) logDir() string { return string(r.Settings.Log) }

// Files are the files of a replica that cannot start until Close.
type Files struct {
	Replica

	// Change makes each change to the disk. Tests replace it to interrupt a command.
	Change func(step func() error) error

	logLock, appLock io.Closer // nil unless held
}

// Open checks that the directories are this replica's, and takes the locks that a running replica holds. If one is held,
// the error matches [storage.ErrLocked]. Open writes only lock files, and only after the checks have passed.
func Open(r Replica) (*Files, error) {
	for _, check := range []func() error{r.checkUser, r.checkName, r.checkContents} {
		if err := check(); err != nil {
			return nil, err
		}
	}
	f := &Files{Replica: r, Change: func(step func() error) error { return step() }}
	var err error
	f.appLock, err = wal.OS.Lock(r.AppDir + ".lock")
	if errors.Is(err, storage.ErrLocked) { // the parent of a mount point may be read-only
		return nil, err
	}
	f.logLock, err = wal.OS.Lock(filepath.Join(r.logDir(), lockName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.Close()
		return nil, err
	}
	return f, nil
}

// UnlockLog lets the caller open the log, which takes that lock itself.
func (f *Files) UnlockLog() { release(&f.logLock) }

// Close releases the locks.
func (f *Files) Close() {
	release(&f.logLock)
	release(&f.appLock)
}

func release(lock *io.Closer) {
	if *lock != nil {
		_ = (*lock).Close() // nothing was written to it
		*lock = nil
	}
}

var logName = regexp.MustCompile(`^(files|[[:xdigit:]]{16}\.wal)$`)

// OfLog reports whether a name in the log's directory belongs to the log. Anything else there is the operator's.
func (f *Files) OfLog(name string) bool { return logName.MatchString(name) }

// OfApp reports whether a name in AppDir belongs to the application. It may have storage of its own, with any names, so
// only what is known to be something else stays.
func (f *Files) OfApp(name string) bool {
	return !isAside(name) && name != lockName && name != "lost+found" && !Contains(filepath.Join(f.AppDir, name), f.logDir())
}

// isAside reports whether an earlier command has set files aside under a name. An unfinished reset is part of the state.
func isAside(name string) bool {
	return strings.HasPrefix(name, setup.BeforeRestore) || strings.HasPrefix(name, ResetPrefix) && !strings.HasSuffix(name, unfinishedSuffix)
}

// SetAside moves some files of the directory home into another, which it creates if necessary. A name that is taken there
// gets a number, because a refused start may have created a file again since an interrupted run.
func (f *Files) SetAside(home string, names []string, into string) error {
	if err := f.Change(func() error { return durable.MkdirAll(into, 0o700) }); err != nil {
		return err
	}
	for _, name := range names {
		if err := f.Rename(filepath.Join(home, name), FreePath(filepath.Join(into, name))); err != nil {
			return err
		}
	}
	return nil
}

// Rename is durable, and never replaces a file.
func (f *Files) Rename(from, to string) error {
	if Exists(to) {
		return fmt.Errorf("both %s and %s exist; move one of them elsewhere", from, to)
	}
	if err := f.Change(func() error { return os.Rename(from, to) }); err != nil {
		return err
	}
	return errors.Join(durable.Sync(filepath.Dir(to)), durable.Sync(filepath.Dir(from)))
}

// Describe returns the path of something that was set aside. For a directory, it adds the first names in it.
func Describe(path string) string {
	const shown = 20
	names, _ := wal.OS.List(path)
	if len(names) == 0 {
		return path
	}
	if len(names) > shown {
		names = append(names[:shown], fmt.Sprintf("and %d more", len(names)-shown))
	}
	return fmt.Sprintf("%s (%s)", path, strings.Join(names, ", "))
}

// List returns the matching names in a directory, which need not exist.
func List(dir string, matches func(name string) bool) ([]string, error) {
	names, err := wal.OS.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return slices.DeleteFunc(names, func(name string) bool { return !matches(name) }), err
}

// FreePath appends a number to a path if it is taken.
func FreePath(path string) string {
	free := path
	for n := 2; Exists(free); n++ {
		free = fmt.Sprint(path, ".", n)
	}
	return free
}

// Exists reports whether a path is known to be taken, even by a broken link.
func Exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
