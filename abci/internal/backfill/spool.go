package backfill

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/storage"
)

const (
	spoolFile    = "backfill"
	lengthBytes  = 4
	trailerBytes = lengthBytes + sha256.Size
)

var errWrong = errors.New("it sends heights that do not lead to the snapshot")

// spool is a stack of verified heights in a file. A record has the length of an entry, the entry, the length again and
// the block hash. The file is never synced, because whatever is read from it is verified again.
type spool struct {
	genesis *chain.Genesis
	file    storage.WritableFile
	end     int64
	failed  error // of a write

	first int64  // the lowest height that is needed
	next  int64  // the height to push next
	hash  []byte // of that height, until the first pop
}

func (s *spool) complete() bool { return s.next < s.first }

// read returns bytes of the file, or nil if it cannot.
func (s *spool) read(offset, size int64) []byte {
	if offset < 0 || size > batchMax {
		return nil
	}
	b := make([]byte, size)
	if n, _ := s.file.ReadAt(b, offset); n < len(b) {
		return nil
	}
	return b
}

// reuse pushes the next record that an earlier start has left, and reports whether there was a valid one.
func (s *spool) reuse() bool {
	length := s.read(s.end, lengthBytes)
	return length != nil && s.push(s.read(s.end+lengthBytes, int64(binary.BigEndian.Uint32(length)))) == nil
}

// push verifies and stores the entry of the next lower height.
func (s *spool) push(entry []byte) error {
	h := verifyEntry(s.genesis, entry, s.next, s.hash)
	if h == nil {
		return errWrong
	}
	length := binary.BigEndian.AppendUint32(nil, uint32(len(entry)))
	n, err := s.file.WriteAt(slices.Concat(length, entry, length, s.hash), s.end)
	if err != nil {
		s.failed = fmt.Errorf("store the fetched height %d: %w", s.next, err)
		return s.failed
	}
	s.end, s.next, s.hash = s.end+int64(n), s.next-1, bytes.Clone(h.LastHash)
	return nil
}

// pushBatch pushes a batch's entries, of which there must be at least one.
func (s *spool) pushBatch(batch []byte) error {
	for {
		entry, rest, _ := journal.CutField(batch)
		if err := s.push(entry); err != nil || len(rest) == 0 || s.complete() {
			return err
		}
		batch = rest
	}
}

// pop removes the lowest height.
func (s *spool) pop() (*journal.Height, error) {
	s.next++
	if trailer := s.read(s.end-trailerBytes, trailerBytes); trailer != nil {
		size := int64(binary.BigEndian.Uint32(trailer))
		s.end -= lengthBytes + size + trailerBytes
		if h := verifyEntry(s.genesis, s.read(s.end+lengthBytes, size), s.next, trailer[lengthBytes:]); h != nil {
			return h, nil
		}
	}
	return nil, fmt.Errorf("the fetched height %d cannot be read back; check the journal's disk, and start the replica again", s.next)
}
