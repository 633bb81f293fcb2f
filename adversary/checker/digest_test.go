package checker

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Checker and engine agree on requests in both forms of signature, around the length at which the digest's hash
// changes, and with damage around the byte that names the form (spec X12).
func TestDigestSignaturesAgree(t *testing.T) {
	key, door, c := loneMember(t)
	rng, valid := rand.New(rand.NewPCG(1, 2)), 0
	for range 1000 {
		r := message.Request{Client: key.Public(), Session: message.SessionID{Seq: 1}, Number: 1, Op: make([]byte, 3984+rng.IntN(8)), ByDigest: rng.IntN(3) > 0}
		if rng.IntN(4) == 0 { // an ordered query needs level 1 too (spec Q3)
			r.Type, r.Op = message.RequestQuery, message.AppendBundle(nil, [][]byte{r.Op})[:len(r.Op)+8-rng.IntN(2)]
		}
		require.NoError(t, door.SignRequest(key, &r))
		raw := message.AppendBatch(nil, []message.Request{r})
		if rng.IntN(3) == 0 {
			raw[len(raw)-66+rng.IntN(3)] ^= 0x80
		}
		h := message.Header{Seq: 5, PayloadKind: message.PayloadKind(1 + rng.IntN(2))}
		h.SetPayload(raw)
		_, err := door.Payload(&h, raw)
		require.Equal(t, err == nil, c.validPayload(&header{seq: 5, kind: byte(h.PayloadKind)}, raw), err)
		if err == nil {
			valid++
		}
	}
	require.Greater(t, valid, 200)
}

// Checker and engine agree on each type of request. A checker that lacked one would convict a correct primary.
func TestRequestTypesAgree(t *testing.T) {
	key, door, c := loneMember(t)
	valid := map[message.RequestType]bool{}
	for kind := range 256 {
		for _, op := range [][]byte{nil, make([]byte, 31), make([]byte, 32), message.AppendBundle(nil, [][]byte{{1}})} {
			for _, session := range []message.SessionID{{}, {Seq: 1}, {Pos: 1}} {
				r := message.Request{Type: message.RequestType(kind), Client: key.Public(), Session: session, Number: 1, Op: op}
				require.NoError(t, door.SignRequest(key, &r))
				raw := message.AppendBatch(nil, []message.Request{r})
				for payloadKind := range message.PayloadKind(4) {
					h := message.Header{Seq: 5, PayloadKind: 1 + payloadKind}
					h.SetPayload(raw)
					_, err := door.Payload(&h, raw)
					require.Equal(t, err == nil, c.validPayload(&header{seq: 5, kind: byte(h.PayloadKind)}, raw), "%+v: %v", r, err)
					valid[r.Type] = valid[r.Type] || err == nil
				}
			}
		}
	}
	require.True(t, valid[message.RequestReserve])
}

// loneMember returns the key, the validator and the checker of a cluster with one member.
func loneMember(t *testing.T) (message.Signer, *message.Door, *Checker) {
	ring := cryptotest.NewRing(1)
	key := ring.Signer(0)
	g := message.Genesis{Interval: 4, Members: []message.Member{{Key: key.Public(), Power: 1}}}
	id, members, err := g.Cluster()
	require.NoError(t, err)
	c, err := New(Genesis{Interval: 4, Signed: true, Members: []Member{{0, key.Public(), 1}}}, func(k, msg, sig []byte) bool {
		return ring.Verifier().Verify(message.PublicKey(k), msg, sig)
	})
	require.NoError(t, err)
	return key, message.NewDoor(id, members, ring.Verifier(), true, g.Limits()), c
}
