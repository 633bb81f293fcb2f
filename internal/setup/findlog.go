package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/files"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// FoundLog is a replica's log on disk, and what the files beside it say of it. Nothing was opened for writing.
type FoundLog struct {
	Dir  string
	Node string // the node.toml that names the log, "" if there is none
	Self *message.ReplicaID
	// Again and Accept are the recovery generation and the accepted snapshot that the node.toml sets.
	Again  uint64
	Accept message.Seq
	// Genesis is that of the node.toml. If it is nil, Without says why.
	Genesis *message.Genesis
	Without error
}

// FindLog finds the log that a path stands for: that of a node.toml, the folder of a log, or a folder that has either.
func FindLog(path string) (*FoundLog, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, &files.Error{What: path + " does not exist; name a replica's node.toml, or the folder of its log"}
	case err != nil:
		return nil, err
	case !info.IsDir() && filepath.Ext(path) == ".wal":
		return nil, &files.Error{What: fmt.Sprintf("%s is one file of a log; name its folder, %s", path, filepath.Dir(path))}
	case !info.IsDir() && filepath.Ext(path) != ".toml":
		return nil, &files.Error{What: path + " is neither a node.toml nor the folder of a log"}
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

// logOf finds the log that a node.toml names. The replica's key is not read: who looks at a log need not have it.
func logOf(node string) (*FoundLog, error) {
	var says NodeFile
	about, err := Read(node, nodeRules, &says)
	if about != nil && !about.Has("log") {
		return nil, &files.Error{File: node, What: "it names no log; name a replica's node.toml"}
	}
	if err != nil {
		return nil, err
	}
	l := &FoundLog{Dir: string(says.Log), Node: node, Again: says.Again, Accept: message.Seq(says.Accept)}
	if about.Has("self") {
		l.Self = new(message.ReplicaID(says.Self))
	}
	if genesis, _, err := ReadGenesis(string(says.Genesis)); err != nil {
		l.Without = err
	} else {
		l.Genesis = &genesis
	}
	has, err := hasLog(l.Dir)
	if err == nil && !has {
		err = &files.Error{File: node, What: fmt.Sprintf("there is no log in %s, the folder that log names; is its disk mounted?", l.Dir)}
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

// beside returns the log in a folder, with what the node.toml in the folder above says if it names this log.
func beside(dir string) *FoundLog {
	l, err := logOf(filepath.Join(dir, "..", "node.toml"))
	if err != nil || !sameFolder(l.Dir, dir) {
		return &FoundLog{Dir: dir, Without: errors.New("no node.toml beside the log names it")}
	}
	l.Dir = dir
	return l
}

func sameFolder(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	return errX == nil && errY == nil && os.SameFile(x, y)
}

// logBelow finds the log in a folder of dir, if there is exactly one.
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
		return nil, &files.Error{What: dir + " has no log; name a replica's node.toml, or the folder that it names as log"}
	case 1:
		return FindLog(found[0])
	}
	return nil, &files.Error{What: fmt.Sprintf("%s has the logs of several replicas; name one of %s", dir, strings.Join(found, ", "))}
}
