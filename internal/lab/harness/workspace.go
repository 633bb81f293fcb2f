package harness

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

const (
	runPrefix = "twothirds-run-"
	lockName  = "harness.lock"
)

// workspace is the directory of a run on one host. All that the run creates can be found from it: the mounts are below
// it, and the processes name it in their environment. Its lock file is locked while the run lives, unlocked after the
// run was killed, and gone if the data is kept.
type workspace struct {
	dir  string
	lock *os.File
}

func newWorkspace(parent string) (*workspace, error) {
	parent = cmp.Or(parent, os.TempDir())
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(parent, runPrefix)
	if err != nil {
		return nil, err
	}
	return claim(dir)
}

// claim makes a new directory a workspace.
func claim(dir string) (w *workspace, err error) {
	w = &workspace{}
	if w.dir, err = canonical(dir); err != nil {
		return nil, err
	}
	if entries, _ := os.ReadDir(w.dir); !strings.HasPrefix(filepath.Base(w.dir), runPrefix) || len(entries) > 1 {
		return nil, fmt.Errorf("%s is not the directory of a new run", dir)
	}
	if w.lock, err = createLocked(filepath.Join(w.dir, lockName)); err != nil {
		return nil, err
	}
	return w, nil
}

func canonical(dir string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(dir)
}

// mark returns the entry in the environment of a replica's processes. Their children inherit it.
func mark(home string) string { return "TWOTHIRDS_RUN=" + home }

func (w *workspace) home(id int) string { return filepath.Join(w.dir, fmt.Sprint("replica", id)) }

// close ends the processes and mounts of a run, and removes its files unless they are to be kept. The lock file goes
// last, so that Clean can finish after a failure.
func (w *workspace) close(keep bool) error {
	defer w.lock.Close()
	entries, err := os.ReadDir(w.dir)
	for _, e := range entries {
		path := filepath.Join(w.dir, e.Name())
		if e.IsDir() && strings.HasPrefix(e.Name(), "replica") {
			err = errors.Join(err, killMarked(mark(path)), removeDisk(path, keep))
		}
	}
	if err == nil && !keep {
		err = empty(w.dir, lockName)
	}
	if err == nil || keep { // Clean must not remove data that is to be kept, even if it is only in an image.
		err = errors.Join(err, os.RemoveAll(filepath.Join(w.dir, lockName)))
	}
	if err == nil && !keep {
		err = os.RemoveAll(w.dir)
	}
	return err
}

// empty removes the contents of a directory except for one name. It never enters another file system.
func empty(dir, except string) error {
	mounts, _ := os.ReadFile("/proc/self/mountinfo") // Only Linux has it.
	if strings.Contains(string(mounts), " "+strings.NewReplacer(" ", `\040`, "\t", `\011`, "\n", `\012`, `\`, `\134`).Replace(dir)+"/") {
		return fmt.Errorf("a file system that is not the run's is mounted below %s; unmount it first", dir)
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if e.Name() != except {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	return err
}

// sweep removes this user's killed runs in a directory, and returns what it removed.
func sweep(parent string) (removed []string, err error) {
	if parent, err = canonical(cmp.Or(parent, os.TempDir())); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(parent)
	for _, e := range entries {
		w := abandoned(parent, e)
		if w == nil {
			continue
		}
		if failed := w.close(false); failed != nil {
			err = errors.Join(err, failed)
		} else {
			removed = append(removed, w.dir)
		}
	}
	return append(removed, releaseAbandoned()...), err
}

// isOwnRun reports whether an entry is the directory of a run of this user.
func isOwnRun(e fs.DirEntry) bool {
	info, err := e.Info()
	return err == nil && strings.HasPrefix(e.Name(), runPrefix) && info.IsDir() && owned(info)
}

// abandoned takes over a directory if it is the workspace of a killed run. Otherwise it returns nil.
func abandoned(parent string, e fs.DirEntry) *workspace {
	if !isOwnRun(e) {
		return nil
	}
	dir := filepath.Join(parent, e.Name())
	lock, err := os.OpenFile(filepath.Join(dir, lockName), os.O_RDWR, 0)
	if err != nil {
		return nil
	}
	if err = tryLock(lock); err == nil {
		_, err = os.Stat(lock.Name()) // The run may just have ended, and kept its data.
	}
	if err != nil {
		_ = lock.Close()
		return nil
	}
	return &workspace{dir, lock}
}
