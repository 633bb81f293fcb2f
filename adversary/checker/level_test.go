package checker

import (
	"crypto/sha256"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The checker would otherwise refuse evidence about blocks of the engine's newest level (spec F4).
func TestNewestLevelIsKnown(t *testing.T) {
	require.EqualValues(t, newestLevel, message.NewestLevel())
}

// Checker and engine agree on mutated level requests (spec F3, F4).
func TestLevelBlocksAgree(t *testing.T) {
	rng, valid := rand.New(rand.NewPCG(1, 2)), 0
	for range 40 {
		g := message.Genesis{Interval: 4, Unsigned: true, OpBytes: 1 + rng.IntN(3), BlockBytes: 330 + rng.IntN(150)}
		cg := Genesis{Interval: 4, OpBytes: g.OpBytes, BlockBytes: g.BlockBytes}
		for i := range 4 {
			m := message.Member{ID: message.ReplicaID(9 - i), Key: message.PublicKey{byte(i)}, Power: 1 + rng.Uint64N(4)}
			g.Members, cg.Members = append(g.Members, m), append(cg.Members, Member{uint32(m.ID), m.Key, m.Power})
		}
		id, members, err := g.Cluster()
		require.NoError(t, err)
		door := message.NewDoor(id, members, crypto.Ed25519{}, false, g.Limits())
		c, err := New(cg, nil)
		require.NoError(t, err)
		for range 500 {
			var list []message.Request
			for i := range 4 {
				if rng.IntN(5) > 0 {
					s := message.Statement{Kind: message.StatementConfirms, Level: 1, Alone: rng.IntN(4) > 0, Number: 4 + rng.Uint64N(6)}
					list = append(list, s.Request(members.At(i).Key))
				}
			}
			raw := message.AppendBatch(nil, []message.Request{message.LevelRequest(members.At(0).Key, list)})
			for range rng.IntN(3) {
				raw[rng.IntN(len(raw))] = []byte{0, 1, 2, 3, 4, 0x82, 0x83, 0xff}[rng.IntN(8)]
			}
			if len(raw) > g.BlockBytes {
				continue
			}
			h := message.Header{Seq: 5, PayloadKind: message.PayloadKind(2 - rng.IntN(8)/7), PayloadHash: message.HashSHA256, PayloadSize: uint32(len(raw)), PayloadDigest: sha256.Sum256(raw)}
			_, err := door.Payload(&h, raw)
			require.Equal(t, err == nil, c.validPayload(&header{seq: 5, kind: byte(h.PayloadKind)}, raw), "%x: %v", raw, err)
			if err == nil {
				valid++
			}
		}
	}
	require.Greater(t, valid, 200)
}
