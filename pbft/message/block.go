package message

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/twothirds-bft/twothirds/internal/base/longhash"
)

// Version is the protocol version. It is part of every signed byte string.
const Version = 1

// PayloadKind is the type of a block's content, which the core never reads (spec B3).
type PayloadKind uint8

// PayloadBatch is a batch of client requests (see AppendBatch). A batch that begins feature level n has the kind
// PayloadBatch+n.
const PayloadBatch PayloadKind = 1

// HashKind is the hash function of a payload digest.
type HashKind uint8

// The hash functions. Digests of headers and chains always use SHA-256.
const (
	HashSHA256 HashKind = 1
	HashBLAKE3 HashKind = 2 // with 32 bytes of output; twice as fast on long inputs
)

// blake3BytesMin is the length in bytes at which BLAKE3 becomes faster than SHA-256.
const blake3BytesMin = 4 << 10

// Header is the small, hashed part of a block (spec B1). View is the view in which the block was first proposed. A
// later view that inherits the block keeps its header, so its digest never changes.
type Header struct {
	Epoch         Epoch
	View          View
	Seq           Seq
	PayloadKind   PayloadKind
	PayloadHash   HashKind
	PayloadSize   uint32 // bytes
	PayloadDigest Digest
}

// Digest returns d_s, the digest by which this block extends the chain.
func (h *Header) Digest() Digest {
	var buf [96]byte
	b := appendDomain(buf[:0], domainHeader)
	b = appendUint64(b, uint64(h.Epoch), uint64(h.View), uint64(h.Seq))
	b = append(b, byte(h.PayloadKind), byte(h.PayloadHash))
	b = binary.BigEndian.AppendUint32(b, h.PayloadSize)
	b = append(b, h.PayloadDigest[:]...)
	return sha256.Sum256(b)
}

// Extend returns the chain digest of the block with digest link on top of chain: C_s = H(C_{s-1} || d_s) (spec B1).
func (d Digest) Extend(link Digest) Digest {
	var b [64]byte
	copy(b[:32], d[:])
	copy(b[32:], link[:])
	return sha256.Sum256(b[:])
}

// Fold extends chain by each of links in order.
func Fold(chain Digest, links []Digest) Digest {
	for _, l := range links {
		chain = chain.Extend(l)
	}
	return chain
}

// Root returns the point of genesis, seq 0 of epoch 0 (spec B1).
func Root(cluster Digest) Point {
	b := appendDomain(nil, domainRoot)
	b = append(b, cluster[:]...)
	return Point{Seq: 0, Chain: sha256.Sum256(b)}
}

// PayloadDigest returns the SHA-256 digest of a payload's exact bytes (spec B3).
func PayloadDigest(payload []byte) Digest { return HashSHA256.digest(payload) }

// SetPayload sets the size and the digest of a payload (spec B3), with the faster hash for its length.
func (h *Header) SetPayload(raw []byte) {
	h.PayloadHash = hashFor(len(raw))
	h.PayloadSize, h.PayloadDigest = uint32(len(raw)), h.PayloadHash.digest(raw)
}

// Names reports whether raw has the size and the digest in the header.
func (h *Header) Names(raw []byte) bool {
	return h.PayloadHash.known() && len(raw) == int(h.PayloadSize) && h.PayloadHash.digest(raw) == h.PayloadDigest
}

// hashFor returns the faster hash for n bytes.
func hashFor(n int) HashKind {
	if n >= blake3BytesMin {
		return HashBLAKE3
	}
	return HashSHA256
}

func (k HashKind) known() bool { return k == HashSHA256 || k == HashBLAKE3 }

func (k HashKind) digest(b []byte) Digest {
	if k == HashBLAKE3 {
		return longhash.Sum(b)
	}
	return sha256.Sum256(b)
}

// Block is a header with its payload. Payload is shared, never modified.
type Block struct {
	Header  Header
	Payload *Payload // nil while only the header is known
}

// Payload is a parsed payload that has passed validation by a Door: its digest and size are those in the header, and
// its requests are valid.
type Payload struct {
	Raw      []byte    // the hashed bytes; shared, never modified
	Requests []Request // their slices alias Raw
}
