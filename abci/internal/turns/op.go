package turns

import (
	"encoding/binary"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// An operation is one of these bytes, followed by the fields of its type in big-endian order.
const (
	opReport = 'R'
	opPart   = 'T'
)

// Report is all that a voter has to say about the schedule. It replaces the voter's previous report.
type Report struct {
	// State is a digest of the voter's chain after Proposals proposals.
	Proposals uint64
	State     message.Digest
	// Generation changes when operators have the log executed again with other results. States of different generations
	// do not contradict each other.
	Generation uint64

	// Steps says how long the voter has waited for the proposal of Turn. See Wait.
	Turn  uint64
	Steps uint8

	// Claims says that the voter has something to propose. The holder of a turn passes it by withdrawing its claim.
	Claims bool
	// Clock is a reading of the voter's clock in nanoseconds since 1970, or 0.
	Clock int64
}

// ReportBytes is the size of an encoded Report.
var ReportBytes = 1 + binary.Size(Report{})

// Encode returns the operation.
func (r Report) Encode() []byte { return encode(opReport, r) }

// ParseReport parses an operation.
func ParseReport(op []byte) (r Report, ok bool) {
	rest, ok := decode(opReport, op, &r)
	return r, ok && len(rest) == 0
}

// Limits of a proposal.
const (
	bytesMax = 32 << 20
	partsMax = 1 << 12
)

// Label identifies a proposal.
type Label struct {
	Turn uint64
	// Nonce tells apart the proposals of a holder that has restarted during its turn.
	Nonce uint64
}

// Place says where a part belongs.
type Place struct {
	Label
	Index, Count uint16
}

// Part is one of the operations that carry a proposal. They may be ordered in any sequence.
type Part struct {
	Place
	Bytes []byte
}

var partOverhead = 1 + binary.Size(Place{})

// Capacity returns the size of the largest proposal in a cluster whose operations have at most opBytes.
func Capacity(opBytes int) int { return min(bytesMax, partsMax*(opBytes-partOverhead)) }

// Split returns the operations for a proposal, which must have from one byte to Capacity.
func Split(l Label, proposal []byte, opBytes int) [][]byte {
	ops := slices.Collect(slices.Chunk(proposal, opBytes-partOverhead))
	for i, chunk := range ops {
		ops[i] = Part{Place{l, uint16(i), uint16(len(ops))}, chunk}.Encode()
	}
	return ops
}

// Encode returns the operation.
func (p Part) Encode() []byte { return append(encode(opPart, p.Place), p.Bytes...) }

// ParsePart parses an operation. The result aliases op.
func ParsePart(op []byte) (p Part, ok bool) {
	p.Bytes, ok = decode(opPart, op, &p.Place)
	return p, ok && p.Index < p.Count && p.Count <= partsMax && len(p.Bytes) > 0
}

func encode(kind byte, fields any) []byte {
	op, _ := binary.Append([]byte{kind}, binary.BigEndian, fields) // it fails only for types without a fixed size
	return op
}

func decode(kind byte, op []byte, fields any) (rest []byte, ok bool) {
	if len(op) == 0 || op[0] != kind {
		return nil, false
	}
	n, err := binary.Decode(op[1:], binary.BigEndian, fields)
	return op[1+n:], err == nil
}
