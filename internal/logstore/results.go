package logstore

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
)

// The log has the results of each block, so that a restart cannot change unnoticed what clients were told (spec X9).

// Result is a result as the log has it: a length and the bytes, or for a result longer than resultBytesMax the length
// resultBytesMax+1 and the SHA-256.
type Result []byte

const resultBytesMax = 32

func appendResult(b, result []byte) []byte {
	if len(result) <= resultBytesMax {
		return append(append(b, byte(len(result))), result...)
	}
	d := sha256.Sum256(result)
	return append(append(b, resultBytesMax+1), d[:]...)
}

// Equal reports whether r was made of result.
func (r Result) Equal(result []byte) bool { return bytes.Equal(r, appendResult(nil, result)) }

// Value returns the result, or its SHA-256 if it was too long.
func (r Result) Value() (b []byte, hashed bool) { return r[1:], r[0] > resultBytesMax }

// PutResults queues the results of a block for the next write. They replace earlier ones, and an empty list erases
// those.
func (s *Store) PutResults(seq message.Seq, results [][]byte) {
	s.deferred.mu.Lock()
	defer s.deferred.mu.Unlock()
	b := &s.deferred.next
	from := len(b.buf)
	b.buf = append(b.buf, entryResults)
	for _, r := range results {
		b.buf = appendResult(b.buf, r)
	}
	b.recs = append(b.recs, storage.Record{Index: uint64(seq), Data: slices.Clip(b.buf[from:])})
}

// Results returns the results of a block. There are none if they were lost or erased, or release 0.1 wrote the log.
func (s *Store) Results(seq message.Seq) (list []Result, err error) {
	entries, err := s.log.Entries(uint64(seq), entryResults)
	if IsLost(err) {
		return nil, nil
	}
	if err != nil || len(entries) == 0 {
		return nil, err
	}
	for b := entries[len(entries)-1][1:]; len(b) > 0; {
		n := min(1+min(int(b[0]), resultBytesMax), len(b))
		list, b = append(list, b[:n]), b[n:]
	}
	return list, nil
}
