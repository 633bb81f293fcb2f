package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// FoundLog describes a replica's log on disk, with the settings from its node.toml.
type FoundLog struct {
	Dir  string
	Node string // the node.toml that names the log, "" if there is none
	Self *message.ReplicaID
	// Again and Accept are the recovery generation and the accepted snapshot that the node.toml sets.
	Again  uint64
	Accept message.Seq
	// Genesis is the genesis that the node.toml names. If it is nil, Without holds the reason.
	Genesis     *message.Genesis
	GenesisFile string
	Without     error
}

// lostLogAdvice follows every error about a log that was not found.
const lostLogAdvice = "\nIf the log is lost, " + ReplaceAdvice + ". Until then it can serve as a learner, which never votes: " +
	"start it once with --learn (or Config.Learn)."

// FindLog locates a log without opening it for writing. path is a node.toml, a log directory, or a directory that
// contains one of the two.
func FindLog(path string) (*FoundLog, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, &configfile.Error{What: path + " does not exist; pass a replica's node.toml or its log directory" + lostLogAdvice}
	case err != nil:
		return nil, err
	case !info.IsDir() && filepath.Ext(path) == ".wal":
		return nil, &configfile.Error{What: fmt.Sprintf("%s is a single log segment; pass the log directory, %s", path, filepath.Dir(path))}
	case !info.IsDir() && filepath.Ext(path) != ".toml":
		return nil, &configfile.Error{What: path + " is neither a node.toml nor a log directory"}
	case !info.IsDir():
		return logOf(path)
	}
	has, err := hasLog(path)
	if err != nil {
		return nil, err
	}
	if has {
		return beside(path), nil
	}
	if node := filepath.Join(path, "node.toml"); isFile(node) {
		return logOf(node)
	}
	return logBelow(path)
}

// logOf finds the log that a node.toml names. It does not read the replica's key, so a log can be inspected without it.
func logOf(node string) (*FoundLog, error) {
	if err := configfile.CheckRegular(node); err != nil {
		return nil, err
	}
	var says NodeFile
	about, err := Read(node, nodeRules, &says)
	if about != nil && !about.Has("log") {
		return nil, &configfile.Error{File: node, What: "the file has no log setting; pass a replica's node.toml"}
	}
	if err != nil {
		return nil, err
	}
	l := &FoundLog{Dir: string(says.Log), Node: node, Again: says.Again, Accept: message.Seq(says.Accept)}
	if about.Has("self") {
		l.Self = new(message.ReplicaID(says.Self))
	}
	if err := configfile.CheckRegular(string(says.Genesis)); err != nil {
		l.Without = err
	} else if genesis, _, err := ReadGenesis(string(says.Genesis)); err != nil {
		l.Without = err
	} else {
		l.Genesis, l.GenesisFile = &genesis, string(says.Genesis)
	}
	has, err := hasLog(l.Dir)
	if err == nil && !has {
		err = &configfile.Error{File: node, What: fmt.Sprintf("no log found in %s; check the log setting and that the disk is mounted", l.Dir) + lostLogAdvice}
	}
	return l, err
}

func hasLog(dir string) (bool, error) {
	_, err := wal.NewReader(dir, wal.Options{})
	if errors.Is(err, storage.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// beside describes the log in dir. It adds the settings of the node.toml in the parent directory if that file names
// this log.
func beside(dir string) *FoundLog {
	l, err := logOf(filepath.Join(dir, "..", "node.toml"))
	if err != nil || !SameFile(l.Dir, dir) {
		return &FoundLog{Dir: dir, Without: errors.New("the parent directory has no node.toml that names this log")}
	}
	l.Dir = dir
	return l
}

// SameFile reports whether two paths lead to the same file or directory.
func SameFile(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	return errX == nil && errY == nil && os.SameFile(x, y)
}

// logBelow finds the log in a subdirectory of dir. It fails unless there is exactly one.
func logBelow(dir string) (*FoundLog, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var found []string
	for _, e := range entries {
		sub := filepath.Join(dir, e.Name())
		if has, err := hasLog(sub); isFile(filepath.Join(sub, "node.toml")) || err == nil && has {
			found = append(found, sub)
		}
	}
	switch len(found) {
	case 0:
		return nil, &configfile.Error{What: "no log found in " + dir + "; pass a replica's node.toml or its log directory" + lostLogAdvice}
	case 1:
		return FindLog(found[0])
	}
	return nil, &configfile.Error{What: fmt.Sprintf("%s contains the logs of several replicas; pass one of %s", dir, strings.Join(found, ", "))}
}
