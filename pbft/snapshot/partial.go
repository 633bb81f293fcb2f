package snapshot

import (
	"bufio"
	"crypto/sha256"
	"errors"
	"io"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
)

// partialName is the name of a snapshot's file until all its chunks have arrived.
const partialName = "partial-snapshot"

// Partial is a snapshot that is being downloaded. Chunks arrive in any order, and each is written at its final offset.
// There is no record of progress: after a restart, the digests show which chunks are present.
type Partial struct {
	files    storage.Files
	file     storage.WritableFile
	manifest *Manifest
	indexes  map[message.Digest][]int
}

// OpenPartial opens the file for the snapshot that m describes, and returns the chunks that it already holds. They may
// be left from another snapshot that has them at the same offsets. It reads and hashes the whole file, and stops early
// if stopped returns an error.
func OpenPartial(files storage.Files, m *Manifest, stopped func() error) (p *Partial, here map[message.Digest]bool, err error) {
	p = &Partial{files: files, manifest: m, indexes: make(map[message.Digest][]int, len(m.Chunks))}
	for i, d := range m.Chunks {
		p.indexes[d] = append(p.indexes[d], i)
	}
	if p.file, err = files.OpenWritable(partialName); err != nil {
		return nil, nil, err
	}
	if p.file.Size() > int64(m.Size)+int64(len(m.tail())) { // the previous snapshot was longer, and files cannot be truncated
		if err = errors.Join(p.file.Close(), RemovePartial(files)); err == nil {
			p.file, err = files.OpenWritable(partialName)
		}
		if err != nil {
			return nil, nil, err
		}
	}
	here, err = p.check(stopped)
	if err != nil {
		return nil, nil, errors.Join(err, p.Close())
	}
	return p, here, nil
}

// check returns the digests of the chunks that are present at every offset where they belong.
func (p *Partial) check(stopped func() error) (map[message.Digest]bool, error) {
	here, lacking, b := make(map[message.Digest]bool), make(map[message.Digest]bool), make([]byte, ChunkBytes)
	for i, d := range p.manifest.Chunks {
		at, size := int64(i)*ChunkBytes, p.manifest.chunkSize(i)
		if at+int64(size) > p.file.Size() {
			lacking[d] = true
			continue
		}
		if err := stopped(); err != nil {
			return nil, err
		}
		if _, err := p.file.ReadAt(b[:size], at); err != nil {
			return nil, err
		}
		if sha256.Sum256(b[:size]) == d {
			here[d] = true
		} else {
			lacking[d] = true
		}
	}
	for d := range lacking {
		delete(here, d)
	}
	return here, nil
}

// Write writes a chunk, which the caller must have verified. It is durable after the next Sync.
func (p *Partial) Write(digest message.Digest, data []byte) error {
	for _, i := range p.indexes[digest] {
		if _, err := p.file.WriteAt(data, int64(i)*ChunkBytes); err != nil {
			return err
		}
	}
	return nil
}

// Sync makes the written chunks durable. If it fails, it removes the file, because the chunks could then be readable
// from the page cache without being on the disk (spec R3).
func (p *Partial) Sync() error {
	err := p.file.Sync()
	if err != nil {
		err = errors.Join(err, p.file.Close(), RemovePartial(p.files))
	}
	return err
}

// Reader returns a reader of the whole stream. All chunks must have been written.
func (p *Partial) Reader() io.Reader {
	return bufio.NewReaderSize(io.NewSectionReader(p.file, 0, int64(p.manifest.Size)), ChunkBytes)
}

// Commit turns the file into a snapshot and closes p. All chunks must have been written.
func (p *Partial) Commit() error {
	if _, err := p.file.WriteAt(p.manifest.tail(), int64(p.manifest.Size)); err != nil {
		return errors.Join(err, p.file.Close())
	}
	if err := p.Sync(); err != nil {
		return err
	}
	if err := p.file.Close(); err != nil {
		return err
	}
	return p.files.RenameFile(partialName, fileName(p.manifest.Point.Seq))
}

// Close closes the file, which keeps its chunks.
func (p *Partial) Close() error { return p.file.Close() }

// RemovePartial removes the file of a partial snapshot, which must be closed.
func RemovePartial(files storage.Files) error { return files.RemoveFile(partialName) }
