package message

import "github.com/twothirds-bft/twothirds/internal/base/longhash"

// Topic says who answers the queries of a certified read. docs/proofs.md has the encodings.
type Topic uint8

// The topics.
const (
	TopicQuery    Topic = 0 // the application's Query (spec Q7)
	TopicPosition Topic = 1 // the replica, with its generation and the range of its events (spec W9)
	TopicEvents   Topic = 2 // the replica, with the events that the query names (spec W9)
)

// Attestation is what a replica signs to certify an answer (spec Q7). It names no block, because replicas answer from
// different ones. See package cert.
type Attestation struct {
	Cluster   Digest
	Epoch     Epoch
	Topic     Topic
	Challenge [32]byte
	Client    PublicKey // that has asked
	Query     Digest    // see ReadDigest
	Answer    Digest    // including its code
}

// ReadDigest returns the digest of a query or of an encoded answer.
func ReadDigest(b []byte) Digest { return longhash.Sum(b) }

// AppendSigned appends the bytes that a replica signs (spec D3).
func (a *Attestation) AppendSigned(b []byte) []byte {
	b = appendDomain(b, domainAttestation)
	b = append(b, a.Cluster[:]...)
	b = appendUint64(b, uint64(a.Epoch))
	b = append(b, byte(a.Topic))
	b = append(b, a.Challenge[:]...)
	b = append(b, a.Client[:]...)
	b = append(b, a.Query[:]...)
	return append(b, a.Answer[:]...)
}
