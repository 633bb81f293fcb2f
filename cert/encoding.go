package cert

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// statement is the content of a proof. Members sign its digests.
type statement struct {
	cluster message.Digest
	epoch   message.Epoch
	block   message.Seq
	request message.Request // without the client's signature
	result  []byte
	certs   []byte // the encoded certificates of all earlier epochs (spec G13); empty in version 1
}

// signed returns the message that each member signs, without a signer.
func (s *statement) signed() message.Result {
	return message.Result{Epoch: s.epoch, Seq: s.block, Request: s.request.Digest(s.cluster), Value: message.ResultDigest(s.result)}
}

// vote is a member's signature.
type vote struct {
	signer message.ReplicaID
	sig    []byte
}

// magic begins every proof. The version of the format follows: 1 in epoch 0, and 2 in later epochs.
const magic = "twothirds"

const (
	fixed     = len(magic) + 1 + 32 + 8 + 8
	voteBytes = 4 + message.SignatureSize
)

func (s *statement) encode(votes []vote) []byte {
	b := make([]byte, 0, fixed+4+len(s.certs)+4+s.request.Size()+4+len(s.result)+voteBytes*len(votes))
	b = append(append(b, magic...), 1)
	b = append(b, s.cluster[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(s.epoch))
	b = binary.BigEndian.AppendUint64(b, uint64(s.block))
	if s.epoch > 0 {
		b[len(magic)] = 2
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(s.certs))), s.certs...)
	}
	b = binary.BigEndian.AppendUint32(b, uint32(s.request.Size()))
	b = s.request.AppendFlat(b)
	b = binary.BigEndian.AppendUint32(b, uint32(len(s.result)))
	b = append(b, s.result...)
	for _, v := range votes {
		b = binary.BigEndian.AppendUint32(b, uint32(v.signer))
		b = append(b, v.sig...)
	}
	return b
}

// parse decodes a proof. It accepts only what encode returns, and its results alias b.
func parse(b []byte) (s statement, votes []vote, err error) {
	bad := func(what string) (statement, []vote, error) {
		return statement{}, nil, fmt.Errorf("%w: %s", ErrMalformed, what)
	}
	if len(b) == 0 {
		return bad("it is empty")
	}
	withCerts := bytes.HasPrefix(b, []byte(magic+"\x02"))
	if !withCerts && !bytes.HasPrefix(b, []byte(magic+"\x01")) {
		return bad("it does not begin with the header of a version 1 or version 2 proof")
	}
	if len(b) < fixed {
		return bad("it is truncated in the header")
	}
	b = b[len(magic)+1:]
	copy(s.cluster[:], b)
	s.epoch = message.Epoch(binary.BigEndian.Uint64(b[32:]))
	s.block = message.Seq(binary.BigEndian.Uint64(b[40:]))
	b = b[48:]
	if withCerts {
		if s.certs, b, _ = cut(b); len(s.certs) == 0 || s.epoch == 0 {
			return bad("it has version 2, but its epoch is 0 or its certificates are missing or truncated")
		}
	}
	request, b, ok := cut(b)
	if !ok {
		return bad("it is truncated in the request")
	}
	if s.request, err = message.ParseFlat(request); err != nil || s.request.Type != message.RequestOperation || s.request.Sig != nil {
		return bad("its request is not a single operation")
	}
	if s.result, b, ok = cut(b); !ok {
		return bad("it is truncated in the result")
	}
	if len(b)%voteBytes != 0 {
		return bad("it is truncated in the signatures")
	}
	for ; len(b) > 0; b = b[voteBytes:] {
		v := vote{message.ReplicaID(binary.BigEndian.Uint32(b)), b[4:voteBytes:voteBytes]}
		if n := len(votes); n > 0 && votes[n-1].signer >= v.signer {
			return bad("its signatures are repeated or out of order")
		}
		votes = append(votes, v)
	}
	return s, votes, nil
}

// cut splits off a field that is prefixed with its length.
func cut(b []byte) (x, rest []byte, ok bool) {
	if len(b) < 4 {
		return nil, nil, false
	}
	n := uint64(binary.BigEndian.Uint32(b))
	if b = b[4:]; n > uint64(len(b)) {
		return nil, nil, false
	}
	return b[:n:n], b[n:], true
}
