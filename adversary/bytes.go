package adversary

import (
	"bytes"
	"slices"

	"github.com/twothirds-bft/twothirds/adversary/solo"
)

// Byte sequences that encodings tend to lose or change, and that workloads rarely draw.
var (
	invalidUTF8 = []string{"\xff", "\xfc", "\x80", "\xc3", "\xc0\x80", "\xed\xa0\x80"}
	specialText = []string{"\x00", "\n", "\r", "\t", " ", `"`, `\`, ",", ";", "=", ":", "%", "<", "\u00e9", "\u2028", "\ufeff", "\ufffd"}
)

// arbitraryBytesNote ends the report of a bug that only such operations reveal.
const arbitraryBytesNote = `
about these operations
     The test put arbitrary bytes into operations of the workload, because clients can send anything.
     An application must reject such an operation, or preserve its bytes in its state and its
     snapshots. For example, encoding/json changes strings that are not valid UTF-8, but preserves []byte.
`

// withArbitraryBytes returns the blocks with an altered copy before each. The copy comes first so that it meets the
// state in which the original would succeed. It is a block of its own so that a snapshot is taken before the original
// overwrites what it stored.
func withArbitraryBytes(blocks [][]solo.Op, src Source) (out [][]solo.Op) {
	for _, ops := range blocks {
		altered := make([]solo.Op, len(ops))
		for i, op := range ops {
			op.Data = alter(op.Data, src)
			altered[i] = op
		}
		out = append(out, altered, ops)
	}
	return out
}

// alter returns a copy of an operation with arbitrary bytes in one place, so that it often remains well-formed.
// Inserting them keeps the separators of a text format, and overwriting keeps the lengths of a binary one.
func alter(op []byte, src Source) []byte {
	var odd []byte
	switch src.Draw("kind of bytes", 4) {
	case 0:
		odd = []byte(specialText[src.Draw("special", uint64(len(specialText)))])
	case 1:
		for range 1 + src.Draw("length", 4) {
			odd = append(odd, byte(src.Draw("byte", 256)))
		}
	default:
		odd = []byte(invalidUTF8[src.Draw("invalid", uint64(len(invalidUTF8)))])
	}
	at := int(src.Draw("position", uint64(len(op)+1)))
	if at == len(op) || src.Draw("insert", 2) == 0 {
		return slices.Concat(op[:at], odd, op[at:])
	}
	out := bytes.Clone(op)
	copy(out[at:], odd)
	return out
}
