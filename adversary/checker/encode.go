package checker

import (
	"crypto/sha256"
	"encoding/binary"
)

// Signed and hashed bytes begin with a prefix, the version and a domain that is unique to their use. Fixed-width fields
// follow in big-endian order (spec D3).
const (
	prefix                  = "twothirds"
	version            byte = 1
	domainHeader       byte = 64
	domainRoot         byte = 65
	domainRequest      byte = 66
	domainMembers      byte = 67
	domainNewView      byte = 68
	domainGenesis      byte = 69
	domainChange       byte = 71
	domainStep         byte = 74
	domainConfirmation byte = 75
	domainInitialData  byte = 76

	domainRequestDigest byte = 72
)

// encode returns the concatenated fields, each in the width of its type.
func encode(fields ...any) []byte {
	return appendFields(make([]byte, 0, 128), fields...) // enough for most signed messages
}

// appendFields appends the encoding of fields to b. No field may escape to the heap, or each one costs an allocation.
func appendFields(b []byte, fields ...any) []byte {
	for _, f := range fields {
		switch f := f.(type) {
		case byte:
			b = append(b, f)
		case uint32:
			b = binary.BigEndian.AppendUint32(b, f)
		case uint64:
			b = binary.BigEndian.AppendUint64(b, f)
		case string:
			b = append(b, f...)
		case []byte:
			b = append(b, f...)
		case Digest:
			b = append(b, f[:]...)
		default:
			panic("checker: cannot encode a field of this type")
		}
	}
	return b
}

func hash(fields ...any) Digest { return sha256.Sum256(encode(fields...)) }

// extend returns the chain digest after adding a block with header digest link to chain (spec B1).
func extend(chain, link Digest) Digest {
	var b [2 * len(Digest{})]byte
	copy(b[copy(b[:], chain[:]):], link[:])
	return sha256.Sum256(b[:])
}

// chainDigests returns chain, and the chain digest after each link.
func chainDigests(chain Digest, links []Digest) []Digest {
	all := append(make([]Digest, 0, 1+len(links)), chain)
	for _, link := range links {
		chain = extend(chain, link)
		all = append(all, chain)
	}
	return all
}
