package cert

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/base/readproof"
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

type vote = readproof.Vote

// magic begins every proof. The version of the format follows: 1 in epoch 0, and 2 in later epochs.
const magic = "twothirds"

const fixed = len(magic) + 1 + 32 + 8 + 8

func (s *statement) encode(votes []vote) []byte {
	b := make([]byte, 0, fixed+4+len(s.certs)+4+s.request.Size()+4+len(s.result)+readproof.VoteBytes*len(votes))
	b = append(append(b, magic...), 1)
	b = append(b, s.cluster[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(s.epoch))
	b = binary.BigEndian.AppendUint64(b, uint64(s.block))
	if s.epoch > 0 {
		b[len(magic)] = 2
		b = readproof.AppendSized(b, s.certs)
	}
	b = binary.BigEndian.AppendUint32(b, uint32(s.request.Size()))
	b = s.request.AppendFlat(b)
	b = readproof.AppendSized(b, s.result)
	return readproof.AppendVotes(b, votes)
}

// parse decodes a proof. It accepts only what encode returns, and its results alias b.
func parse(b []byte) (s statement, votes []vote, err error) {
	bad := func(what string) (statement, []vote, error) {
		return statement{}, nil, fmt.Errorf("%w: %s", ErrMalformed, what)
	}
	if len(b) == 0 {
		return bad("it is empty")
	}
	if bytes.HasPrefix(b, []byte(readproof.Header)) {
		return statement{}, nil, fmt.Errorf("%w: %w", ErrMalformed, readproof.ErrNoResult)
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
		if s.certs, b, _ = readproof.CutSized(b); len(s.certs) == 0 || s.epoch == 0 {
			return bad("it has version 2, but its epoch is 0 or its certificates are missing or truncated")
		}
	}
	request, b, ok := readproof.CutSized(b)
	if !ok {
		return bad("it is truncated in the request")
	}
	if s.request, err = message.ParseFlat(request); err != nil || s.request.Type != message.RequestOperation || s.request.Sig != nil {
		return bad("its request is not a single operation")
	}
	if s.result, b, ok = readproof.CutSized(b); !ok {
		return bad("it is truncated in the result")
	}
	if votes, err = readproof.ParseVotes(b); err != nil {
		return bad(err.Error())
	}
	return s, votes, nil
}
