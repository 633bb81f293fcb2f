package replicasim

import (
	"bytes"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/adversary/disk"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage"
)

// The layout of a replica's directory (docs/format.md).
const logDir = "data"

var filesDir = filepath.Join(logDir, "files")

// paths returns the sorted paths of the files in a directory, without temporary files.
func (n *node) paths(dir string) (paths []string) {
	names, _ := n.disk.List(dir) // a directory that is missing has no files
	for _, name := range names {
		if !strings.HasSuffix(name, ".tmp") {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths
}

// segments returns the paths of the log's segments, oldest first.
func (n *node) segments() []string {
	return slices.DeleteFunc(n.paths(logDir), func(p string) bool { return !strings.HasSuffix(p, ".wal") })
}

// snapshots returns the blocks of all snapshot files, oldest first.
func (n *node) snapshots() []message.Seq {
	list, _ := snapshot.List(diskFiles{node: n}) // diskFiles returns no error
	return list
}

// wholeSnapshots returns the blocks of the undamaged snapshots from which a log that begins at first leads on, oldest
// first.
func (n *node) wholeSnapshots(first message.Seq) []message.Seq {
	return slices.DeleteFunc(n.snapshots(), func(seq message.Seq) bool {
		s, err := snapshot.Open(diskFiles{node: n}, seq)
		if err == nil {
			_, err = io.Copy(io.Discard, s.Reader())
		}
		return err != nil || seq+1 < first
	})
}

// stableIn returns the stable checkpoint that a log has, or 0.
func stableIn(log storage.Log) message.Seq {
	for slot := uint8(1); slot != 0; slot++ {
		if b := log.State(slot); b != nil {
			r, _ := logstore.Decode(storage.Record{Slot: slot, Data: b}) // the replica reports damage
			if stable, ok := r.Record.Message.(*message.CheckpointCert); ok {
				return stable.Seq
			}
		}
	}
	return 0
}

// newestCertificate returns the certificate of the newest certified snapshot, or nil.
func (n *node) newestCertificate() (cert *message.SnapshotCert) {
	for _, path := range n.paths(filesDir) {
		if strings.HasPrefix(filepath.Base(path), "certificate-") {
			cert, _ = wire.DecodeSnapshotCert(n.disk.Content(path)) // a damaged one is none
		}
	}
	return cert
}

// diskFiles lets package snapshot read the files of a replica, whether or not it runs.
type diskFiles struct {
	storage.Files // nil: methods that write panic
	node          *node
}

func (f diskFiles) FileNames() (names []string, _ error) {
	for _, path := range f.node.paths(filesDir) {
		names = append(names, filepath.Base(path))
	}
	return names, nil
}

func (f diskFiles) OpenFile(name string) (storage.File, error) {
	if b := f.node.disk.Content(filepath.Join(filesDir, name)); b != nil {
		return memoryFile{bytes.NewReader(b)}, nil
	}
	return nil, fs.ErrNotExist
}

type memoryFile struct{ *bytes.Reader }

func (memoryFile) Close() error { return nil }

// backup is a copy of everything that a replica had on disk.
type backup struct {
	image    *disk.Image
	files    map[string][]byte // by path
	segments []string
	database *database
	first    message.Seq
}
