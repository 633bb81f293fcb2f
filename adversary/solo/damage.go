package solo

import "bytes"

// damaged returns the blocks, each followed by a block of malformed copies of its operations: truncated, extended, or
// with a flipped bit.
func damaged(blocks [][]Op) (out [][]Op) {
	n := 0
	for _, b := range blocks {
		var bad []Op
		for _, op := range b {
			n++
			op.Data, op.from = damage(op.Data, n), op.Data
			bad = append(bad, op)
		}
		out = append(out, b, bad)
	}
	return out
}

// damage returns a damaged copy of an operation; n chooses the kind of damage and its position.
func damage(op []byte, n int) []byte {
	at := n * n / 7 % (len(op) + 1)
	bad := bytes.Clone(op)
	switch {
	case n%3 == 0 && at < len(op):
		bad[at] ^= 1 << (n % 8)
		return bad
	case n%9 == 1:
		return append(bad, op[:at]...)
	default:
		return bad[:at]
	}
}
