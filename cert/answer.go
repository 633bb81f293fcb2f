package cert

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/base/readproof"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// ErrMismatch means that a read's proof is about another challenge or query than the expected one, or about events.
var ErrMismatch = errors.New("cert: proof is about another read")

// Answer is a verified statement of a quorum that the application has answered or refused a query. It is immutable.
type Answer struct{ proof *readproof.Proof }

// RefusalError is the proved outcome of a query that has no answer.
type RefusalError struct {
	Code   message.AnswerCode // never AnswerOK
	Reason string             // the text of the application's error, if Code is AnswerFailed
}

// Error implements error.
func (e *RefusalError) Error() string {
	switch e.Code {
	case message.AnswerUnsupported:
		return "cert: the application does not answer queries"
	case message.AnswerTooLong:
		return "cert: the answer is too long to be sent; ask for less"
	}
	return fmt.Sprintf("cert: the application has refused the query: %q", e.Reason)
}

// VerifyAnswer checks the proof of a certified read against the members, and against the caller's own challenge and
// query (spec Q7). The answer then reflects every operation that had completed when the challenge was drawn. So draw a new
// challenge from crypto/rand for each read, and never take it from the sender of the proof. A challenge of zeros is refused.
//
// The members of the genesis are enough for a proof of any epoch. If m has a history, a proof of an epoch that has ended
// is refused. The returned Answer does not refer to the caller's bytes. An error wraps ErrMalformed, ErrCluster, ErrEpoch,
// ErrForged, ErrTooFew or ErrMismatch, and says nothing about the query. Answer.Data reports the application's refusal.
func VerifyAnswer(m *Members, proof []byte, challenge [32]byte, query []byte) (*Answer, error) {
	p, err := verifyRead(m, bytes.Clone(proof), message.TopicQuery)
	if err != nil {
		return nil, err
	}
	if challenge == [32]byte{} {
		return nil, fmt.Errorf("%w: a challenge of zeros matches old proofs; draw a random one for each read", ErrMismatch)
	}
	if p.Challenge != challenge {
		return nil, fmt.Errorf("%w: it has another challenge, so its answer may be stale", ErrMismatch)
	}
	if !bytes.Equal(p.Query, query) {
		return nil, fmt.Errorf("%w: it proves the query %.200q, and not %.200q", ErrMismatch, p.Query, query)
	}
	return &Answer{p}, nil
}

// verifyRead checks that enough members have signed a proof of a topic. The result aliases the bytes.
func verifyRead(m *Members, encoded []byte, topic message.Topic) (*readproof.Proof, error) {
	p, err := readproof.Parse(encoded)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	if err := m.checkCluster(p.Cluster); err != nil {
		return nil, err
	}
	if p.Topic != topic {
		return nil, fmt.Errorf("%w: it has topic %d, and not %d; the topics above 0 are about events", ErrMismatch, p.Topic, topic)
	}
	history, err := m.historyOf(p.Epoch, p.Certs)
	if err != nil {
		return nil, err
	}
	if p.Epoch < m.Epoch() {
		return nil, fmt.Errorf("%w: it names epoch %d, but epoch %d has begun; retired keys may have signed it", ErrEpoch, p.Epoch, m.Epoch())
	}
	if forks(history, m.door.Epochs()) {
		return nil, errContradiction
	}
	if err := m.checkAttestations(history.Members(), p); err != nil {
		return nil, err
	}
	return p, nil
}

func (m *Members) checkAttestations(all *message.Members, p *readproof.Proof) error {
	needed := all.Quorums().Quorum()
	if p.Topic == message.TopicEvents { // like a result, an event never changes (spec W9)
		needed = all.Needed(message.KindResult)
	}
	if _, err := powerOf(all, p.Votes, needed); err != nil {
		return err
	}
	signed := p.Signed()
	for _, v := range p.Votes {
		i := all.Index(v.Signer)
		if i < 0 || all.At(i).Power == 0 || !m.keys.Verify(all.At(i).Key, signed, v.Sig) {
			return forgedBy(v.Signer)
		}
	}
	return nil
}

// Data returns the application's answer, which the caller must not modify. If the proof is that of a refusal, Data returns
// nil and a *RefusalError.
func (a *Answer) Data() ([]byte, error) {
	code, data := a.proof.Outcome()
	if code != message.AnswerOK {
		return nil, &RefusalError{Code: code, Reason: string(data)}
	}
	return data, nil
}

// Client returns the key that has asked the replicas. The sender of a proof can choose that key, so compare it with the
// expected one if the application's answers or refusals depend on pbft.Query.Client.
func (a *Answer) Client() message.PublicKey { return a.proof.Client }

// Epoch returns the epoch of the signers. To keep retired keys from answering, refuse an epoch below the highest that you
// had verified when you drew the challenge.
func (a *Answer) Epoch() message.Epoch { return a.proof.Epoch }
