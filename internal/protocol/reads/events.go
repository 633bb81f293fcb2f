package reads

import (
	"encoding/binary"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has the queries and answers by which replicas certify events (spec W9). docs/proofs.md publishes their encodings.

// Position is the answer of message.TopicPosition, whose query is empty.
type Position struct{ Generation, Removed, Last uint64 }

// Range is the query of message.TopicEvents. It names the events after After, up to and including Last.
type Range struct{ Generation, After, Last uint64 }

// Encode returns the data of the answer.
func (p Position) Encode() []byte { return encodeNumbers(p.Generation, p.Removed, p.Last) }

// Encode returns the query.
func (r Range) Encode() []byte { return encodeNumbers(r.Generation, r.After, r.Last) }

// ParsePosition is the inverse of Position.Encode.
func ParsePosition(b []byte) (p Position, ok bool) {
	ok = parseNumbers(b, &p.Generation, &p.Removed, &p.Last)
	return p, ok
}

// ParseRange is the inverse of Range.Encode. It refuses an empty range.
func ParseRange(b []byte) (r Range, ok bool) {
	ok = parseNumbers(b, &r.Generation, &r.After, &r.Last)
	return r, ok && r.After < r.Last
}

// EncodeEvents returns the data of an answer of message.TopicEvents.
func EncodeEvents(list []message.Event) (b []byte) {
	for _, event := range list {
		b = binary.BigEndian.AppendUint64(b, uint64(event.Block))
		b = binary.BigEndian.AppendUint32(b, uint32(len(event.Data)))
		b = append(b, event.Data...)
	}
	return b
}

func encodeNumbers(list ...uint64) (b []byte) {
	for _, n := range list {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b
}

func parseNumbers(b []byte, list ...*uint64) bool {
	if len(b) != 8*len(list) {
		return false
	}
	for i, n := range list {
		*n = binary.BigEndian.Uint64(b[8*i:])
	}
	return true
}
