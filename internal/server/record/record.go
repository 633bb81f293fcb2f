// Package record defines the trace of executed blocks that a replica writes while a harness tests it. Package verdict
// reads it.
//
// The record has one line for each block that the replica executes or replays, and the line is written before any
// client gets a result. It is not synced, so it belongs on a disk whose power does not fail.
package record

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"sync"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
)

// Env is the environment variable that names the file. Without it a replica keeps no record.
const Env = "TWOTHIRDS_RECORD"

// Enabled reports whether this process keeps a record, which means that a harness has started it.
func Enabled() bool { return os.Getenv(Env) != "" }

// Block is one execution of a block. Chain and Before are the first bytes of digests.
type Block struct {
	Seq, Chain uint64
	Before     uint64 // the state before the block, or 0 if the replica did not compute it
	Ops        []Op
}

// Op is one executed operation. Session, Number and Index identify it. Client, Data and Result are values of Hash.
type Op struct {
	Session              [2]uint64
	Number, Index        uint64
	Client, Data, Result uint64
}

var castagnoli = sync.OnceValue(func() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) })

// Hash returns a fast checksum that is equal on all machines. It detects accidents, and not forgeries.
func Hash(b []byte) uint64 {
	return uint64(crc32.Checksum(b, castagnoli()))<<32 | uint64(crc32.ChecksumIEEE(b))
}

// file stays open across the restarts of a replica within its process.
var file = sync.OnceValues(func() (*os.File, error) {
	return os.OpenFile(os.Getenv(Env), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
})

// Attach returns the pbft.Config.Context with which a replica keeps the record. That is ctx if Env is not set.
func Attach(ctx context.Context, app Application) (context.Context, error) {
	if !Enabled() {
		return ctx, nil
	}
	f, err := file()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", Env, err)
	}
	observe := observer(f)
	if _, onState := extension.As[extension.Store](app); onState {
		observe = markChange(f, app, observe)
		err = writeMark(f, OnState)
	}
	return context.WithValue(ctx, exec.RecordKey{}, observe), err
}

func observer(w io.Writer) exec.Observer {
	var b Block
	return func(batch exec.Batch, results [][]byte) error {
		b = Block{uint64(batch.Point.Seq), binary.BigEndian.Uint64(batch.Point.Chain[:]), binary.BigEndian.Uint64(batch.Before[:]), b.Ops[:0]}
		for r := range batch.Executed {
			op := Op{Session: [2]uint64{uint64(r.Session.Seq), uint64(r.Session.Pos)}, Number: r.Number, Client: Hash(r.Client[:])}
			for data := range r.Ops() {
				op.Data, op.Result = Hash(data), Hash(results[len(b.Ops)])
				b.Ops = append(b.Ops, op)
				op.Index++
			}
		}
		if _, err := w.Write(b.Line()); err != nil {
			return fmt.Errorf("%s: %w", Env, err)
		}
		return nil
	}
}

func (o *Op) fields() [7]*uint64 {
	return [...]*uint64{&o.Session[0], &o.Session[1], &o.Number, &o.Index, &o.Client, &o.Data, &o.Result}
}

// Line encodes the block between two newlines. The first one ends a line that a kill has cut short.
func (b *Block) Line() []byte {
	raw := make([]byte, 8, 40*(1+len(b.Ops)))
	raw = binary.AppendUvarint(binary.AppendUvarint(binary.AppendUvarint(raw, b.Seq), b.Chain), b.Before)
	for i := range b.Ops {
		for _, field := range b.Ops[i].fields() {
			raw = binary.AppendUvarint(raw, *field)
		}
	}
	binary.BigEndian.PutUint64(raw, Hash(raw[8:]))
	return append(base64.RawStdEncoding.AppendEncode([]byte{'\n'}, raw), '\n')
}

// Parse decodes a line. It reports false if the line is empty or incomplete.
func Parse(line []byte) (b Block, ok bool) {
	raw, err := base64.RawStdEncoding.AppendDecode(nil, line)
	if err != nil || len(raw) <= 8 || binary.BigEndian.Uint64(raw) != Hash(raw[8:]) {
		return b, false
	}
	raw, ok = raw[8:], true
	next := func() uint64 {
		x, n := binary.Uvarint(raw)
		raw, ok = raw[max(n, 0):], ok && n > 0
		return x
	}
	b.Seq, b.Chain, b.Before = next(), next(), next()
	for ok && len(raw) > 0 {
		var op Op
		for _, field := range op.fields() {
			*field = next()
		}
		b.Ops = append(b.Ops, op)
	}
	return b, ok
}
