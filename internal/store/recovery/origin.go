package recovery

import (
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/storage"
)

// OriginFile is the file in which a replica keeps the backup on which its cluster was founded. It has the format of a
// snapshot, and the genesis names the root of its manifest, so each chunk is verified before it is used (spec K5).
const OriginFile = "origin"

// originFiles stores the snapshot of any block as OriginFile.
type originFiles struct{ storage.Files }

func (f originFiles) OpenFile(string) (storage.File, error) { return f.Files.OpenFile(OriginFile) }

func (f originFiles) CreateFile(string) (storage.NewFile, error) {
	return f.Files.CreateFile(OriginFile)
}

// NewOriginWriter starts to write OriginFile.
func NewOriginWriter(files storage.Files, m snapshot.Manifest) *snapshot.Writer {
	return snapshot.NewWriter(originFiles{files}, m)
}

// OpenOrigin opens OriginFile, and checks that it is the one that a genesis names.
func OpenOrigin(files storage.Files, o *message.Origin) (*snapshot.Snapshot, error) {
	f, err := snapshot.Open(originFiles{files}, o.Block)
	if err != nil {
		return nil, fmt.Errorf("files/%s: %w", OriginFile, err)
	}
	if f.Root() != o.Backup {
		return nil, errors.Join(fmt.Errorf("files/%s: %w: it is not the backup that the genesis names", OriginFile, snapshot.ErrDamaged), f.Close())
	}
	return f, nil
}

// ReadPart returns the manifest or a chunk of a snapshot or of OriginFile, for a backup (spec K4). It returns nil if
// the part is missing or damaged.
func ReadPart(files storage.Files, q *message.FetchState) []byte {
	f, err := snapshot.Open(files, q.Seq)
	if err != nil {
		if f, err = OpenOrigin(files, &message.Origin{Block: q.Seq, Backup: q.Root}); err != nil {
			return nil
		}
	}
	defer f.Close()
	switch {
	case f.Root() != q.Root || uint64(q.Part) > uint64(len(f.Chunks)):
		return nil
	case q.Part == 0:
		return f.Append(nil)
	}
	chunk, err := f.Chunk(int(q.Part) - 1)
	if err != nil {
		return nil
	}
	return chunk
}
