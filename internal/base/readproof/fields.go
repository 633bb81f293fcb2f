package readproof

import (
	"encoding/binary"
	"errors"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has the fields that the proofs of results share with those of reads.

// Vote is a member's signature.
type Vote struct {
	Signer message.ReplicaID
	Sig    []byte
}

// VoteBytes is the length of an encoded Vote.
const VoteBytes = 4 + message.SignatureSize

// AppendVotes appends the votes that end a proof.
func AppendVotes(b []byte, votes []Vote) []byte {
	for _, v := range votes {
		b = binary.BigEndian.AppendUint32(b, uint32(v.Signer))
		b = append(b, v.Sig...)
	}
	return b
}

// ParseVotes is the inverse of AppendVotes. It requires ascending signers, so that none counts twice. The votes alias b.
func ParseVotes(b []byte) (votes []Vote, _ error) {
	if len(b)%VoteBytes != 0 {
		return nil, errors.New("it is truncated in the signatures")
	}
	for ; len(b) > 0; b = b[VoteBytes:] {
		v := Vote{message.ReplicaID(binary.BigEndian.Uint32(b)), b[4:VoteBytes:VoteBytes]}
		if n := len(votes); n > 0 && votes[n-1].Signer >= v.Signer {
			return nil, errors.New("its signatures are repeated or out of order")
		}
		votes = append(votes, v)
	}
	return votes, nil
}

// AppendSized appends a field that is prefixed with its length.
func AppendSized(b, field []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(field)))
	return append(b, field...)
}

// CutSized splits off such a field.
func CutSized(b []byte) (field, rest []byte, ok bool) {
	if len(b) < 4 {
		return nil, nil, false
	}
	n := uint64(binary.BigEndian.Uint32(b))
	b = b[4:]
	if n > uint64(len(b)) {
		return nil, nil, false
	}
	return b[:n:n], b[n:], true
}
