// Package fingerprint has the encoder with which each part of a core describes its state to a model checker.
package fingerprint

import (
	"encoding/binary"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Encoder appends values unambiguously, so that different states never have the same encoding.
type Encoder struct {
	Bytes []byte
	Now   clock.Instant
	Order []int // the members, in the order in which Heard is encoded

	Chain, Heard, Signers, Pool, Time, Said bool // what to encode; see core.Aspect
}

// Num appends numbers.
func (e *Encoder) Num(vs ...uint64) {
	for _, v := range vs {
		e.Bytes = binary.BigEndian.AppendUint64(e.Bytes, v)
	}
}

// Raw appends bytes with their length.
func (e *Encoder) Raw(v []byte) {
	e.Num(uint64(len(v)))
	e.Bytes = append(e.Bytes, v...)
}

// Flag appends booleans.
func (e *Encoder) Flag(vs ...bool) {
	for _, v := range vs {
		b := byte(0)
		if v {
			b = 1
		}
		e.Bytes = append(e.Bytes, b)
	}
}

// Point appends points.
func (e *Encoder) Point(ps ...message.Point) {
	for _, p := range ps {
		e.Num(uint64(p.Seq))
		e.Bytes = append(e.Bytes, p.Chain[:]...)
	}
}

// Instant appends times relative to Now. It distinguishes the zero instant from the current time.
func (e *Encoder) Instant(ts ...clock.Instant) {
	for _, t := range ts {
		e.Flag(!t.IsZero())
		if !t.IsZero() {
			e.Num(uint64(t.Sub(e.Now)))
		}
	}
}

// Signed appends a message. It omits the signature and the signer, who follows from the position. The caller
// says whether there is a message, because an interface that holds a nil pointer is not nil.
func (e *Encoder) Signed(present bool, m message.Signed) {
	e.Flag(present)
	if present {
		e.Raw(m.AppendSigned(nil, message.Digest{}))
	}
}
