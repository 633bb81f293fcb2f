// Package backup reads and writes backup files (spec K1). A backup holds a cluster's genesis, a certified snapshot if
// there is one, the blocks after it, and the certificates that prove all of this. docs/format.md describes the bytes.
//
// [Writer] and [Reader] apply the same checks, so a file that was written without an error can be read. Both hold one
// record in memory at a time. The packages below this one fill a Writer from replicas' directories and from a running
// cluster.
package backup

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// A file begins with magic and the version in four bytes.
const (
	magic   = "2/3 backup\n\x00"
	version = 1
)

// A record is its type in one byte, the length of its data in four, and the data.
type recordType uint8

// The types of records. Their numbers are part of the format.
const (
	recordGenesis  recordType = 1
	recordEpochs   recordType = 2
	recordSnapshot recordType = 3 // the certificate of the snapshot
	recordManifest recordType = 4
	recordChunk    recordType = 5
	recordProof    recordType = 6 // the certificate of the blocks that follow
	recordBlocks   recordType = 7
	recordEnd      recordType = 8 // the SHA-256 of all bytes before this record
	recordOrigin   recordType = 9 // the manifest of the backup on which the cluster was founded
)

const (
	recordHeadBytes = 5
	// recordBytesMax bounds the data of a record, and with it the memory that a damaged length can claim.
	recordBytesMax = wire.FrameMax
)

// Errors, for errors.Is. Any other error comes from the underlying reader or writer.
var (
	// ErrInvalid means that a file is truncated or altered, or that a Writer was given something that is not proved.
	ErrInvalid = errors.New("invalid backup")
	// ErrCluster means that a backup is of another cluster than the expected one.
	ErrCluster = errors.New("the backup is of another cluster")
)

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInvalid, fmt.Sprintf(format, args...))
}

// digester counts and hashes the bytes of a file.
type digester struct {
	hash  hash.Hash
	bytes int64
}

func (d *digester) add(b []byte) {
	_, _ = d.hash.Write(b) // never fails
	d.bytes += int64(len(b))
}

func (d *digester) sum() message.Digest { return message.Digest(d.hash.Sum(nil)) }

// recordWriter writes records. After an error it writes nothing more.
type recordWriter struct {
	digester

	out *bufio.Writer
	err error
}

func newRecordWriter(out io.Writer) *recordWriter {
	w := &recordWriter{hash: sha256.New(), out: bufio.NewWriterSize(out, 64<<10)}
	w.write(binary.BigEndian.AppendUint32([]byte(magic), version))
	return w
}

func (w *recordWriter) write(b []byte) {
	if w.err == nil {
		w.add(b)
		_, w.err = w.out.Write(b)
	}
}

func (w *recordWriter) put(t recordType, data []byte) {
	w.write(binary.BigEndian.AppendUint32([]byte{byte(t)}, uint32(len(data))))
	w.write(data)
}

// record is a record that was read.
type record struct {
	kind   recordType
	data   []byte
	offset int64
}

// recordReader reads records.
type recordReader struct {
	digester

	in *bufio.Reader
}

func newRecordReader(in io.Reader) (*recordReader, error) {
	r := &recordReader{hash: sha256.New(), in: bufio.NewReader(in)}
	head := make([]byte, len(magic)+4)
	if err := r.read(head); err != nil {
		return nil, err
	}
	r.add(head)
	if string(head[:len(magic)]) != magic {
		return nil, invalid("the file does not begin like a backup; pass a file that 'twothirds backup save' wrote")
	}
	if v := binary.BigEndian.Uint32(head[len(magic):]); v != version {
		return nil, invalid("the file has format %d, and this release reads format %d; it is damaged, or needs a newer release", v, version)
	}
	return r, nil
}

func (r *recordReader) read(b []byte) error {
	_, err := io.ReadFull(r.in, b)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return invalid("the file is truncated: the record at offset %d is incomplete or missing", r.bytes)
	}
	return err
}

// peek returns the type of the next record.
func (r *recordReader) peek() (recordType, error) {
	b, err := r.in.Peek(1)
	if errors.Is(err, io.EOF) {
		return 0, r.read(make([]byte, 1))
	}
	if err != nil {
		return 0, err
	}
	return recordType(b[0]), nil
}

// next returns the next record, whose data the caller owns. The end record is not hashed.
func (r *recordReader) next() (record, error) {
	var head [recordHeadBytes]byte
	if err := r.read(head[:]); err != nil {
		return record{}, err
	}
	size := binary.BigEndian.Uint32(head[1:])
	if size > recordBytesMax {
		return record{}, invalid("the record at offset %d claims to have %d bytes", r.bytes, size)
	}
	rec := record{kind: recordType(head[0]), data: make([]byte, size), offset: r.bytes}
	if err := r.read(rec.data); err != nil {
		return record{}, err
	}
	if rec.kind == recordEnd {
		r.bytes += recordHeadBytes + int64(size)
	} else {
		r.add(head[:])
		r.add(rec.data)
	}
	return rec, nil
}
