package cluster

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/benchmarks/internal/keyed"
	"github.com/twothirds-bft/twothirds/internal/lab/faulty"
	"github.com/twothirds-bft/twothirds/pbft"
)

// application counts operations and answers each with its position in the total order. Under a load with reads it also
// stores the writes, and answers reads both as queries and as operations.
type application struct {
	ops   uint64
	sum   uint32
	table keyed.Table

	executed, blocks atomic.Uint64 // since this process started; read by other goroutines
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// resultSize is the size of a result: an 8-byte position, starting at 1, and the operation's CRC-32C.
const resultSize = 12

func (a *application) Execute(b *pbft.Block) [][]byte {
	out, all := make([][]byte, len(b.Ops)), make([]byte, 0, resultSize*len(b.Ops))
	for i := range b.Ops {
		if faulty.IsFlood(b.Ops[i].Data) {
			continue
		}
		if keyed.Is(b.Ops[i].Data, keyed.Read) {
			out[i] = bytes.Clone(a.table.Get(b.Ops[i].Data))
			continue
		}
		a.ops++
		if keyed.Is(b.Ops[i].Data, keyed.Write) {
			a.table.Put(b.Ops[i].Data, a.ops)
		}
		from := len(all)
		all = binary.BigEndian.AppendUint64(all, a.ops)
		all = binary.BigEndian.AppendUint32(all, crc32.Checksum(b.Ops[i].Data, castagnoli))
		a.sum = crc32.Update(a.sum, castagnoli, all[len(all)-4:])
		out[i] = all[from:len(all):len(all)]
	}
	a.executed.Add(uint64(len(b.Ops)))
	a.blocks.Add(1)
	return out
}

// Query implements pbft.Querier.
func (a *application) Query(q pbft.Query) ([]byte, error) { return a.table.Get(q.Data), nil }

// position returns the position in a result, or 0 if the result belongs to another operation.
func position(op, result []byte) uint64 {
	if len(result) != resultSize || binary.BigEndian.Uint32(result[8:]) != crc32.Checksum(op, castagnoli) {
		return 0
	}
	return binary.BigEndian.Uint64(result)
}

// Digest returns an 8-byte count and a 4-byte checksum of the writes, which determine the table.
func (a *application) Digest() (d pbft.Digest) {
	binary.BigEndian.PutUint64(d[:], a.ops)
	binary.BigEndian.PutUint32(d[8:], a.sum)
	return d
}

func opsOf(d pbft.Digest) uint64 { return binary.BigEndian.Uint64(d[:]) }

// state returns a snapshot.
func (a *application) state() []byte {
	d := a.Digest()
	return a.table.Append(d[:12])
}

func (a *application) Snapshot(w io.Writer) error {
	_, err := w.Write(a.state())
	return err
}

func (a *application) Restore(r io.Reader) error {
	var b [12]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return err
	}
	a.ops, a.sum = binary.BigEndian.Uint64(b[:]), binary.BigEndian.Uint32(b[8:])
	return a.table.Restore(r)
}
