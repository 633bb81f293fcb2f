package backuptest

import (
	"bytes"
	"errors"

	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// Step adds something to a replica's directory, without checking it.
type Step func(*directory) error

type directory struct {
	log     *wal.Log
	store   *logstore.Store
	members *message.Members
}

// WriteLog writes a log of the chain's cluster, in small segments. A nil fs is the operating system's.
func (c *Chain) WriteLog(fs wal.FS, path string, steps ...Step) error {
	log := Must(wal.Create(path, wal.Options{FS: fs, SegmentBytes: 4 << 10}))
	store := Must(logstore.Open(log, logstore.Config{Cluster: c.Cluster, Interval: Interval, Bootstrap: true}))
	return errors.Join(Steps(steps...)(&directory{log, store, c.Epochs.Members()}), log.Sync(), log.Close())
}

// Steps joins some steps.
func Steps(steps ...Step) Step {
	return func(d *directory) (err error) {
		for _, step := range steps {
			err = errors.Join(err, step(d))
		}
		return err
	}
}

// Owner says that the log is that of a replica of the chain's cluster.
func (c *Chain) Owner(id message.ReplicaID, learner bool) Step {
	const ownerSlot = 1 // see docs/format.md
	log := memory.New()
	store := Must(logstore.Open(log, logstore.Config{Cluster: c.Cluster, Self: id, Interval: Interval, Bootstrap: !learner, Learn: learner}))
	return func(d *directory) error {
		return errors.Join(store.SaveOwner(), Slot(ownerSlot, log.State(ownerSlot))(d))
	}
}

// Slot writes any bytes to a slot.
func Slot(slot uint8, data []byte) Step {
	return func(d *directory) error { return d.log.Write([]storage.Record{{Slot: slot, Data: data}}) }
}

// Again raises the recovery generation.
func Again(generation uint64) Step {
	return func(d *directory) error { return d.store.SetProgram("", generation) }
}

// Persist writes records of the core.
func Persist(records ...core.Record) Step {
	return func(d *directory) error {
		_, err := d.store.Write([]core.Output{{Persist: records}}, d.members, false)
		return err
	}
}

// Logged writes the blocks from first to last.
func (c *Chain) Logged(first, last message.Seq) Step {
	var records []core.Record
	for seq := first; seq <= last; seq++ {
		b := &message.Block{Header: c.Blocks[seq].Header, Payload: &message.Payload{Raw: c.Blocks[seq].Raw}}
		records = append(records, core.Record{Kind: core.RecordBlock, Parent: c.Points[seq-1].Chain, Block: b})
	}
	return Persist(records...)
}

// History writes the certificates of the epochs that have ended.
func (c *Chain) History() Step {
	return Persist(core.Record{Kind: core.RecordEpochs, Epochs: c.Epochs})
}

// Cert writes a checkpoint, commit or prepare certificate to the log.
func Cert(m message.Message) Step {
	kinds := map[message.Kind]core.RecordKind{
		message.KindCheckpointCert: core.RecordStable, message.KindCommitCert: core.RecordCommit, message.KindPrepareCert: core.RecordPrepare,
	}
	return Persist(core.Record{Kind: kinds[m.Kind()], Message: m})
}

// Files calls write with the files of the directory.
func Files(write func(recovery.Files) error) Step {
	return func(d *directory) error { return write(recovery.Files{Files: d.log}) }
}

// Restored returns a chain with some blocks after its root, which is block 4, and a step that installs the backup on
// which its cluster was founded.
func Restored(blocks int) (*Chain, Step) {
	var file bytes.Buffer
	err := Must(backup.NewWriter(&file, &New(0, 1).Genesis)).Close()
	f := Must(backup.Found(bytes.NewReader(Must(file.Bytes(), err)), message.Digest{}))
	install := Files(func(files recovery.Files) error { return f.Install(files, bytes.NewReader(file.Bytes())) })
	return Begin(message.Genesis{Origin: f.Origin}).Grow(blocks, 1), install
}

// SnapshotFile writes a snapshot.
func SnapshotFile(m *snapshot.Manifest, stream []byte) Step {
	return Files(func(files recovery.Files) error {
		w := snapshot.NewWriter(files, snapshot.Manifest{Point: m.Point, State: m.State, Clients: m.Clients, Again: m.Again})
		Must(w.Write(stream))
		_, err := w.Commit()
		return errors.Join(err, w.Close())
	})
}

// CertFile writes the certificate of a snapshot.
func CertFile(c *message.SnapshotCert) Step {
	return Files(func(files recovery.Files) error { return files.WriteCert(c) })
}

// CheckpointFile writes the checkpoint certificate that belongs to a snapshot.
func CheckpointFile(c *message.CheckpointCert) Step {
	return Files(func(files recovery.Files) error { return files.WriteCheckpoint(recovery.CheckpointName(c.Seq), c) })
}
