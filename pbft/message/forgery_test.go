package message_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	. "github.com/twothirds-bft/twothirds/pbft/message"
)

// forged returns a copy of a signature with one bit changed.
func forged(sig []byte) []byte {
	sig = slices.Clone(sig)
	sig[0] ^= 1
	return sig
}

// severalBatches returns valid requests of client 0, enough for three batches of signatures.
func (w *fixture) severalBatches() []Request {
	list := make([]Request, 2*256+3)
	for i := range list {
		list[i] = w.request(0, uint64(i)+1)
	}

	batches := 1
	counting := w.validator.Pausing(func() { batches++ })
	_, err := counting.Verify(memberID(0), requestsOf(list...))
	require.NoError(w.t, err)
	require.Equal(w.t, 3, batches, "the validator pauses between batches")
	return list
}

// One forged signature invalidates a list of requests, wherever it stands and however the list arrives (spec N1).
func TestForgedRequestAtEachPosition(t *testing.T) {
	w := newFixture(t, 1, 1, 1, 1)
	valid := w.severalBatches()
	client := w.client(0).Public()
	routes := map[string]func(list []Request) error{
		"in a block": func(list []Request) error {
			_, err := w.payloadOf(PayloadBatch, list...)
			return err
		},
		"from a replica": func(list []Request) error {
			_, err := w.validator.Verify(memberID(1), requestsOf(list...))
			return err
		},
		"from the client": func(list []Request) error {
			_, err := w.validator.VerifyClient(client, requestsOf(list...))
			return err
		},
		"in two frames that are verified together": func(list []Request) error {
			frames := []*Requests{requestsOf(list[:100]...), requestsOf(list[100:]...)}
			_, err := w.validator.VerifyClients([]PublicKey{client, client}, frames)
			return err
		},
	}
	for name, verify := range routes {
		t.Run(name, func(t *testing.T) {
			list := slices.Clone(valid)
			for i := range list {
				list[i].Sig = forged(valid[i].Sig)
				require.ErrorIs(t, verify(list), ErrSignature, "position %d", i)
				list[i] = valid[i]
			}
			require.NoError(t, verify(list))
		})
	}
}

// signaturesIn returns all signatures within a value. They alias the value's.
func signaturesIn(v reflect.Value) (list [][]byte) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return signaturesIn(v.Elem())
	case reflect.Slice:
		for i := range v.Len() {
			list = append(list, signaturesIn(v.Index(i))...)
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.Name == "Sig" {
				list = append(list, value.Bytes())
				continue
			}
			list = append(list, signaturesIn(value)...)
		}
	}
	return list
}

// Every signature within a message is verified, however deeply it is nested (spec D1). A signature cache that has seen
// the valid message, or the forged one, does not change the result.
func TestForgedSignatureAnywhereInAMessage(t *testing.T) {
	w, messages := eachKind(t)
	w.validator.Remember(names{})
	at := Point{Seq: 5}
	proof := &Evidence{Kind: EvidenceBase, Culprit: memberID(2), First: w.prepare(2, 2, 1, at), Second: w.prepare(2, 2, 2, at)}
	ended := w.epochCert(8, w.members.List(), 0, 1, 2, 3)
	messages = append(messages, &Leave{Epoch: 7, View: 3, Proof: proof}, &EpochStatus{Cert: &ended})
	verify := func(m Message) error {
		_, err := w.validator.Verify(memberID(0), m)
		return err
	}

	kinds := map[Kind]bool{}
	for _, m := range messages {
		for i, sig := range signaturesIn(reflect.ValueOf(m)) {
			kinds[m.Kind()] = true
			sig[0] ^= 1
			require.Error(t, verify(m), "%v, signature %d", m.Kind(), i)
			require.Error(t, verify(m), "%v, signature %d, repeated", m.Kind(), i)
			sig[0] ^= 1
			require.NoError(t, verify(m), m.Kind())
		}
	}
	require.Len(t, kinds, 16, "the kinds that carry signatures")
}

// credulous is a Verifier that accepts every signature, and counts its calls.
type credulous struct{ calls int }

func (v *credulous) Verify(PublicKey, []byte, []byte) bool {
	v.calls++
	return true
}

func (v *credulous) VerifyAll([]PublicKey, [][]byte, [][]byte) bool {
	v.calls++
	return true
}

// The length of a signature is checked here, whatever the Verifier accepts. The flat encodings rely on it (spec D3).
func TestSignatureOfAnotherLength(t *testing.T) {
	w, keys := founded(t), new(credulous)
	validator := NewDoor(w.cluster, w.members, keys, true, Limits{})
	vote, request := w.commit(0, 0, Point{Seq: 5}), w.request(0, 1)
	change := w.change(w.members.List(), 0, 1, 2)
	for _, length := range []int{0, SignatureSize - 1, SignatureSize, SignatureSize + 1} {
		sig, valid := make([]byte, length), length == SignatureSize
		vote.Sig, request.Sig, change.Votes[0].Sig = sig, sig, sig

		voteErr := validator.Signature(vote)
		_, requestErr := validator.VerifyClient(request.Client, requestsOf(request))
		_, changeErr := validator.Change(change)

		require.Equal(t, valid, voteErr == nil, "vote, %d bytes", length)
		require.Equal(t, valid, requestErr == nil, "request, %d bytes", length)
		require.Equal(t, valid, changeErr == nil, "change, %d bytes", length)
		require.Equal(t, valid, change.SignedBy(w.cluster, w.members.At(0), keys), "signer of a change, %d bytes", length)
	}
}
