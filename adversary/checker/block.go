package checker

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"

	"lukechampine.com/blake3"
)

// header is the header of a block (spec B1).
type header struct {
	epoch, view, seq uint64
	kind, hash       byte
	size             uint32
	digest           Digest
}

func (h *header) read(r *reader) {
	h.epoch, h.view, h.seq = r.uint64(1), r.uint64(2), r.uint64(3)
	h.kind, h.hash, h.size = r.byte(4), r.byte(5), r.uint32(6)
	h.digest = r.digest(7)
}

// link returns the digest of the header, by which the block extends the chain.
func (h *header) link() Digest {
	return hash(prefix, version, domainHeader, h.epoch, h.view, h.seq, h.kind, h.hash, h.size, h.digest)
}

// validBlock returns the reason why a signed block does not convict its primary. It returns "" if the header matches
// the payload and the payload is invalid. The PREPARE must come from the primary of the header's view, because a
// primary is not responsible for the blocks that it inherits.
func (c *Checker) validBlock(e *evidence) string {
	p, h := &e.first, &e.header
	switch {
	case p.signer != c.genesis.primary(p.view):
		return "the PREPARE is not signed by the primary"
	case h.epoch != p.epoch || h.view != p.view:
		return "the block and the PREPARE are from different views"
	case h.seq > p.seq || p.seq-h.seq != uint64(len(e.links)):
		return "the number of links does not match the distance from the block to the PREPARE"
	}
	chain := chainDigests(extend(e.fork, h.link()), e.links)
	switch {
	case chain[len(chain)-1] != p.chain:
		return "the PREPARE does not cover the block"
	case !h.names(e.raw):
		return "the payload does not match the header"
	case h.kind > 1+newestLevel:
		return "the block may be valid at a later feature level (spec F4)"
	case c.validHeader(h) && c.validPayload(h, e.raw):
		return "the block is valid"
	}
	return ""
}

// names reports whether the header's size and hash match the payload (spec B3).
func (h *header) names(raw []byte) bool {
	if uint64(len(raw)) != uint64(h.size) {
		return false
	}
	switch h.hash {
	case 1:
		return sha256.Sum256(raw) == h.digest
	case 2:
		return blake3.Sum256(raw) == h.digest
	}
	return false
}

// validHeader reports whether replicas accept a header. It must describe a batch with a known hash function, within the
// block size of the genesis, and have a seq above 0.
func (c *Checker) validHeader(h *header) bool {
	return h.seq > 0 && h.seq < limit && h.kind >= 1 && h.kind <= 1+newestLevel && (h.hash == 1 || h.hash == 2) && int64(h.size) <= int64(c.genesis.BlockBytes)
}

// newestLevel is the highest feature level that the checker knows.
const newestLevel = 3

// requestFixed is the encoded size of a request without its operation and signature, in bytes.
const requestFixed = 1 + 32 + 8 + 4 + 8 + 8 + 4 + 1

// validPayload reports whether a payload is a valid batch for its header. The header's kind is one more than the
// highest feature level that a request needs or begins, and no level request or step may have expired (spec F3, F4,
// G14).
func (c *Checker) validPayload(h *header, raw []byte) bool {
	level := byte(0)
	return c.validBatch(raw, func(r []byte) bool {
		switch {
		case r[0] == 3:
			level = max(level, r[60])
		case r[0] == 6 || r[0] == 7:
			level = max(level, 2)
		case r[0] > 3 || signsDigest(r):
			level = max(level, 1)
		}
		return r[0] != 3 && r[0] != 6 || binary.BigEndian.Uint64(r[45:]) >= h.seq
	}) && h.kind == 1+level
}

// validConfirmations reports whether b holds confirmations of a level that are valid up to block until. They must be in
// member order, and come from all members or from a quorum that agrees to proceed without the others (spec F3).
func (c *Checker) validConfirmations(b []byte, level, until uint64) bool {
	rest, count, alone := c.genesis.Members, 0, uint64(0)
	return c.validBatch(b, func(r []byte) bool {
		i := slices.IndexFunc(rest, func(m Member) bool { return m.Key == [32]byte(r[1:33]) })
		want := encode(byte(0), [32]byte(r[1:33]), uint64(1), uint32(math.MaxUint32), r[45:53], level, uint32(1))
		if i < 0 || !bytes.HasPrefix(r, want) || r[65]&0x7f != 2 || binary.BigEndian.Uint64(r[45:]) < until {
			return false
		}
		rest, count, alone = rest[i+1:], count+1, alone+uint64(r[65]>>7)*rest[i].Power
		return true
	}) && (count == len(c.genesis.Members) || c.genesis.quorum(alone))
}

// Batch checks the payload of a block: the form and the signatures of its requests, including those within a change of
// members or of the feature level (spec N1).
func (c *Checker) Batch(payload []byte) error {
	if !c.validBatch(payload, func([]byte) bool { return true }) {
		return refuse("a request is malformed, or lacks a valid signature")
	}
	return nil
}

