package message_test

import (
	"crypto/sha256"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	. "github.com/twothirds-bft/twothirds/pbft/message"
)

// names is a Memory that forgets nothing.
type names map[Digest]bool

func (m names) Missing(list []Digest) (missing []int) {
	for i, name := range list {
		if !m[name] {
			missing = append(missing, i)
		}
	}
	return missing
}

func (m names) Add(list []Digest, fresh []int) {
	for _, i := range fresh {
		m[list[i]] = true
	}
}

// signedAs returns a request of client 0 with an operation of some length.
func (w *fixture) signedAs(byDigest bool, size int) Request {
	r := w.request(0, 1)
	r.Op, r.ByDigest = make([]byte, size), byDigest
	require.NoError(w.t, w.validator.SignRequest(w.client(0), &r))
	return r
}

func (w *fixture) payloadOf(kind PayloadKind, list ...Request) (*Payload, error) {
	raw := AppendBatch(nil, list)
	h := Header{Epoch: w.epoch, Seq: 1, PayloadKind: kind}
	h.SetPayload(raw)
	return w.validator.Payload(&h, raw)
}

// The form of the signature changes neither the digest nor the size of a request. Its block has the kind of level 1
// (spec X12, F4).
func TestSignedByDigest(t *testing.T) {
	w := newFixture(t, 1, 1, 1, 1)
	for _, size := range []int{0, 300, 5000} {
		plain, r := w.signedAs(false, size), w.signedAs(true, size)
		digest := plain.Digest(w.cluster)
		require.Equal(t, digest, r.SignedDigest(w.cluster))
		require.Len(t, r.AppendFlat(nil), plain.Size())
		require.True(t, w.ring.Verifier().Verify(r.Client, slices.Concat([]byte("twothirds\x01\x48"), digest[:]), r.Sig))

		p, err := w.payloadOf(PayloadBatch+DigestLevel, r)
		require.NoError(t, err)
		require.Equal(t, r, p.Requests[0], "the validator keeps the digest")
		own, err := NewBatch([]Request{r})
		require.NoError(t, err)
		require.Equal(t, p, own, "so does the primary")
		_, err = w.payloadOf(PayloadBatch, r)
		require.ErrorIs(t, err, ErrForm)
	}
}

// A signature is valid in one form, for one request and in one cluster, whatever a replica remembers (spec X12, N1).
func TestSignatureHasOneForm(t *testing.T) {
	w, other := newFixture(t, 1, 1, 1, 1), newFixtureOf(t, sha256.Sum256(nil), 7, true, Limits{}, 1, 1, 1, 1)
	w.validator.Remember(names{})
	check := func(w *fixture, r Request) error {
		_, err := w.validator.VerifyClient(r.Client, &Requests{List: []Request{r}})
		return err
	}
	for _, byDigest := range []bool{false, true} {
		r := w.signedAs(byDigest, 300)
		require.NoError(t, check(w, r))
		require.ErrorIs(t, check(other, r), ErrSignature)
		relabelled, altered := r, r
		relabelled.ByDigest, altered.Op = !byDigest, make([]byte, 301)
		require.ErrorIs(t, check(w, relabelled), ErrSignature)
		require.ErrorIs(t, check(w, altered), ErrSignature)
	}
}

// A cluster whose clients do not sign has neither form (spec X6).
func TestUnsignedRequestHasNoForm(t *testing.T) {
	w := newFixtureOf(t, Digest{1}, 7, false, Limits{}, 1, 1, 1, 1)
	r := w.signedAs(true, 300)
	require.Zero(t, r.MinLevel())
	_, err := w.payloadOf(PayloadBatch+DigestLevel, newFixture(t, 1).signedAs(true, 300))
	require.ErrorIs(t, err, ErrForm)
}

// The digest that a reply must name is the same whether or not the signature was made or verified here (spec X2).
func TestSignedDigestOfAnUnverifiedRequest(t *testing.T) {
	w := newFixture(t, 1, 1, 1, 1)
	for _, byDigest := range []bool{false, true} {
		r := w.signedAs(byDigest, 300)

		parsed, err := ParseFlat(r.AppendFlat(nil))

		require.NoError(t, err)
		require.Equal(t, r.Digest(w.cluster), parsed.SignedDigest(w.cluster))
	}
}

// Neither signing nor verifying leaves anything in a plain request that its encoding lacks.
func TestPlainRequestEqualsItsEncoding(t *testing.T) {
	w := newFixture(t, 1, 1, 1, 1)
	w.validator.Remember(names{})
	signed := w.signedAs(false, 300)

	parsed, err := ParseFlat(signed.AppendFlat(nil))
	require.NoError(t, err)
	verified, err := w.payloadOf(PayloadBatch, signed)
	require.NoError(t, err)

	require.Equal(t, parsed, signed)
	require.Equal(t, parsed, verified.Requests[0])
}

// A request without a signature has one encoding, whatever form its client would have chosen (spec X6, X12).
func TestMissingSignatureHasNoForm(t *testing.T) {
	plain := Request{Session: SessionID{Seq: 1}, Number: 1}
	byDigest := plain
	byDigest.ByDigest = true

	require.Equal(t, plain.AppendFlat(nil), byDigest.AppendFlat(nil))
}

// A peer that repeats a request or a checkpoint certificate causes no further verification (spec D2).
func TestRememberedSignaturesAreNotVerifiedAgain(t *testing.T) {
	w := newFixture(t, 1, 1, 1, 1)
	stable := w.stable(CheckpointBody{Epoch: w.epoch, Seq: 8}, 0, 1, 2)
	for _, m := range []Message{requestsOf(w.request(0, 1)), &stable} {
		keys := new(credulous)
		validator := NewDoor(w.cluster, w.members, keys, true, Limits{})
		validator.Remember(names{})

		for range 3 {
			_, err := validator.Verify(memberID(0), m)
			require.NoError(t, err)
		}

		require.Equal(t, 1, keys.calls, m.Kind())
	}
}
