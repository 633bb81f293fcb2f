package backup

import (
	"bytes"
	"encoding/json"
	"io"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// Writer writes a backup: first the snapshot and all its chunks, if there is one, and then the blocks in order.
//
// Each method verifies what it is given. After ErrInvalid nothing has been written, so the caller may try another copy
// of the same data. Any other error is permanent. A Writer is not safe for concurrent use.
type Writer struct {
	out   *recordWriter
	check checker
	proof []byte // the last proof record
}

// NewWriter begins the backup of a cluster.
func NewWriter(out io.Writer, g *message.Genesis) (*Writer, error) {
	data, err := json.Marshal(g)
	if err != nil {
		return nil, err
	}
	w := &Writer{out: newRecordWriter(out)}
	return w, w.put(record{kind: recordGenesis, data: data})
}

// put writes all of the records, or none if one is invalid.
func (w *Writer) put(records ...record) error {
	next := w.check
	for _, r := range records {
		if len(r.data) > recordBytesMax {
			return invalid("a record of %d bytes", len(r.data))
		}
		if _, err := next.take(r.kind, r.data); err != nil {
			return invalid("%v", err)
		}
	}
	w.check = next
	for _, r := range records {
		w.out.put(r.kind, r.data)
	}
	return w.out.err
}

// Epochs adds the certificates of a history that the backup lacks. Call it before adding anything of a later epoch, and
// not between the parts of a snapshot.
func (w *Writer) Epochs(history *message.Epochs) error {
	known := w.check.Epochs.Epoch()
	if history.Epoch() <= known {
		return nil
	}
	return w.put(record{kind: recordEpochs, data: message.AppendEpochCerts(nil, history.Certs()[known:]...)})
}

// Snapshot begins the snapshot. Its chunks must follow.
func (w *Writer) Snapshot(cert *message.SnapshotCert, m *snapshot.Manifest) error {
	data, err := wire.AppendSnapshotCert(nil, cert)
	if err != nil {
		return invalid("the certificate of the snapshot: %v", err)
	}
	return w.put(record{kind: recordSnapshot, data: data}, record{kind: recordManifest, data: m.Append(nil)})
}

// Chunk adds the next chunk of the snapshot.
func (w *Writer) Chunk(data []byte) error { return w.put(record{kind: recordChunk, data: data}) }

// Blocks adds the next blocks, which must fit into one BLOCKS message. proof is a checkpoint, commit or prepare
// certificate, and links are the header digests from the last of the blocks up to it.
func (w *Writer) Blocks(blocks []message.BlockData, links []message.Digest, proof message.Message) error {
	cert, err := wire.Append(nil, proof)
	if err != nil {
		return invalid("the certificate of the blocks after %d: %v", w.check.Last.Seq, err)
	}
	data, err := wire.Append(nil, &message.Blocks{From: w.check.Last, Blocks: blocks, Links: links})
	if err != nil {
		return invalid("the blocks after %d: %v", w.check.Last.Seq, err)
	}
	records := []record{{kind: recordProof, data: cert}, {kind: recordBlocks, data: data}}
	if bytes.Equal(cert, w.proof) {
		records = records[1:]
	}
	if err = w.put(records...); err == nil {
		w.proof = cert
	}
	return err
}

// Close completes the backup and flushes it. It does not close the underlying writer.
func (w *Writer) Close() error {
	sum := w.out.sum()
	if err := w.put(record{kind: recordEnd, data: sum[:]}); err != nil {
		return err
	}
	w.check.Digest = sum
	return w.out.out.Flush()
}

// Summary describes what has been written so far.
func (w *Writer) Summary() Summary {
	s := w.check.Summary
	s.Bytes = w.out.bytes
	return s
}
