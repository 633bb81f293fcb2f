package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Reader reads and verifies a backup. It returns no byte of a snapshot and no block that a certificate does not cover.
// Only io.EOF from Next shows that the file is complete. Errors are permanent. A Reader is not safe for concurrent use.
type Reader struct {
	in     *recordReader
	check  checker
	chunk  []byte  // the unread rest of the snapshot's current chunk
	blocks []Block // the unread blocks of the current record
	err    error
}

// NewReader reads a backup up to the manifest of its snapshot, or up to its first block. It fails with ErrCluster
// unless the backup is of the given cluster.
//
// If cluster is zero, the backup is checked against the genesis that it contains. That detects damage, but anybody can
// make up a genesis, so the caller must then compare Summary().Cluster with something that it trusts.
func NewReader(in io.Reader, cluster message.Digest) (*Reader, error) {
	records, err := newRecordReader(in)
	if err != nil {
		return nil, err
	}
	r := &Reader{in: records}
	r.step()
	if r.err == nil && !cluster.IsZero() && r.check.Cluster != cluster {
		return nil, fmt.Errorf("%w: it names %q with id %v, and the genesis has id %v; pass the genesis of that cluster, or the file is damaged",
			ErrCluster, r.check.Genesis.Name, r.check.Cluster.Hex(), cluster.Hex())
	}
	for r.err == nil {
		var t recordType
		if t, r.err = r.in.peek(); t != recordEpochs && t != recordSnapshot && t != recordManifest && t != recordOrigin {
			break
		}
		r.step()
	}
	if r.err != nil {
		return nil, r.err
	}
	return r, nil
}

// step reads and checks one record.
func (r *Reader) step() {
	rec, err := r.in.next()
	r.chunk, r.err = nil, err
	if err != nil {
		return
	}
	next := r.check
	if r.blocks, err = next.take(rec.kind, rec.data); err != nil {
		r.err = invalid("at offset %d: %v", rec.offset, err)
		return
	}
	r.check = next
	switch rec.kind {
	case recordChunk:
		r.chunk = rec.data
	case recordEnd:
		r.err = r.end(rec.data)
	}
}

// end checks the checksum and that nothing follows it. It returns io.EOF if all is well.
func (r *Reader) end(checksum []byte) error {
	sum := r.in.sum()
	if !bytes.Equal(checksum, sum[:]) {
		return invalid("the checksum at the end does not match the content")
	}
	switch _, err := r.in.in.Peek(1); {
	case err == nil:
		return invalid("the backup ends at offset %d, and other data follows it", r.in.bytes)
	case !errors.Is(err, io.EOF):
		return err
	}
	r.check.Digest = sum
	return io.EOF
}

// Summary describes what has been read so far, which may be a few blocks more than Next has returned. After NewReader
// it has the genesis and the snapshot's manifest. It is complete once Next has returned io.EOF.
func (r *Reader) Summary() Summary {
	s := r.check.Summary
	s.Bytes = r.in.bytes
	return s
}

// Snapshot returns the stream of the snapshot, which is empty if there is none. It is valid until the first call of
// Next.
func (r *Reader) Snapshot() io.Reader { return snapshotStream{r} }

type snapshotStream struct{ *Reader }

func (r snapshotStream) Read(b []byte) (int, error) {
	if len(r.chunk) == 0 && r.check.chunks > 0 && r.err == nil {
		r.step()
	}
	if r.err != nil {
		return 0, r.err
	}
	if len(r.chunk) == 0 {
		return 0, io.EOF
	}
	n := copy(b, r.chunk)
	r.chunk = r.chunk[n:]
	return n, nil
}

// Next returns the next block, which the caller owns. It first verifies and skips the unread part of the snapshot.
// After the last block it verifies the end of the file and returns io.EOF.
func (r *Reader) Next() (*Block, error) {
	for len(r.blocks) == 0 && r.err == nil {
		r.step()
	}
	if r.err != nil {
		return nil, r.err
	}
	b := r.blocks[0]
	r.blocks = r.blocks[1:]
	return &b, nil
}

// Verify reads a whole backup and describes it. cluster is as for NewReader.
func Verify(in io.Reader, cluster message.Digest) (Summary, error) {
	r, err := NewReader(in, cluster)
	for err == nil {
		if _, err = r.Next(); errors.Is(err, io.EOF) {
			return r.Summary(), nil
		}
	}
	return Summary{}, err
}
