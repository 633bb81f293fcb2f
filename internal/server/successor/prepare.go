package successor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/durable"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// lockName is the lock file of a log, and of a database.
const lockName = "LOCK"

// A database tolerates the directories of a finished reset. Importing these names from package statedb would link Pebble.
const (
	asidePrefix      = "reset-"
	unfinishedSuffix = ".unfinished"
)

// Prepare sets the old files aside, and configures the successor. join is the address of a running member.
func (d *Directory) Prepare(join string) error {
	if d.Prepared {
		return nil
	}
	log := string(d.Settings.Log)
	unlockState, err := lock(d.options.AppDir + ".lock")
	if err != nil {
		return err
	}
	defer unlockState()
	unlockLog, err := lock(filepath.Join(log, lockName))
	if err != nil {
		return err
	}
	defer unlockLog()
	before, err := os.ReadFile(d.file)
	if err != nil {
		return err
	}
	after, err := d.edit(before, join)
	if err != nil {
		return err
	}
	// The key goes first, so that not even an older release can vote with a part of the log.
	for _, step := range []func() error{
		d.saveKey,
		d.begin,
		d.swapKey,
		func() error { return d.configure(after) },
		func() error { return d.setAside(d.options.AppDir) },
		func() error { return d.setAside(log) },
		func() error { return os.Rename(setup.UnfinishedSuccessor(d.file), d.finishedFile()) },
	} {
		d.step()
		if err := step(); err != nil {
			return fmt.Errorf("%w; nothing is lost, so remove the cause and repeat this command", err)
		}
	}
	return durable.Sync(filepath.Dir(d.file))
}

// lock fails only if a replica holds the lock, because a directory may be lost, or the parent of a mount point read-only.
func lock(path string) (unlock func(), _ error) {
	held, err := wal.OS.Lock(path)
	if errors.Is(err, storage.ErrLocked) {
		return nil, errRunning
	}
	return func() {
		if err == nil {
			_ = held.Close() // nothing was written to it
		}
	}, nil
}

func (d *Directory) saveKey() error {
	if d.drawn == nil {
		return nil
	}
	return crypto.SaveKey(d.nextKeyFile(), d.drawn)
}

func (d *Directory) begin() error {
	path := setup.UnfinishedSuccessor(d.file)
	if exists(path) {
		return nil
	}
	return setup.Write(path, record{d.Cluster.Epochs.Cluster().Hex(), uint32(d.Old.ID), crypto.FormatPublic(d.Key), d.options.AppDir})
}

// obsolete matches the lines of node.toml that describe the old member or its log.
var obsolete = regexp.MustCompile(`(?m)^(\x{feff}?)([ \t]*["']?(?:self|join|public_key|accept_snapshot|accept_results|trust_snapshot)["']?[ \t]*=)`)

// edit returns the successor's node.toml, in which the obsolete lines are comments.
func (d *Directory) edit(text []byte, join string) ([]byte, error) {
	added := fmt.Sprintf("\njoin = %q\n", join)
	if d.Settings.Key == "" {
		added += fmt.Sprintf("public_key = %q\n", crypto.FormatPublic(d.Key))
	}
	text = append(obsolete.ReplaceAll(text, []byte("$1# $2")), added...)
	if _, err := configfile.ReadTOML(d.file, text, nil, new(setup.NodeFile)); err != nil {
		return nil, fmt.Errorf("cannot edit the file; save it as UTF-8, with one line for each of self, join and public_key: %w", err)
	}
	return text, nil
}

func (d *Directory) configure(text []byte) error {
	path, err := filepath.EvalSymlinks(d.file)
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return durable.Replace(path, text, info.Mode().Perm())
}

// suffix tells apart the old files of different members. A restored cluster uses the same ids again.
func (d *Directory) suffix() string { return fmt.Sprintf("replica-%d-%x", d.Old.ID, d.Old.Key[:4]) }

func (d *Directory) retired(file string) string { return file + "." + d.suffix() }

// asideIn returns the place for the old contents of a directory. It is inside, because dir may be a mount point.
func (d *Directory) asideIn(dir string) string {
	return filepath.Join(dir, asidePrefix+d.suffix())
}

// SetAside returns the paths that hold the old member's files.
func (d *Directory) SetAside() []string {
	paths := []string{d.retired(string(d.Settings.Key)), d.asideIn(string(d.Settings.Log)), d.asideIn(d.options.AppDir)}
	return slices.DeleteFunc(paths, func(path string) bool { return !exists(path) })
}

func (d *Directory) setAside(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		name := e.Name()
		aside := strings.HasPrefix(name, asidePrefix) && !strings.HasSuffix(name, unfinishedSuffix)
		if aside || strings.HasPrefix(name, setup.BeforeRestore) || name == lockName || name == "lost+found" {
			continue
		}
		if err := durable.MkdirAll(d.asideIn(dir), 0o700); err != nil {
			return err
		}
		if err := d.rename(filepath.Join(dir, name), filepath.Join(d.asideIn(dir), name)); err != nil {
			return err
		}
	}
	return err
}

// rename is durable, and never replaces a file.
func (d *Directory) rename(from, to string) error {
	d.step()
	if exists(to) {
		return fmt.Errorf("cannot move %s, because %s exists", from, to)
	}
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return errors.Join(durable.Sync(filepath.Dir(to)), durable.Sync(filepath.Dir(from)))
}

// checkApart refuses to empty a directory that also holds the configuration.
func (d *Directory) checkApart() error {
	for _, file := range []string{d.file, string(d.Settings.Genesis), string(d.Settings.Key)} {
		path, err := filepath.Abs(file)
		if err != nil {
			return err
		}
		for ; file != "" && path != filepath.Dir(path); path = filepath.Dir(path) {
			dir := filepath.Dir(path)
			if setup.SameFile(dir, d.options.AppDir) || setup.SameFile(dir, string(d.Settings.Log)) {
				return fmt.Errorf("the contents of %s cannot be set aside, because %s is among them; check log and --app-dir", dir, file)
			}
		}
	}
	return nil
}
