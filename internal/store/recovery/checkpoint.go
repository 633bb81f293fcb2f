package recovery

import (
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// A snapshot's checkpoint certificate lies beside it, because the log may not have it, or may be compacted up to that
// block (spec C7).

const checkpointPrefix = "checkpoint-"

// FetchingCheckpointName is the file with the checkpoint certificate of a download.
const FetchingCheckpointName = "fetching-checkpoint"

// CheckpointName returns the file with the checkpoint certificate of a snapshot.
func CheckpointName(seq message.Seq) string { return fileName(checkpointPrefix, seq) }

// WriteCheckpoint makes a certificate durable in a file, or removes the file if the certificate is nil.
func (f Files) WriteCheckpoint(name string, c *message.CheckpointCert) error {
	if c == nil {
		return f.RemoveFile(name)
	}
	b, err := wire.Append(nil, c)
	if err != nil {
		return err
	}
	return snapshot.WriteFile(f, name, b)
}

// ReadCheckpoint returns the certificate in a file if it is valid and matches a manifest, and otherwise nil.
func (f Files) ReadCheckpoint(name string, m *snapshot.Manifest) *message.CheckpointCert {
	b, _ := f.readSmall(name)
	decoded, _ := wire.Decode(b)
	c, ok := decoded.(*message.CheckpointCert)
	if !ok || !m.Matches(c) || f.Door != nil && f.Door().CheckpointCert(c) != nil {
		return nil
	}
	return c
}

// Confirm returns the certificate that confirms the snapshot of a block, or nil. logged is that of the log, or nil, and
// is stored if it is needed. The result is valid even if that fails.
func (f Files) Confirm(seq message.Seq, logged *message.CheckpointCert) (*message.CheckpointCert, error) {
	file, err := snapshot.Open(f, seq)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	stored := f.ReadCheckpoint(CheckpointName(seq), &file.Manifest)
	if stored != nil || logged == nil || !file.Matches(logged) {
		return stored, nil
	}
	return logged, f.WriteCheckpoint(CheckpointName(seq), logged)
}
