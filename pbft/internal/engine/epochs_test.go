package engine

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// endOfEpoch returns the message that ends epoch 0, after which the members from first on remain.
func (q *quartet) endOfEpoch(t *testing.T, first int) *message.EpochStatus {
	next, err := message.NewMembers(1, q.Door.Members().List()[first:])
	require.NoError(t, err)
	stable := message.CheckpointCert{CheckpointBody: message.CheckpointBody{Seq: parttest.Interval, Members: next.Digest()}}
	for i := range 3 {
		vote := &message.Checkpoint{CheckpointBody: stable.CheckpointBody}
		_, err := q.Door.Sign(q.ring.Signer(i), message.ReplicaID(i), vote)
		require.NoError(t, err)
		stable.Votes = append(stable.Votes, message.CertVote{Signer: vote.Signer, Seq: vote.Seq, Sig: vote.Sig})
	}
	return &message.EpochStatus{Epoch: 1, Cert: &message.EpochCert{Stable: stable, Members: next.List()}}
}

// enterEpoch begins epoch 1 with the same members, and makes that durable.
func (q *quartet) enterEpoch(t *testing.T) {
	q.receive(t, q.key(1), q.endOfEpoch(t, 0))
	q.setDurable(q.Validator().Epochs())
}

// Only a valid certificate begins an epoch, and only once. A claim without one gets a question (spec G11).
func TestOnlyACertificateBeginsAnEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, out := newLinkedQuartet(t, nil)
		begun := 0
		q.OnEpoch = func(*message.Door) { begun++ }
		valid, forged := q.endOfEpoch(t, 0), q.endOfEpoch(t, 0)
		forged.Cert.Stable.Votes[2].Sig[0]++

		q.receive(t, q.key(client), forged)
		q.receive(t, q.key(client), &message.EpochStatus{Epoch: 1})
		require.Zero(t, begun)
		require.Zero(t, only[*message.FetchEpoch](t, out).Epoch)

		q.receive(t, q.key(client), valid)
		q.receive(t, q.key(client), valid)
		require.Equal(t, 1, begun)
		require.Empty(t, out.kinds())
	})
}

// A replica that was removed stops soon, and does not give its links to members among which it has no place (spec G7).
func TestRemovedReplicaKeepsItsLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, _ := newLinkedQuartet(t, nil)

		q.receive(t, q.key(1), q.endOfEpoch(t, 1))

		require.EqualValues(t, 1, q.Validator().Members().Epoch())
		_, member := q.Peers.Member(q.key(0))
		require.True(t, member)
	})
}

// An introduction gives a certificate only to a member of the epoch that it ends (spec G11).
func TestWhatAnIntroductionTells(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, _ := newLinkedQuartet(t, nil)
		q.enterEpoch(t)
		at := func(epoch message.Epoch) []byte { return frameOf(t, &message.EpochStatus{Epoch: epoch}) }
		for name, c := range map[string]struct {
			peer           int
			received, want []byte
		}{
			"the first turn":          {client, nil, at(1)},
			"a member that is behind": {1, at(0), frameOf(t, q.endOfEpoch(t, 0))},
			"a stranger":              {client, at(0), nil},
			"the same epoch":          {1, at(1), nil},
			"a peer that is ahead":    {client, at(2), at(1)},
			"an empty turn":           {1, []byte{}, nil},
			"another kind":            {1, frameOf(t, new(message.Status)), nil},
			"a malformed turn":        {1, append(at(0), 0xff), nil},
		} {
			require.Equal(t, c.want, q.Introduce(q.key(c.peer), c.received), name)
		}
	})
}

// A forged certificate ends the introduction, so that a connection causes one failed verification at most. A replica
// that has stopped takes none (spec G11).
func TestIntroductionTakesOnlyValidCertificates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, _ := newLinkedQuartet(t, nil)
		forged := q.endOfEpoch(t, 0)
		forged.Cert.Stable.Votes[2].Sig[0]++
		require.Nil(t, q.Introduce(q.key(1), frameOf(t, forged)))

		q.Stop(nil)
		require.Nil(t, q.Introduce(q.key(1), frameOf(t, q.endOfEpoch(t, 0))))

		require.Zero(t, q.Validator().Members().Epoch())
	})
}
