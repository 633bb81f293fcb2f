package verify_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/verify"
)

// countingVerifier counts the signatures that it verifies.
type countingVerifier struct {
	message.Verifier
	checked int
}

func (c *countingVerifier) VerifyAll(keys []message.PublicKey, msgs, sigs [][]byte) bool {
	c.checked += len(keys)
	return c.Verifier.VerifyAll(keys, msgs, sigs)
}

// cachingValidator returns a validator with a signature cache for a cluster of four, and a verifier that counts its
// checks.
func cachingValidator(t *testing.T) (*cryptotest.Ring, *countingVerifier, *message.Door) {
	ring := cryptotest.NewRing(5)
	g := message.Genesis{Name: "memory", Interval: 4}
	for i := range 4 {
		g.Members = append(g.Members, message.Member{ID: message.ReplicaID(i), Key: ring.Signer(i).Public(), Power: 1})
	}
	cluster, members, err := g.Cluster()
	require.NoError(t, err)
	keys := &countingVerifier{Verifier: ring.Verifier()}
	validator := message.NewDoor(cluster, members, keys, true, g.Limits())
	validator.Remember(new(verify.Memory))
	return ring, keys, validator
}

// A request's signature is verified once, whether the request comes from its client, from a member or in a block, and
// whatever else comes with it. A different signature or different bytes are verified again.
func TestSignatureIsCheckedOnce(t *testing.T) {
	ring, keys, validator := cachingValidator(t)
	client := ring.Signer(100)
	list := make([]message.Request, 40_000)
	for i := range list {
		list[i] = message.Request{Client: client.Public(), Session: message.SessionID{Seq: 1}, Number: uint64(i + 1), Op: []byte("op")}
		require.NoError(t, validator.SignRequest(client, &list[i]))
	}
	checks := func(want int, err error, check func() error) {
		t.Helper()
		before := keys.checked
		require.ErrorIs(t, check(), err)
		require.Equal(t, want, keys.checked-before)
	}
	direct := func(list ...message.Request) func() error {
		return func() error {
			_, err := validator.VerifyClient(client.Public(), &message.Requests{List: list})
			return err
		}
	}
	passedOn := func(list ...message.Request) func() error {
		return func() error { _, err := validator.Verify(2, &message.Requests{List: list}); return err }
	}
	block := func(list ...message.Request) func() error {
		raw := message.AppendBatch(nil, list)
		h := message.Header{Seq: 1, PayloadKind: message.PayloadBatch}
		h.SetPayload(raw)
		return func() error { _, err := validator.Payload(&h, raw); return err }
	}
	checks(3, nil, direct(list[:3]...))
	checks(0, nil, direct(list[1], list[0]))
	checks(1, nil, passedOn(list[2:4]...))
	checks(2, nil, block(list[:6]...))
	checks(0, nil, block(list[:6]...))

	forged := list[0]
	forged.Sig = append([]byte(nil), list[1].Sig...)
	checks(1, message.ErrSignature, direct(list[2], forged))
	checks(1, message.ErrSignature, block(forged))
	altered := list[0]
	altered.Op = []byte("no")
	checks(1, message.ErrSignature, passedOn(altered))
	checks(2, message.ErrSignature, direct(list[6], forged))
	checks(1, nil, direct(list[6])) // its batch was refused, so it was not remembered

	for i := 0; i < len(list); i += 4000 {
		require.NoError(t, direct(list[i:i+4000]...)())
	}
	checks(0, nil, direct(list[len(list)-4000:]...))
	checks(1, nil, direct(list[0])) // no longer remembered
}

// A lagging replica gets the same checkpoint certificate with each answer, and verifies it once.
func TestCertificateIsCheckedOnce(t *testing.T) {
	ring, keys, validator := cachingValidator(t)
	cert := &message.CheckpointCert{Seq: 4}
	for i := range 3 {
		m := message.Checkpoint{CheckpointBody: cert.CheckpointBody}
		_, err := validator.Sign(ring.Signer(i), message.ReplicaID(i), &m)
		require.NoError(t, err)
		cert.Votes = append(cert.Votes, message.CertVote{Signer: message.ReplicaID(i), Seq: 4, Sig: m.Sig})
	}
	check := func(want int) error {
		t.Helper()
		before := keys.checked
		err := validator.CheckpointCert(cert)
		require.Equal(t, want, keys.checked-before)
		return err
	}
	require.NoError(t, check(3))
	require.NoError(t, check(0))
	cert.Votes[2].Sig[0] ^= 1
	require.ErrorIs(t, check(3), message.ErrSignature)
	require.ErrorIs(t, check(3), message.ErrSignature, "what is wrong is not remembered")
	cert.Votes[2].Sig[0] ^= 1
	cert.State[0]++
	require.Error(t, check(3))
}
