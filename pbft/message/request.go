package message

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/base/longhash"
)

// RequestType distinguishes operations from an opening, which is the request that opens a session (spec X1).
type RequestType uint8

// The request types.
const (
	RequestOperation RequestType = 0
	RequestOpen      RequestType = 1
	RequestBundle    RequestType = 2 // several operations
	// RequestLevel begins the feature level in Awaited. Op has the members' confirmations, and Number is the last block
	// that may hold the request (spec F3).
	RequestLevel RequestType = 3
	// RequestChange changes the members. Op has the Change, and Number is the epoch that it begins (spec G3).
	RequestChange RequestType = 4
	// RequestQuery has queries in the encoding of a bundle. It uses up a number of its session and changes nothing else
	// (spec Q3).
	RequestQuery RequestType = 5
	// RequestStep changes the members by a step of a plan. Op has the Change and its confirmations, Awaited is the
	// epoch that it begins, and Number is the last block that may hold the request (spec G14, G15).
	RequestStep RequestType = 6
	// RequestReserve reserves a session in its member's share of the session table. Op has the client's key, and
	// Awaited is the last period in which it takes effect (spec X13).
	RequestReserve RequestType = 7
)

// Request is a client's operation, a bundle of operations, or the opening of a session (spec X1). It is identified by
// Session and Number. An opening has no session yet, and its Number is a nonce.
type Request struct {
	Type    RequestType
	Client  PublicKey
	Session SessionID
	Number  uint64 // from 1 on, or the nonce of an opening
	Awaited uint64 // the lowest number whose reply the client still awaits
	Op      []byte
	Sig     []byte // nil if the cluster does not authenticate clients (spec X6)
	// ByDigest says that Sig signs the request's digest instead of its bytes. Replicas order such a request only from
	// DigestLevel on (spec X12).
	ByDigest bool

	digest Digest // if ByDigest is set, and Sig was made or verified here
}

// Requests contains requests from a client, or from a replica that forwards them (spec T9). Each is checked separately.
type Requests struct {
	List    []Request
	Overdue bool // from replicas only: the first request has been pending at the sender for half a timeout
	// From is from clients only. If it is not 0, List has one request, a bundle that was executed before, and the
	// client asks for its results from this operation on (spec X2).
	From uint8
}

// requestFixed is the encoded length of a request without operation and signature.
const requestFixed = 1 + 32 + 8 + 4 + 8 + 8 + 4 + 1

// ErrBatch reports a malformed batch.
var ErrBatch = errors.New("message: malformed batch")

// Size returns the encoded length in bytes.
func (r *Request) Size() int { return requestFixed + len(r.Op) + len(r.Sig) }

// AppendFlat appends the only encoding of a request, which batches and frames contain.
func (r *Request) AppendFlat(b []byte) []byte {
	b = r.appendUnsigned(b)
	return append(append(b, r.sigMark()), r.Sig...)
}

// markByDigest takes the place of a signature's length if it signs the digest. The request is as long in either form,
// so the limits of the genesis hold for both (spec X12).
const markByDigest = 0x80 | SignatureSize

// sigMark returns the byte before the signature.
func (r *Request) sigMark() byte {
	if r.ByDigest && len(r.Sig) == SignatureSize {
		return markByDigest
	}
	return byte(len(r.Sig))
}

func (r *Request) appendUnsigned(b []byte) []byte { return append(r.appendHead(b), r.Op...) }

// appendHead appends the encoding up to the operation.
func (r *Request) appendHead(b []byte) []byte {
	b = append(b, byte(r.Type))
	b = append(b, r.Client[:]...)
	b = appendUint64(b, uint64(r.Session.Seq))
	b = binary.BigEndian.AppendUint32(b, r.Session.Pos)
	b = appendUint64(b, r.Number, r.Awaited)
	return binary.BigEndian.AppendUint32(b, uint32(len(r.Op)))
}