// validBatch reports whether b is a non-empty batch of valid requests, each of which also accepts. Requests must be
// signed if the genesis says so (spec N1, X1).
func (c *Checker) validBatch(b []byte, also func(request []byte) bool) bool {
	take := func(n uint64) []byte {
		if n > uint64(len(b)) {
			return nil
		}
		part := b[:n:n]
		b = b[n:]
		return part
	}
	length := func() (uint64, bool) {
		part := take(4)
		if part == nil {
			return 0, false
		}
		return uint64(binary.BigEndian.Uint32(part)), true
	}
	count, ok := length()
	if !ok || count == 0 {
		return false
	}
	for range count {
		size, ok := length()
		if !ok || size > uint64(len(b)) {
			return false
		}
		if r := take(size); !c.validRequest(r) || !also(r) {
			return false
		}
	}
	return len(b) == 0
}

// validRequest reports whether an encoded request is valid. The encoding is defined at message Requests in
// proto/twothirds/v1/client.proto.
func (c *Checker) validRequest(b []byte) bool {
	if len(b) < requestFixed {
		return false
	}
	kind, client, sessionSeq, sessionPos := b[0], b[1:33], binary.BigEndian.Uint64(b[33:]), binary.BigEndian.Uint32(b[41:])
	number, awaited := binary.BigEndian.Uint64(b[45:]), binary.BigEndian.Uint64(b[53:])
	opSize := uint64(binary.BigEndian.Uint32(b[61:]))
	if opSize > uint64(len(b)-requestFixed) || kind != 3 && kind != 4 && kind != 6 && opSize > uint64(c.genesis.OpBytes) {
		return false
	}
	unsigned, sig := b[:65+opSize], b[65+opSize+1:]
	byDigest := signsDigest(b)
	if len(sig) != int(b[65+opSize]) && !byDigest || number == 0 || awaited > number {
		return false
	}
	switch kind {
	case 0: // an operation of a session
		if sessionSeq == 0 {
			return false
		}
	case 1: // opens a session
		if sessionSeq != 0 || sessionPos != 0 || opSize != 0 {
			return false
		}
	case 2, 5: // several operations, or queries, of a session
		if sessionSeq == 0 || !validBundle(b[65:65+opSize]) {
			return false
		}
	case 3: // raises the feature level
		member := slices.ContainsFunc(c.genesis.Members, func(m Member) bool { return m.Key == [32]byte(client) })
		if !member || sessionSeq != 0 || sessionPos != 0 || awaited == 0 || awaited > newestLevel || loneRequest+opSize > uint64(c.genesis.BlockBytes) ||
			!c.validConfirmations(b[65:65+opSize], awaited, number) {
			return false
		}
	case 4: // changes the members
		if sessionSeq != 0 || sessionPos != 0 || awaited != 0 || number != c.epoch+1 || loneRequest+opSize > uint64(c.genesis.BlockBytes) ||
			!c.validChange(b[65:65+opSize]) {
			return false
		}
	case 6: // changes the members by a step of a plan
		if sessionSeq != 0 || sessionPos != 0 || awaited != c.epoch+1 || !c.validStep(b[65:65+opSize], number) {
			return false
		}
	case 7: // reserves a session for the client whose key is the operation
		if sessionSeq != 0 || sessionPos != 0 || opSize != 32 {
			return false
		}
	default:
		return false
	}
	return c.validRequestSignature(client, unsigned, sig, byDigest)
}

// validRequestSignature reports whether a request has its client's signature, or none if the genesis says so.
func (c *Checker) validRequestSignature(client, unsigned, sig []byte, byDigest bool) bool {
	if !c.genesis.Signed {
		return len(sig) == 0
	}
	signed := encode(prefix, version, domainRequest, c.id, unsigned)
	if byDigest {
		digest := sha256.Sum256(signed)
		if len(signed) >= 4096 {
			digest = blake3.Sum256(signed)
		}
		signed = encode(prefix, version, domainRequestDigest, digest)
	}
	return len(sig) == signatureSize && c.verify(client, signed, sig)
}

// signsDigest reports whether a request, whose operation lies within it, is signed by its digest (spec X12).
func signsDigest(request []byte) bool {
	rest := request[65+uint64(binary.BigEndian.Uint32(request[61:])):]
	return len(rest) == 1+signatureSize && rest[0] == 192
}

// bundleMost is the maximum number of operations in one request.
const bundleMost = 256

// validBundle reports whether b is a count from 1 to bundleMost, followed by that many length-prefixed operations.
func validBundle(b []byte) bool {
	if len(b) < 4 {
		return false
	}
	count, at := binary.BigEndian.Uint32(b), uint64(4)
	if count < 1 || count > bundleMost {
		return false
	}
	for range count {
		if uint64(len(b)) < at+4 {
			return false
		}
		at += 4 + uint64(binary.BigEndian.Uint32(b[at:]))
	}
	return at == uint64(len(b))
}
