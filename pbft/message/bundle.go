package message

import (
	"encoding/binary"
	"errors"
	"iter"
	"slices"
)

// A bundle is one request with several operations of one client, so that the cost of a request (a place in the pool, a
// digest, a number in the session table, a reply from each replica) is paid once for all of them. The operations are
// executed in order, as far as the block's budget reaches. The results are returned together, in one part or, if they
// are large, in several (spec X1, X15).

// BundleMax is the largest number of operations in a bundle.
const BundleMax = 256

// partBytes is the most bytes that a part with several results has, so that frames to clients stay short.
const partBytes = 64 << 10

// ErrPart reports a malformed part of a bundle's results.
var ErrPart = errors.New("message: malformed part of results")

// Bundled reports whether requests of this type have the encoding of a bundle, and their results come in parts.
func (t RequestType) Bundled() bool { return t == RequestBundle || t == RequestQuery }

// Count returns the number of operations in a valid request. It is 0 unless the request is an operation or a bundle.
func (r *Request) Count() int {
	switch r.Type {
	case RequestOperation:
		return 1
	case RequestBundle:
		return int(binary.BigEndian.Uint32(r.Op))
	}
	return 0
}

// Ops yields the operations of a valid request, as many as Count says. They alias Op.
func (r *Request) Ops() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		switch r.Type {
		case RequestOperation:
			yield(r.Op)
		case RequestBundle:
			for b := r.Op[4:]; len(b) > 0; {
				var op []byte
				if op, b, _ = nextField(b); !yield(op) {
					return
				}
			}
		}
	}
}

// AppendBundle appends the encoding of a bundle's operations, which is the Op of its request: their number, then each
// with its length before it.
func AppendBundle(b []byte, ops [][]byte) []byte {
	b = binary.BigEndian.AppendUint32(slices.Grow(b, BundleSize(ops)), uint32(len(ops)))
	return appendAll(b, ops)
}

// BundleSize returns the number of bytes that AppendBundle appends.
func BundleSize(ops [][]byte) int {
	size := 4
	for _, op := range ops {
		size += 4 + len(op)
	}
	return size
}

// validBundle reports whether b is the encoding of a bundle. It depends on the bytes alone (spec N1).
func validBundle(b []byte) bool {
	if len(b) < 4 {
		return false
	}
	n := binary.BigEndian.Uint32(b)
	b = b[4:]
	if n == 0 || n > BundleMax {
		return false
	}
	for range n {
		var ok bool
		if _, b, ok = nextField(b); !ok {
			return false
		}
	}
	return len(b) == 0
}

// ParseBundle parses the output of AppendBundle, and reports whether it is valid. The elements alias b.
func ParseBundle(b []byte) (list [][]byte, ok bool) {
	if !validBundle(b) {
		return nil, false
	}
	list, b = make([][]byte, binary.BigEndian.Uint32(b)), b[4:]
	for i := range list {
		list[i], b, _ = nextField(b)
	}
	return list, true
}

// AppendParts appends the results of a bundle in as many parts as necessary. A part has the index of its first
// operation, the number of its results, and each result with its length before it.
func AppendParts(b []byte, results [][]byte) []byte {
	total := BundleSize(results)
	parts := 1 + 2*total/partBytes // at most, because no two neighbors fit into one part
	b = slices.Grow(b, total+8*parts)
	for from := 0; from < len(results); {
		size, to := 4+len(results[from]), from+1
		for to < len(results) && size+4+len(results[to]) <= partBytes {
			size += 4 + len(results[to])
			to++
		}
		b = binary.BigEndian.AppendUint32(b, uint32(from))
		b = binary.BigEndian.AppendUint32(b, uint32(to-from))
		b = appendAll(b, results[from:to])
		from = to
	}
	return b
}

// PartsFrom drops the parts before the one that has the result of operation op. It always keeps the last part.
func PartsFrom(b []byte, op int) []byte {
	for {
		_, rest := CutPart(b)
		if len(rest) == 0 || int64(binary.BigEndian.Uint32(rest)) > int64(op) {
			return b
		}
		b = rest
	}
}

// CutPart splits off the first part of the output of AppendParts.
func CutPart(b []byte) (part, rest []byte) {
	rest = b[8:]
	for range binary.BigEndian.Uint32(b[4:]) {
		_, rest, _ = nextField(rest)
	}
	n := len(b) - len(rest)
	return b[:n:n], rest
}

// ParsePart parses a part of the results of a bundle with count operations. It returns the index of the first operation
// and the results, which alias b. It fails with ErrPart.
func ParsePart(b []byte, count int) (from int, results [][]byte, err error) {
	if len(b) < 8 {
		return 0, nil, ErrPart
	}
	first, n := binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:])
	if n == 0 || uint64(first)+uint64(n) > uint64(count) {
		return 0, nil, ErrPart
	}
	results = make([][]byte, n)
	b = b[8:]
	for i := range results {
		var ok bool
		if results[i], b, ok = nextField(b); !ok {
			return 0, nil, ErrPart
		}
	}
	if len(b) != 0 {
		return 0, nil, ErrPart
	}
	return int(first), results, nil
}

func appendAll(b []byte, list [][]byte) []byte {
	for _, x := range list {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(x))), x...)
	}
	return b
}

// nextField splits off the first element of a list in which each element has its length before it.
func nextField(b []byte) (x, rest []byte, ok bool) {
	if len(b) < 4 {
		return nil, nil, false
	}
	n := uint64(binary.BigEndian.Uint32(b))
	if b = b[4:]; n > uint64(len(b)) {
		return nil, nil, false
	}
	return b[:n:n], b[n:], true
}
