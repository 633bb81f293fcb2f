// Package readproof has the encoding of a certified read's proof (docs/proofs.md; spec Q7, W9). Package client makes such
// proofs, and package cert verifies them.
package readproof

import (
	"context"
	"encoding/binary"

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

// Vote is a member's signature.
type Vote struct {
	Signer message.ReplicaID
	Sig    []byte
}

// Ask makes a certified read through a *client.Client, whose package sets it. Only answers from the block atLeast or a
// later one count. A refusal is an answer, and no error.
var Ask func(ctx context.Context, client any, q Question, atLeast message.Seq) (*Proof, error)

const (
	headBytes = len(Header) + 32 + 8 + 1 + 32 + 32
	voteBytes = 4 + message.SignatureSize
)

// Encode returns the bytes of the proof.
func (p *Proof) Encode() []byte {
	b := make([]byte, 0, headBytes+3*4+len(p.Certs)+len(p.Query)+len(p.Answer)+voteBytes*len(p.Votes))
	b = append(b, Header...)
	b = append(b, p.Cluster[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(p.Epoch))
	b = append(b, byte(p.Topic))
	b = append(b, p.Challenge[:]...)
	b = append(b, p.Client[:]...)
	for _, field := range [...][]byte{p.Certs, p.Query, p.Answer} {
		b = binary.BigEndian.AppendUint32(b, uint32(len(field)))
		b = append(b, field...)
	}
	for _, v := range p.Votes {
		b = binary.BigEndian.AppendUint32(b, uint32(v.Signer))
		b = append(b, v.Sig...)
	}
	return b
}
