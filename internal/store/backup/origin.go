package backup

import (
	"errors"
	"io"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/storage"
)

// Founding is a verified backup on which a new cluster can be founded (spec K5).
//
// A replica stores the backup's bytes as recovery.OriginFile. The manifest of that file names the backup's last block
// and the newest state that the backup certifies, which is zero if there is none. Its root is Origin.Backup.
type Founding struct {
	Summary

	Origin   *message.Origin // for the new cluster's genesis, once it has a nonce
	manifest snapshot.Manifest
}

// Found reads and verifies a whole backup. cluster is as for NewReader.
func Found(in io.Reader, cluster message.Digest) (*Founding, error) {
	chunks := snapshot.NewWriter(nowhere{}, snapshot.Manifest{})
	s, err := Verify(io.TeeReader(in, chunks), cluster)
	if err != nil {
		return nil, err
	}
	m, err := chunks.Commit()
	if err != nil {
		return nil, err
	}
	f := &Founding{Summary: s, manifest: *m}
	f.manifest.Point, f.manifest.State = f.Last, s.newest.State
	f.Origin = &message.Origin{Cluster: f.Cluster, Block: f.Last.Seq, Backup: f.manifest.Root(), Founders: f.Genesis.Founders()}
	return f, nil
}

// Install reads the same backup again, and stores it among a replica's files. After a crash, the file is either
// complete or as it was before.
func (f *Founding) Install(files storage.Files, in io.Reader) (err error) {
	w := recovery.NewOriginWriter(files, f.manifest)
	defer func() { err = errors.Join(err, w.Close()) }()
	if _, err := io.Copy(w, in); err != nil {
		return err
	}
	m, err := w.Commit()
	if err == nil && m.Root() != f.Origin.Backup {
		err = errors.Join(invalid("the file has changed since it was verified"), files.RemoveFile(recovery.OriginFile))
	}
	return err
}

// Origin begins the backup of a restored cluster with the backup on which it was founded, in place of a snapshot (spec
// K8). m is the manifest of recovery.OriginFile, whose chunks must follow.
func (w *Writer) Origin(m *snapshot.Manifest) error {
	return w.put(record{kind: recordOrigin, data: m.Append(nil)})
}

func (c *checker) takeOrigin(data []byte) error {
	m, err := snapshot.ParseManifest(data)
	if err != nil || m.Root() != c.Genesis.Origin.Backup {
		return errors.New("the earlier backup is not the one that the genesis names")
	}
	c.Snapshot, c.Inherited, c.chunks = m, true, len(m.Chunks)
	return nil
}

// nowhere is a directory, and a file in it, that discards what is written.
type nowhere struct{ storage.Files }

func (n nowhere) CreateFile(string) (storage.NewFile, error) { return n, nil }
func (nowhere) Write(b []byte) (int, error)                  { return len(b), nil }
func (nowhere) Commit() error                                { return nil }
func (nowhere) Close() error                                 { return nil }
