package aside

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// checkUser refuses root in another user's directory, whose replica could not read the files that root creates.
func (r Replica) checkUser() error {
	if os.Geteuid() != 0 {
		return nil
	}
	for _, dir := range append(r.homes(), r.AppDir) {
		for !Exists(dir) && dir != filepath.Dir(dir) { // it would be created in its parent
			dir = filepath.Dir(dir)
		}
		if info, err := os.Stat(dir); err == nil && owner(info) != 0 {
			dir, _ = filepath.Abs(dir)
			return fmt.Errorf("%s belongs to user %d, who could not use the files that root creates. Run this command as that user, "+
				"as with sudo -u '#%[2]d'. If the replica runs as root, make root the owner of the directory", dir, owner(info))
		}
	}
	return nil
}

// homes returns the directories of the replica's log, node.toml and key.
func (r Replica) homes() []string {
	dirs := []string{r.logDir()}
	for _, file := range []string{r.NodeFile, string(r.Settings.Key)} {
		if file != "" {
			dirs = append(dirs, filepath.Dir(file))
		}
	}
	return dirs
}

// checkName refuses the default AppDir of another log. A state does not record its owner, so its place is the only sign.
func (r Replica) checkName() error {
	for _, dir := range []string{r.AppDir, resolve(r.AppDir)} {
		other := strings.TrimSuffix(dir, filepath.Ext(dir))
		if !r.AnyName && cli.AppDir(other) == dir && !setup.SameFile(other, r.logDir()) && ownerOf(other) != nil {
			return fmt.Errorf("by its name, %s belongs to the log %s, but this replica's log is %s. "+
				"Correct --app-dir, or rename that other log if it is no longer in use", dir, other, r.logDir())
		}
	}
	return nil
}

// checkContents refuses an AppDir with another replica's files at any depth. It does not search this replica's
// homes, where an operator keeps retired keys and copies of logs, or what it cannot read, such as lost+found.
func (r Replica) checkContents() error {
	homes := r.homes()
	return fs.WalkDir(os.DirFS(r.AppDir), ".", func(name string, e fs.DirEntry, _ error) error {
		path := filepath.Join(r.AppDir, name)
		isPath := func(dir string) bool { return setup.SameFile(dir, path) }
		var found string
		switch {
		case e == nil: // AppDir is lost
			return nil
		case e.IsDir() && (isAside(name) || slices.ContainsFunc(homes, isPath)):
			return fs.SkipDir
		case e.IsDir() && ownerOf(path) != nil:
			found = "another replica's log"
		case e.IsDir() && r.isInUse(path):
			found = "the state of a running replica"
		case e.Type().IsRegular() && (e.Name() == "node.toml" || r.isMemberKey(path)):
			found = "another replica's key or node.toml"
		default:
			return nil
		}
		return fmt.Errorf("the state directory %s contains %s, %s; correct --app-dir", r.AppDir, found, path)
	})
}

// CheckLog refuses the log of one member if the replica has the key of another. Open does not call it, because a
// successor's key may be a member already, and the log is still its predecessor's.
func (r Replica) CheckLog(key message.PublicKey, members []message.Member) error {
	self := slices.IndexFunc(members, func(m message.Member) bool { return m.Key == key })
	log := ownerOf(r.logDir())
	ownsLog := func(m message.Member) bool { return m.ID == log.Replica && m.Key != key }
	if self < 0 || log == nil || !slices.ContainsFunc(members, ownsLog) {
		return nil
	}
	return fmt.Errorf("the log in %s belongs to replica %d, but this is replica %d; correct log in %s. "+
		"If that log is only a copy, move it elsewhere", r.logDir(), log.Replica, members[self].ID, r.NodeFile)
}

// ownerOf returns nil unless a directory has a replica's log. An application may use package wal for its own storage.
func ownerOf(dir string) *logstore.Owner {
	log, err := wal.NewReader(dir, wal.Options{SkipDamaged: true})
	if err != nil {
		return nil
	}
	return logstore.OwnerOf(log.State)
}

// isInUse reports whether a replica runs with its state in a directory. Open tries the lock beside AppDir itself.
func (r Replica) isInUse(dir string) bool {
	path := resolve(dir) + ".lock"
	if !Exists(path) || setup.SameFile(path, r.AppDir+".lock") {
		return false
	}
	lock, err := wal.OS.Lock(path)
	if err == nil {
		release(&lock)
	}
	return errors.Is(err, storage.ErrLocked)
}

// isMemberKey reports whether a file has the key of a present or former member. An application may have other keys.
func (r Replica) isMemberKey(path string) bool {
	key, err := crypto.LoadKey(path)
	if err != nil {
		return false
	}
	cluster, err := setup.ReadCluster(string(r.Settings.Genesis))
	if err != nil {
		return false
	}
	_, listed := cluster.Find(key.Public())
	return listed
}

// ConfigIn returns the replica's node.toml, genesis or key if one lies below a directory, and otherwise "".
func (r Replica) ConfigIn(dir string) string {
	for _, file := range []string{r.NodeFile, string(r.Settings.Genesis), string(r.Settings.Key)} {
		if file != "" && Contains(dir, file) {
			return file
		}
	}
	return ""
}

// Contains reports whether a path is a directory or lies below it, as it is written or after its links are followed.
func Contains(dir, path string) bool {
	path, _ = filepath.Abs(path)
	return isBelow(dir, path) || isBelow(dir, resolve(path))
}

func isBelow(dir, path string) bool {
	return setup.SameFile(dir, path) || path != filepath.Dir(path) && isBelow(dir, filepath.Dir(path))
}

// resolve follows the links in a path, unless that is lost.
func resolve(path string) string {
	target, _ := filepath.EvalSymlinks(path)
	return cmp.Or(target, path)
}
