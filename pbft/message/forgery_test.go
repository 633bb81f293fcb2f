package message_test

import (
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
