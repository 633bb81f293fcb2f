// Package readproof has the encoding of a certified read's proof (docs/proofs.md; spec Q7, W9). Package client makes such
// proofs, and package cert verifies them.
//
// Signatures of an answer alone would prove little. A gateway could present them for another query, or long after the state
// has changed. Each member therefore signs the answer together with the query, the caller's random challenge, the client's
// key, the topic, the epoch and the cluster ([Proof.Signed]). A verifier may know only the genesis, so the proof also has the
// certificates that lead to that epoch's members.
//
// This package checks only the form of a proof. One that [Parse] accepts may still be forged, outdated or about another
// query. Its [Header] differs from those of the proofs of results, so neither kind can be taken for the other.
package readproof

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Header begins every proof. The proofs of results have the versions 1 and 2.
const Header = "twothirds\x03"

// Question is what a certified read asks.
type Question struct {
	Topic     message.Topic
	Challenge [32]byte
	Query     []byte
}

// Proof is the content of a proof, which need not be valid.
type Proof struct {
	Question

	Cluster message.Digest
	Epoch   message.Epoch
	Client  message.PublicKey
	Certs   []byte // the encoded certificates of all earlier epochs
	Answer  []byte // as message.AppendAnswer encodes it
	Votes   []Vote // in ascending order of their signers
}

// Ask makes a certified read through a *client.Client, whose package sets it. Only answers from the block atLeast or a
// later one count. A refusal is an answer, and no error.
var Ask func(ctx context.Context, client any, q Question, atLeast message.Seq) (*Proof, error)

const headBytes = len(Header) + 32 + 8 + 1 + 32 + 32

// Size returns the length of the encoding.
func (p *Proof) Size() int {
	return headBytes + 3*4 + len(p.Certs) + len(p.Query) + len(p.Answer) + VoteBytes*len(p.Votes)
}

// Encode returns the bytes of the proof.
func (p *Proof) Encode() []byte {
	b := make([]byte, 0, p.Size())
	b = append(b, Header...)
	b = append(b, p.Cluster[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(p.Epoch))
	b = append(b, byte(p.Topic))
	b = append(b, p.Challenge[:]...)
	b = append(b, p.Client[:]...)
	b = AppendSized(b, p.Certs)
	b = AppendSized(b, p.Query)
	b = AppendSized(b, p.Answer)
	return AppendVotes(b, p.Votes)
}

// ErrNoResult is why a verifier of results refuses bytes that begin with Header.
var ErrNoResult = errors.New("it is about a read, and not about the result of an operation")

// Parse is the inverse of Encode, and verifies nothing. The proof aliases b.
func Parse(b []byte) (*Proof, error) {
	switch string(b[:min(len(b), len(Header))]) {
	case Header:
	case "twothirds\x01", "twothirds\x02":
		return nil, errors.New("it is about the result of an operation, and not about a read")
	default:
		return nil, errors.New("it does not begin with the header of a read's proof")
	}
	if len(b) < headBytes {
		return nil, errors.New("it is truncated in the header")
	}
	head, rest := bytes.NewBuffer(b[len(Header):headBytes]), b[headBytes:]
	p := new(Proof)
	p.Cluster = message.Digest(head.Next(32))
	p.Epoch = message.Epoch(binary.BigEndian.Uint64(head.Next(8)))
	p.Topic = message.Topic(head.Next(1)[0])
	p.Challenge = [32]byte(head.Next(32))
	p.Client = message.PublicKey(head.Next(32))
	for _, field := range [...]*[]byte{&p.Certs, &p.Query, &p.Answer} {
		var ok bool
		if *field, rest, ok = CutSized(rest); !ok {
			return nil, errors.New("it is truncated before the signatures")
		}
	}
	if len(p.Answer) == 0 || message.AnswerCode(p.Answer[0]) > message.AnswerTooLong {
		return nil, errors.New("its answer has no known code")
	}
	var err error
	if p.Votes, err = ParseVotes(rest); err != nil {
		return nil, err
	}
	return p, nil
}

// Outcome splits the answer of a proof that Parse or Ask has returned.
func (p *Proof) Outcome() (code message.AnswerCode, data []byte) {
	return message.AnswerCode(p.Answer[0]), p.Answer[1:]
}

// Signed returns the bytes that each vote signs.
func (p *Proof) Signed() []byte {
	a := message.Attestation{
		Cluster: p.Cluster, Epoch: p.Epoch, Topic: p.Topic, Challenge: p.Challenge, Client: p.Client,
		Query: message.ReadDigest(p.Query), Answer: message.ReadDigest(p.Answer),
	}
	return a.AppendSigned(nil)
}

// ParseChallenge decodes a challenge in a URL or on a command line.
func ParseChallenge(text string) (challenge [32]byte, _ error) {
	b, err := hex.DecodeString(text)
	if err != nil || len(b) != len(challenge) {
		return challenge, errors.New("write the challenge as 64 hexadecimal digits, and draw a random one for each read")
	}
	return [32]byte(b), nil
}
