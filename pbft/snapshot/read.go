package snapshot

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
)

// Snapshot is an open snapshot file. It is safe for concurrent reads.
type Snapshot struct {
	Manifest

	file     storage.File
	verified atomic.Bool // a reader has verified all chunks
}

// Open opens the snapshot of block seq. If there is none, the error wraps fs.ErrNotExist.
func Open(files storage.Files, seq message.Seq) (*Snapshot, error) {
	file, err := files.OpenFile(fileName(seq))
	if err != nil {
		return nil, err
	}
	m, err := readManifest(file)
	if err == nil && m.Point.Seq != seq {
		err = fmt.Errorf("%w: it is of block %d", ErrDamaged, m.Point.Seq)
	}
	if err != nil {
		_ = file.Close() // err is the more useful error
		return nil, fmt.Errorf("snapshot of block %d: %w", seq, err)
	}
	return &Snapshot{Manifest: *m, file: file}, nil
}

func readManifest(file storage.File) (*Manifest, error) {
	var tail [tailBytes]byte
	at := file.Size() - tailBytes
	if at < 0 {
		return nil, fmt.Errorf("%w: a file of %d bytes", ErrDamaged, file.Size())
	}
	if _, err := file.ReadAt(tail[:], at); err != nil {
		return nil, err
	}
	size := int64(binary.BigEndian.Uint32(tail[:]))
	at -= size
	if binary.BigEndian.Uint32(tail[4:]) != magic || at < 0 {
		return nil, fmt.Errorf("%w: the file's trailer is missing", ErrDamaged)
	}
	b := make([]byte, size)
	if _, err := file.ReadAt(b, at); err != nil {
		return nil, err
	}
	m, err := ParseManifest(b)
	if err == nil && m.Size != uint64(at) {
		err = fmt.Errorf("%w: %d bytes where %d were written", ErrDamaged, at, m.Size)
	}
	return m, err
}

// Chunk reads chunk i and checks it.
func (s *Snapshot) Chunk(i int) ([]byte, error) {
	b, err := s.readChunk(nil, i)
	if err == nil {
		err = s.CheckChunk(i, b)
	}
	return b, err
}

// readChunk reads chunk i, reusing b if it is large enough.
func (s *Snapshot) readChunk(b []byte, i int) ([]byte, error) {
	b = slices.Grow(b[:0], s.chunkSize(i))[:s.chunkSize(i)]
	_, err := s.file.ReadAt(b, int64(i)*ChunkBytes)
	return b, err
}

// Reader returns a reader of the whole stream. It verifies each chunk before it returns any of its bytes, unless an
// earlier reader has verified all chunks.
func (s *Snapshot) Reader() io.Reader { return &reader{s: s} }

// Close closes the file.
func (s *Snapshot) Close() error { return s.file.Close() }

type reader struct {
	s    *Snapshot
	next int
	buf  []byte // the chunk before next
	left []byte // the unread part of buf
}

func (r *reader) Read(b []byte) (int, error) {
	for len(r.left) == 0 {
		if r.next == len(r.s.Chunks) {
			r.s.verified.Store(true)
			return 0, io.EOF
		}
		chunk, err := r.s.readChunk(r.buf, r.next)
		if err == nil && !r.s.verified.Load() {
			err = r.s.CheckChunk(r.next, chunk)
		}
		if err != nil {
			return 0, err
		}
		r.buf, r.left, r.next = chunk, chunk, r.next+1
	}
	n := copy(b, r.left)
	r.left = r.left[n:]
	return n, nil
}

// List returns the blocks that have a snapshot, in ascending order.
func List(files storage.Files) ([]message.Seq, error) {
	names, err := files.FileNames()
	var found []message.Seq
	for _, name := range names {
		digits, ok := strings.CutPrefix(name, namePrefix)
		seq, err := strconv.ParseUint(digits, 16, 64)
		if ok && err == nil && fileName(message.Seq(seq)) == name {
			found = append(found, message.Seq(seq))
		}
	}
	return found, err
}

// Remove removes the snapshot of block seq, if there is one.
func Remove(files storage.Files, seq message.Seq) error { return files.RemoveFile(fileName(seq)) }
