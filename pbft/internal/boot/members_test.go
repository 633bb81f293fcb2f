package boot

import (
	"crypto/rand"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/store/backup/backuptest"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

// joiner is the member that withJoiner adds.
var joiner = message.Member{ID: 1, Key: message.PublicKey{1}}

// withJoiner returns the genesis of one founder, and the certificate with which that has added a member.
func withJoiner(t *testing.T) (*message.Genesis, message.EpochCert) {
	key := backuptest.Must(crypto.Generate(rand.Reader))
	g := &message.Genesis{Interval: 4, Members: []message.Member{{Key: key.Public(), Power: 1}}}
	cluster, _, err := g.Cluster()
	require.NoError(t, err)
	next := backuptest.Must(message.NewMembers(1, []message.Member{g.Members[0], joiner}))
	vote := message.Checkpoint{Seq: 4, Members: next.Digest()}
	votes := []message.CertVote{{Seq: 4, Sig: backuptest.Must(key.Sign(vote.AppendSigned(nil, cluster)))}}
	return g, message.EpochCert{Stable: message.CheckpointCert{CheckpointBody: vote.CheckpointBody, Votes: votes}, Members: next.List()}
}

// The history comes from the configuration and from this cluster's log, and neither is believed unchecked (spec G6).
func TestSourcesOfTheHistory(t *testing.T) {
	const slotEpochs = 18
	g, valid := withJoiner(t)
	own, _, err := g.Cluster()
	require.NoError(t, err)
	_, foreign := withJoiner(t)
	for name, c := range map[string]struct {
		configured []message.EpochCert
		owner      message.Digest
		logged     []byte
		epoch      message.Epoch
		refused    bool
	}{
		"configured":            {configured: []message.EpochCert{valid}, owner: own, epoch: 1},
		"logged":                {owner: own, logged: message.AppendEpochCerts(nil, valid), epoch: 1},
		"another cluster's log": {logged: message.AppendEpochCerts(nil, foreign)},
		"invalid, configured":   {configured: []message.EpochCert{foreign}, owner: own, refused: true},
		"invalid, logged":       {owner: own, logged: message.AppendEpochCerts(nil, foreign), refused: true},
		"damaged":               {owner: own, logged: []byte("damage"), refused: true},
	} {
		log := memory.New()
		require.NoError(t, logstore.Format(log, c.owner, 0))
		require.NoError(t, log.Write([]storage.Record{{Slot: slotEpochs, Data: c.logged}}))

		history, err := History(g, c.configured, log)

		require.Equal(t, c.refused, err != nil, "%s: %v", name, err)
		if !c.refused {
			require.Equal(t, c.epoch, history.Epoch(), name)
		}
	}
}

func TestIDAndKeyMustBelongToOneMember(t *testing.T) {
	g, cert := withJoiner(t)
	history, err := g.Epochs(crypto.Ed25519{}, []message.EpochCert{cert})
	require.NoError(t, err)

	require.NoError(t, CheckMember(history, 0, g.Members[0].Key))
	require.NoError(t, CheckMember(history, joiner.ID, joiner.Key))
	require.ErrorContains(t, CheckMember(history, 0, joiner.Key), "the key does not match")
	require.ErrorContains(t, CheckMember(history, 2, joiner.Key), "is not a member")
}