// ParseFlat parses one request, which must fill b. The result aliases b.
func ParseFlat(b []byte) (Request, error) {
	if len(b) < requestFixed {
		return Request{}, ErrBatch
	}
	r := Request{Type: RequestType(b[0]), Client: PublicKey(b[1:33])}
	r.Session.Seq = Seq(binary.BigEndian.Uint64(b[33:]))
	r.Session.Pos = binary.BigEndian.Uint32(b[41:])
	r.Number = binary.BigEndian.Uint64(b[45:])
	r.Awaited = binary.BigEndian.Uint64(b[53:])
	op, rest, ok := nextField(b[61:])
	r.ByDigest = len(rest) == 1+SignatureSize && rest[0] == markByDigest
	if !ok || len(rest) == 0 || len(rest) != 1+int(rest[0]) && !r.ByDigest { // the signature follows its length in one byte
		return Request{}, ErrBatch
	}
	r.Op = op
	if len(rest) > 1 {
		r.Sig = slices.Clip(rest[1:])
	}
	return r, r.check()
}

// check checks the rules that depend on the request alone (spec N1).
func (r *Request) check() error {
	switch {
	case r.Type > RequestReserve, r.Number == 0, r.Awaited > r.Number, r.ByDigest && len(r.Sig) != SignatureSize:
		return ErrBatch
	case r.Type == RequestLevel && (r.Session != SessionID{} || r.Awaited == 0 || r.Awaited > uint64(NewestLevel())):
		return ErrBatch
	case r.Type == RequestChange && (r.Session != SessionID{} || r.Awaited != 0):
		return ErrBatch
	case r.Type == RequestStep && r.Session != SessionID{}:
		return ErrBatch
	case r.Type == RequestOpen && (r.Session != SessionID{} || len(r.Op) != 0):
		return ErrBatch
	case r.Type == RequestReserve && (r.Session != SessionID{} || len(r.Op) != len(PublicKey{})):
		return ErrBatch
	case (r.Type == RequestOperation || r.Type.Bundled()) && r.Session.Seq == 0:
		return ErrBatch
	case r.Type.Bundled() && !validBundle(r.Op):
		return ErrBatch
	}
	return nil
}

// Digest returns the digest of the request without its signature. It uses the hash that SetPayload uses for the same
// length. Replies contain it (spec X2).
func (r *Request) Digest(cluster Digest) Digest {
	var buf [512]byte // longer requests are allocated
	head := r.appendHead(appendCluster(buf[:0], cluster))
	if hashFor(len(head)+len(r.Op)) == HashBLAKE3 {
		return longhash.SumJoined(head, r.Op) // a copy would cost more than the hash
	}
	return sha256.Sum256(append(head, r.Op...))
}

func appendCluster(b []byte, cluster Digest) []byte {
	return append(appendDomain(b, domainRequest), cluster[:]...)
}

// AppendBatch appends the encoding of a batch: the number of requests, then each with its length before it.
func AppendBatch(b []byte, reqs []Request) []byte {
	size := 4
	for i := range reqs {
		size += 4 + reqs[i].Size()
	}
	b = binary.BigEndian.AppendUint32(slices.Grow(b, size), uint32(len(reqs)))
	for i := range reqs {
		b = binary.BigEndian.AppendUint32(b, uint32(reqs[i].Size()))
		b = reqs[i].AppendFlat(b)
	}
	return b
}

// NewBatch returns the payload of a block with these requests. They are copied with their digests, so SignedDigest need
// not hash them again.
func NewBatch(reqs []Request) (*Payload, error) {
	p, err := ParseBatch(AppendBatch(nil, reqs))
	if err != nil {
		return nil, err
	}
	for i := range reqs {
		p.Requests[i].digest = reqs[i].digest
	}
	return p, nil
}

// ParseBatch parses a batch, which must fill raw. The requests alias raw. An empty batch is malformed, since a primary
// proposes only pending requests (spec B4).
func ParseBatch(raw []byte) (*Payload, error) {
	if len(raw) < 4 {
		return nil, ErrBatch
	}
	n := uint64(binary.BigEndian.Uint32(raw))
	b := raw[4:]
	if n == 0 || n > uint64(len(b))/(4+requestFixed) {
		return nil, ErrBatch
	}
	p := &Payload{Raw: raw, Requests: make([]Request, n)}
	for i := range p.Requests {
		flat, rest, ok := nextField(b)
		if !ok {
			return nil, ErrBatch
		}
		var err error
		if p.Requests[i], err = ParseFlat(flat); err != nil {
			return nil, err
		}
		b = rest
	}
	if len(b) != 0 {
		return nil, ErrBatch
	}
	return p, nil
}
