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
// resultBytesMax+1 and the SHA-256. A postponed operation has only the byte resultPostponed.
type Result []byte

const (
	resultBytesMax  = 32
	resultPostponed = 0xff // occurs only from feature level 3 on
)

func appendResult(b, result []byte) []byte {
	if len(result) <= resultBytesMax {
		return append(append(b, byte(len(result))), result...)
	}
	d := sha256.Sum256(result)
	return append(append(b, resultBytesMax+1), d[:]...)
}

// Equal reports whether r was made of result.
func (r Result) Equal(result []byte) bool { return bytes.Equal(r, appendResult(nil, result)) }

// Postponed reports whether the operation was postponed, and so has no result (spec X14).
func (r Result) Postponed() bool { return r[0] == resultPostponed }

// Value returns the result, or its SHA-256 if it was too long.
func (r Result) Value() (b []byte, hashed bool) { return r[1:], r[0] > resultBytesMax }

// PutResults queues the results of a block for the next write. They replace earlier ones, and an empty list erases
// those. postponed has the ascending positions of the operations without a result.
func (s *Store) PutResults(seq message.Seq, results [][]byte, postponed ...int) {
	s.deferred.mu.Lock()
	defer s.deferred.mu.Unlock()
	b := &s.deferred.next
	if cap(b.buf) > resultBufferMax {
		b.buf = nil // if it grew further, the waiting records would keep each of its earlier copies in memory
	}
	from := len(b.buf)
	b.buf = append(b.buf, entryResults)
	for i := range len(results) + len(postponed) {
		if len(postponed) > 0 && postponed[0] == i {
			b.buf = append(b.buf, resultPostponed)
			postponed = postponed[1:]
			continue
		}
		b.buf = appendResult(b.buf, results[0])
		results = results[1:]
	}
	b.recs = append(b.recs, storage.Record{Index: uint64(seq), Data: slices.Clip(b.buf[from:])})
}

// PutBackResults is like PutResults for a list that Results has returned.
func (s *Store) PutBackResults(seq message.Seq, list []Result) {
	data := []byte{entryResults}
	for _, r := range list {
		data = append(data, r...)
	}
	s.deferred.mu.Lock()
	defer s.deferred.mu.Unlock()
	s.deferred.next.recs = append(s.deferred.next.recs, storage.Record{Index: uint64(seq), Data: data})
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
		if b[0] == resultPostponed {
			n = 1
		}
		list, b = append(list, b[:n]), b[n:]
	}
	return list, nil
}
