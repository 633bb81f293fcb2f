package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"sync"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire/wirepb"
)

// Limits of the format (spec D1). Package message applies lower ones.
const (
	// FrameMax is the length in bytes of the longest frame.
	FrameMax = 4 << 20
	// MembersMax is the largest number of votes, suspicions or summaries in one list: one per member.
	MembersMax = 1024
	// LinksMax is the largest number of links in one list.
	LinksMax = 2048
	// BlocksMax is the largest number of blocks in one BLOCKS message.
	BlocksMax = 512
)

// ErrMalformed reports bytes that are not the encoding of a message, or a message that has no encoding. It is wrapped
// with the reason. If the bytes came from a peer, it is the peer's fault: count it and drop the frame.
var ErrMalformed = errors.New("wire: malformed")

func malformed(reason string) error { return fmt.Errorf("%w: %s", ErrMalformed, reason) }

// schema is a generated struct.
type schema interface {
	Size() int
	MarshalToSizedBuffer(b []byte) (int, error)
	Unmarshal(b []byte) error
}

// Append appends the frame of m to dst and returns the extended slice. If m has no encoding, because of the length of a
// signature or the number of elements, it fails with ErrMalformed and returns dst unchanged. Payload fields are not
// encoded.
func Append(dst []byte, m message.Message) ([]byte, error) {
	e := encoders.Get().(*encoder)
	defer encoders.Put(e)
	s, tail, err := e.encode(m)
	if err != nil {
		return dst, err
	}
	size := 1 + sizeOf(s, tail)
	if size > FrameMax {
		return dst, malformed("frame too long")
	}
	dst = slices.Grow(dst, size)
	dst = appendSchema(append(dst, byte(m.Kind())), s, tail)
	if tail < 0 {
		return dst, nil
	}
	return appendTail(dst, m), nil
}

// sizeOf returns the encoded length of s with a tail of the given length (see appendSchema).
func sizeOf(s schema, tail int) int {
	size := s.Size()
	if tail >= 0 {
		size += (bits.Len(uint(tail)|1)+6)/7 - 1 + tail
	}
	return size
}

// appendSchema appends the encoding of s, except its tail. The tail is the content of the last field, if that is an
// opaque payload or batch; s is given without it, and its encoding then ends with a length of 0, which appendSchema
// replaces by the tail's length. A tail of -1 means that there is none.
func appendSchema(dst []byte, s schema, tail int) []byte {
	n, size := len(dst), s.Size()
	dst = slices.Grow(dst, size)[:n+size]
	if _, err := s.MarshalToSizedBuffer(dst[n:]); err != nil {
		panic("wire: " + err.Error()) // none of the field types can fail
	}
	if tail >= 0 {
		dst = binary.AppendUvarint(dst[:len(dst)-1], uint64(tail))
	}
	return dst
}

// Decode decodes a frame. The result has the pointer type that implements [message.Message], and refers to b only if
// [Retains] says so. It fails with ErrMalformed.
func Decode(b []byte) (message.Message, error) {
	if len(b) == 0 || len(b) > FrameMax {
		return nil, malformed("length of frame")
	}
	kind := message.Kind(b[0])
	if kind >= message.KindCount || formats[kind].read == nil {
		return nil, malformed("unknown kind")
	}
	m, err := formats[kind].read(formats[kind].shape, b[1:])
	if err != nil {
		return nil, err
	}
	e := encoders.Get().(*encoder)
	defer encoders.Put(e)
	s, tail, err := e.encode(m)
	if err != nil {
		return nil, err
	}
	if err := canonical(b[1:], s, tail); err != nil {
		return nil, err
	}
	return m, nil
}

// unmarshal decodes b into the zero s, after checking its shape.
func unmarshal(b []byte, f *shape, s schema) error {
	count, err := f.check(b)
	if err != nil {
		return err
	}
	if m, ok := s.(*wirepb.Blocks); ok {
		// Blocks are much longer in memory than on the wire, and growing the slice step by step would exceed the
		// documented bound.
		m.Blocks = make([]wirepb.BlockData, 0, count[2])
	}
	if err := s.Unmarshal(b); err != nil {
		return malformed(err.Error())
	}
	return nil
}

// Retains reports whether the message that Decode returns for frame may refer to the frame's memory. Such a frame
// belongs to the message; any other may be reused.
func Retains(frame []byte) bool {
	return len(frame) > 0 && message.Kind(frame[0]).Bulk()
}

// encodeBuffers holds buffers for the canonical check. They do not contain tails, so most are small.
var encodeBuffers = sync.Pool{New: func() any { return new(make([]byte, 0, 512)) }}

// encodeBufferMax is the capacity above which a buffer is not reused.
const encodeBufferMax = 64 << 10

// canonical checks that b is the encoding of s. Only the length of the tail is compared, since Unmarshal took the tail
// from the end of b.
func canonical(b []byte, s schema, tail int) error {
	p := encodeBuffers.Get().(*[]byte)
	head := appendSchema((*p)[:0], s, tail)
	same := len(b) == len(head)+max(tail, 0) && bytes.Equal(b[:len(head)], head)
	*p = head
	if cap(head) <= encodeBufferMax {
		encodeBuffers.Put(p)
	}
	if !same {
		return malformed("not canonical")
	}
	return nil
}
