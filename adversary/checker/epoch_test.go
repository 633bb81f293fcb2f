package checker

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// founded is a cluster of four founders, as the engine and the checker see it. The test has all keys.
type founded struct {
	t       *testing.T
	ring    *cryptotest.Ring
	door    *message.Door
	checker *Checker
}

func newFounded(t *testing.T) *founded {
	f := &founded{t: t, ring: cryptotest.NewRing(1)}
	g, plain := message.Genesis{Interval: 4, Unsigned: true, Members: f.list(1, 1, 1, 1)}, Genesis{Interval: 4}
	for _, m := range g.Members {
		plain.Members = append(plain.Members, Member{uint32(m.ID), m.Key, m.Power})
	}
	id, members, err := g.Cluster()
	require.NoError(t, err)
	f.door = message.NewDoor(id, members, f.ring.Verifier(), false, g.Limits())
	f.checker, err = New(plain, func(key, msg, sig []byte) bool { return f.ring.Verifier().Verify(message.PublicKey(key), msg, sig) })
	require.NoError(t, err)
	return f
}

// list returns members with these powers. A negative power leaves the replica out.
func (f *founded) list(powers ...int) (list []message.Member) {
	for i, p := range powers {
		if p >= 0 {
			list = append(list, message.Member{ID: message.ReplicaID(i), Key: f.ring.Signer(i).Public(), Power: uint64(p), Address: "host"})
		}
	}
	return list
}

// cert returns a certificate that ends the current epoch at seq.
func (f *founded) cert(seq message.Seq, list []message.Member, signers ...int) message.EpochCert {
	epoch := f.door.Members().Epoch()
	next, err := message.NewMembers(epoch+1, list)
	require.NoError(f.t, err)
	c := message.EpochCert{Members: list}
	c.Stable.CheckpointBody = message.CheckpointBody{Epoch: epoch, Seq: seq, Chain: message.Digest{byte(seq)}, Members: next.Digest()}
	for _, i := range signers {
		vote := &message.Checkpoint{CheckpointBody: c.Stable.CheckpointBody}
		_, err := f.door.Sign(f.ring.Signer(i), message.ReplicaID(i), vote)
		require.NoError(f.t, err)
		c.Stable.Votes = append(c.Stable.Votes, message.CertVote{Signer: vote.Signer, Seq: seq, Sig: vote.Sig})
	}
	return c
}

func (f *founded) follow(c message.EpochCert) {
	history, err := f.door.Epochs().Extend(f.ring.Verifier(), c)
	require.NoError(f.t, err)
	f.door = f.door.For(history)
	f.checker, err = f.checker.Next(message.AppendEpochCerts(nil, c))
	require.NoError(f.t, err)
}

// The checker follows only a quorum of the current voters, and then accepts only votes of the next epoch's voters (spec
// G2, G6, G8).
func TestNextEpoch(t *testing.T) {
	f := newFounded(t)
	f.follow(f.cert(8, f.list(1, 1, 1, 1, 0), 0, 1, 2))
	next := f.list(0, 1, 1, 1, 1)
	swapped := f.cert(16, next, 0, 1, 2)
	swapped.Members = f.list(1, 0, 1, 1, 1)
	for name, c := range map[string]message.EpochCert{
		"too few": f.cert(16, next, 0, 1), "observer": f.cert(16, next, 0, 1, 2, 4), "at the root": f.cert(8, next, 0, 1, 2),
		"other members": swapped, "voter leaves": f.cert(16, f.list(-1, 1, 1, 1, 1), 0, 1, 2),
	} {
		_, err := f.checker.Next(message.AppendEpochCerts(nil, c))
		require.ErrorIs(t, err, ErrProof, name)
	}
	good := f.cert(16, next, 0, 1, 2)
	flat := message.AppendEpochCerts(nil, good)
	for n := range flat {
		_, err := f.checker.Next(flat[:n])
		require.ErrorIs(t, err, ErrBytes)
	}
	f.follow(good)
	for vote, valid := range map[*message.Commit]bool{{Epoch: 2, Signer: 4}: true, {Epoch: 2, Signer: 0}: false, {Epoch: 1, Signer: 1}: false} {
		_, err := f.door.Sign(f.ring.Signer(int(vote.Signer)), vote.Signer, vote)
		require.NoError(t, err)
		frame, err := wire.Append(nil, vote)
		require.NoError(t, err)
		_, err = f.checker.Vote(frame)
		require.Equal(t, valid, err == nil, "%+v: %v", vote, err)
	}
}

// Checker and engine agree on changes with random members and signers, and on mutated ones (spec G1, G2, G3).
func TestChangesAgree(t *testing.T) {
	longtest.Slow(t)
	f, rng, valid := newFounded(t), rand.New(rand.NewPCG(1, 2)), 0
	f.follow(f.cert(8, f.list(1, 1, 1, 1, 0, 0), 0, 1, 2))
	f.follow(f.cert(16, f.list(1, 1, 1, 2, 0), 0, 1, 2))
	for range 4000 {
		powers := []int{1, 1, 1, 2, 0, -1, -1}
		powers[rng.IntN(len(powers))] = rng.IntN(3) - 1
		c := message.Change{From: f.door.Members().Digest(), To: f.list(powers...)}
		for i, percent := range []int{90, 90, 90, 90, 10} {
			if rng.IntN(100) < percent {
				require.NoError(t, c.Sign(f.door.Cluster(), message.ReplicaID(i), f.ring.Signer(i)))
			}
		}
		_, invalid := f.door.Change(&c)
		require.Equal(t, invalid == nil, f.checker.Change(c.AppendFlat(nil)) == nil, "%v: %v", powers, invalid)
		raw := message.AppendBatch(nil, []message.Request{c.Request(message.PublicKey{1}, 2)})
		if rng.IntN(2) == 0 {
			raw[rng.IntN(len(raw))] = byte(rng.IntN(5))
		}
		h := message.Header{Epoch: 2, Seq: 17}
		h.SetPayload(raw)
		h.PayloadKind = message.PayloadKind(2 - rng.IntN(8)/7)
		_, err := f.door.Payload(&h, raw)
		require.Equal(t, err == nil, f.checker.validPayload(&header{seq: 17, kind: byte(h.PayloadKind)}, raw), "%v %x: %v", powers, raw, err)
		if err == nil {
			valid++
		}
	}
	require.Greater(t, valid, 200)
}

// Retired keys can sign another end of their epoch. That misleads anyone who knows only the genesis, and nobody who has
// the real certificate (attack A64).
func TestRetiredKeys(t *testing.T) {
	f := newFounded(t)
	genesis, forged := f.door.Epochs(), f.cert(4, f.list(1, 1, 1, 1, -1, 0), 0, 1, 2)
	f.follow(f.cert(8, f.list(1, 1, 1, 1, 0), 0, 1, 2))
	misled, err := genesis.Extend(f.ring.Verifier(), forged)
	require.NoError(t, err)
	require.False(t, slices.Equal(misled.Members().List(), f.door.Members().List()))
	_, err = f.door.Epochs().Extend(f.ring.Verifier(), forged)
	require.ErrorIs(t, err, message.ErrCert)
	_, err = f.checker.Next(message.AppendEpochCerts(nil, forged))
	require.ErrorIs(t, err, ErrProof)
}
