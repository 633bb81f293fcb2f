package aside

import (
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
	other := strings.TrimSuffix(r.AppDir, filepath.Ext(r.AppDir))
	if r.AnyName || cli.AppDir(other) != r.AppDir || setup.SameFile(other, r.logDir()) || !isReplicaLog(other) {
		return nil
	}
	return fmt.Errorf("by its name, %s belongs to the log %s, but this replica's log is %s. "+
		"Correct --app-dir, or rename that other log if it is no longer in use", r.AppDir, other, r.logDir())
}

// checkContents refuses an AppDir with another replica's log or key at any depth. It does not search this replica's
// homes, where an operator keeps retired keys and copies of logs, or what it cannot read, such as lost+found.
func (r Replica) checkContents() error {
	homes := r.homes()
	return fs.WalkDir(os.DirFS(r.AppDir), ".", func(name string, e fs.DirEntry, _ error) error {
		path := filepath.Join(r.AppDir, name)
		isPath := func(dir string) bool { return setup.SameFile(dir, path) }
		switch {
		case e == nil: // AppDir is lost
		case e.IsDir() && (isAside(name) || slices.ContainsFunc(homes, isPath)):
			return fs.SkipDir
		case e.IsDir() && isReplicaLog(path):
			return fmt.Errorf("the state directory %s contains another replica's log, %s; correct --app-dir", r.AppDir, path)
		case !e.IsDir() && r.isReplicaKey(path):
			return fmt.Errorf("the state directory %s contains another replica's key, %s; correct --app-dir", r.AppDir, path)
		}
		return nil
	})
}

// isReplicaLog reports whether a directory has a log with an owner. An application may use package wal for its own storage.
func isReplicaLog(dir string) bool {
	log, err := wal.NewReader(dir, wal.Options{SkipDamaged: true})
	if err != nil {
		return false
	}
	cluster, _ := logstore.UsedBy(log.State)
	return !cluster.IsZero()
}

// isReplicaKey reports whether a file has a member's key, or a key beside a node.toml. An application may have keys too.
func (r Replica) isReplicaKey(path string) bool {
	if ext := filepath.Ext(path); ext != ".pem" && ext != ".key" {
		return false
	}
	if Exists(filepath.Join(filepath.Dir(path), "node.toml")) {
		return true
	}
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

// Contains reports whether a path is a directory or lies below it.
func Contains(dir, path string) bool {
	path, _ = filepath.Abs(path)
	for !setup.SameFile(dir, path) {
		if path == filepath.Dir(path) {
			return false
		}
		path = filepath.Dir(path)
	}
	return true
}
