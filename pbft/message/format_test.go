package message_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Logs and plans contain these bytes, or signatures on them. The hashes are those of release 0.4, and must never change
// (spec F1).
func TestFormatOfLevelTwo(t *testing.T) {
	cluster := message.Digest{1}
	step := message.Change{
		From:   message.Digest{2},
		To:     []message.Member{{ID: 3, Key: message.PublicKey{4}, Power: 5, Address: "host:6"}},
		Step:   message.StepID{Plan: message.Digest{7}, Index: 8},
		Forced: true,
	}
	confirmation := message.Confirmation{Step: step.Digest(cluster), Again: 9, Last: 10, Signer: 3, Sig: bytes.Repeat([]byte{11}, message.SignatureSize)}
	request := step.ConfirmedRequest(message.PublicKey{12}, 13, []message.Confirmation{confirmation})
	reservation := message.Reservation(message.PublicKey{4}, message.PublicKey{12}, 14)

	for _, c := range []struct {
		name  string
		bytes []byte
		want  string
	}{
		{"step", step.AppendSigned(nil, cluster), "77483f40e8506d9ca9ebe8f3b3817434440a16fa0145ac8a4cad50e76442b170"},
		{"confirmation", confirmation.AppendSigned(nil), "4c9c1e27d9d21613699eef7c30eb8e2a19d3ce2cfe1efb92eb4a8be7e790664f"},
		{"confirmed request", request.AppendFlat(nil), "e07055f9491ba01adc28f6ecf72ad3caecb8c0c75bd6cabdf3440e0c58b20d41"},
		{"reservation", reservation.AppendFlat(nil), "5fc0ed3734016e89fd40aa7ff0e73c51ad777fb716b2abf843d3c79e9ad0a81d"},
	} {
		t.Run(c.name, func(t *testing.T) {
			sum := sha256.Sum256(c.bytes)
			require.Equal(t, c.want, hex.EncodeToString(sum[:]))
		})
	}
}

// Every signature covers the cluster id. The values are those of release 0.5, and must never change (spec F1).
func TestFormatOfLevelThree(t *testing.T) {
	g := message.Genesis{Name: "three", Interval: 128, Level: 3}
	for i := range byte(4) {
		g.Members = append(g.Members, message.Member{ID: message.ReplicaID(i), Key: message.PublicKey{i + 1}, Power: 1})
	}
	for _, c := range []struct{ name, data, want string }{
		{"no initial data", "", "43eff90fca2d554e6ad4abf0e3edbccac852d18b5b02fb584c849e3ad64479a0"},
		{"initial data", " Z\u00fcrich\n", "51d3f736d5b78e4732184862d5a250ab00fa3a5655288a3b9709aefed64479a0"},
		{"longest initial data", strings.Repeat("x", 65536), "5c9cdd9a598dc0b708ceb0f812db1fabb359e318a9e56523ed7e1d87d64479a0"},
	} {
		t.Run(c.name, func(t *testing.T) {
			g.InitialData = c.data
			cluster, _, err := g.Cluster()
			require.NoError(t, err)
			require.Equal(t, c.want, hex.EncodeToString(cluster[:]))
		})
	}

	// Programs build their genesis with this. A later level needs another name, also within the engine.
	require.EqualValues(t, 3, message.NewestLevel())

	require.EqualValues(t, 7, message.ReplyPostponed)
	require.Equal(t, []byte{5, 0}, message.Postponement{Executed: 5}.Append(nil))
	require.Equal(t, []byte{5, 1}, message.Postponement{Executed: 5, Forgotten: true}.Append(nil))
}

// The id of a restored cluster covers the session limits and the level even if they are 0. It must never change (spec
// K5).
func TestFormatOfARestoredClusterID(t *testing.T) {
	members := []message.Member{{ID: 1, Key: message.PublicKey{2}, Power: 3}}
	origin := &message.Origin{Cluster: message.Digest{4}, Block: 5, Backup: message.Digest{6}, Nonce: message.Digest{7}, Founders: members}
	g := message.Genesis{Name: "restored", Interval: 128, Members: members, Origin: origin}

	cluster, _, err := g.Cluster()

	require.NoError(t, err)
	require.Equal(t, "9b9631f44222abd9eee405913bd4b96a107a29027519de259e41df4ead9d82cb", cluster.Hex())
}
