package wire

import (
	"cmp"
	"encoding/binary"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// shape describes what a schema message must look like before anything is allocated for it. check applies it before
// Unmarshal, which would otherwise allocate an element of a hundred bytes for two bytes on the wire (a tag and a length
// of 0).
type shape struct {
	minBytes int    // length of the fields that are always present
	maxCount int    // how often the message may occur in one other message; 0 means LinksMax
	fields   fields // shapes by field number; nil for fields that are not messages
}

// Lengths in bytes, including one byte each for tag and length.
const (
	digestField    = 2 + 32
	signatureField = 2 + 64
)

var (
	plain          = &shape{} // any message without nested messages
	headerShape    = &shape{minBytes: digestField}
	point          = &shape{minBytes: digestField}
	suspect        = &shape{minBytes: signatureField, maxCount: MembersMax}
	certVote       = &shape{minBytes: signatureField, maxCount: MembersMax}
	vote           = &shape{minBytes: digestField + signatureField, maxCount: MembersMax} // Prepare, Commit, ViewChange, Snapshot
	checkpointBody = &shape{minBytes: 6 * digestField}
	checkpoint     = &shape{minBytes: signatureField, fields: fields{1: checkpointBody}}
	prepareCert    = &shape{minBytes: digestField, fields: fields{7: certVote}}
	commitCert     = &shape{minBytes: digestField, fields: fields{6: certVote}}
	checkpointCert = &shape{fields: fields{1: checkpointBody, 2: certVote}}
	newView        = &shape{minBytes: signatureField, fields: fields{3: vote, 4: prepareCert}}
	block          = &shape{minBytes: digestField, fields: fields{2: headerShape}} // PrePrepare, Body
	fetch          = &shape{fields: fields{1: point, 2: point}}
	blockData      = &shape{minBytes: 2 + digestField, maxCount: BlocksMax, fields: fields{1: headerShape}}
	blocks         = &shape{fields: fields{1: point, 2: blockData, 3: vote, 5: commitCert, 6: checkpointCert}}
	signed         = &shape{fields: fields{3: vote, 4: vote, 7: vote, 8: newView}}
	evidence       = &shape{minBytes: digestField, fields: fields{3: signed, 4: signed, 7: headerShape}}
	hello          = &shape{minBytes: digestField, fields: fields{2: vote, 3: vote, 4: vote, 5: checkpoint}}
	snapshotCert   = &shape{minBytes: digestField, maxCount: message.HoldsMax, fields: fields{4: certVote}}
	holds          = &shape{fields: fields{2: snapshotCert}}
	once           = &shape{maxCount: 1}
	slowPrimary    = &shape{maxCount: message.SlowPrimariesMax}
	waits          = &shape{maxCount: 1, fields: fields{2: slowPrimary}}
	progress       = &shape{maxCount: 1, fields: fields{9: waits}}
	health         = &shape{fields: fields{2: progress, 3: once}}
	leave          = &shape{fields: fields{3: suspect, 4: vote, 5: evidence}}
)

type fields = [12]*shape

// check checks the fields of one message. It fails if a tag or length is not minimal or exceeds b, or if a nested
// message is too short or occurs too often. It returns how often each field occurs.
func (s *shape) check(b []byte) (count [len(fields{})]int, err error) {
	if len(b) < s.minBytes {
		return count, malformed("message too short")
	}
	for len(b) > 0 {
		tag, n := uvarint(b)
		field := tag >> 3
		if n == 0 || field == 0 || field >= uint64(len(count)) {
			return count, malformed("tag")
		}
		content, size := value(b[n:], tag&7)
		if size == 0 {
			return count, malformed("value")
		}
		b = b[n+size:]
		sub := s.fields[field]
		if sub == nil {
			sub = plain
		} else if _, err := sub.check(content); err != nil {
			return count, err
		}
		count[field]++
		if count[field] > cmp.Or(sub.maxCount, LinksMax) {
			return count, malformed("too many elements")
		}
	}
	return count, nil
}

// value returns the total length of the value at the start of b, 0 if it exceeds b or has a wire type that the schema
// does not use, and the content of a length-delimited value.
func value(b []byte, wireType uint64) (content []byte, size int) {
	switch wireType {
	case 0:
		_, n := uvarint(b)
		return nil, n
	case 1:
		if len(b) < 8 {
			return nil, 0
		}
		return nil, 8
	case 2:
		length, n := uvarint(b)
		if n == 0 || length > uint64(len(b)-n) {
			return nil, 0
		}
		size = n + int(length)
		return b[n:size], size
	}
	return nil, 0
}

// uvarint reads a varint and returns its length, 0 if it is truncated, padded or above 64 bits.
func uvarint(b []byte) (uint64, int) {
	v, n := binary.Uvarint(b)
	if n <= 0 || (n > 1 && b[n-1] == 0) {
		return 0, 0
	}
	return v, n
}
