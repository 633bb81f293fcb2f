package transfer

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

func keeperWith(t *testing.T, here ...Own) *Keeper {
	t.Helper()
	return NewKeeper(KeeperConfig{Members: fourVoters(t), Interval: 8}, here, nil)
}

// castVotes has members vote for a root of the snapshot of block 16.
func castVotes(k *Keeper, root message.Digest, signers ...message.ReplicaID) {
	for _, id := range signers {
		k.Vote(&message.Snapshot{Epoch: 1, Seq: 16, Root: root, Signer: id})
	}
}

// Spec C3: a certificate is built once, from the votes for its root. Later votes cause no further report or write.
func TestCertificateLeavesOutOtherRoots(t *testing.T) {
	k := keeperWith(t, Own{Seq: 16, Root: firstOffer.Root})

	castVotes(k, otherOffer.Root, 3)
	castVotes(k, firstOffer.Root, 0, 1, 2)

	require.Len(t, k.out.Store, 1)
	require.Equal(t, []message.CertVote{{Signer: 0, Seq: 16}, {Signer: 1, Seq: 16}}, k.out.Store[0].Votes)
	require.Len(t, k.out.Differ, 2)
	require.Len(t, k.Votes(nil), 1, "only its own vote is repeated")
}

// Spec C3: a snapshot that is being written has no root yet, so no votes certify it.
func TestUnwrittenSnapshotIsNotCertified(t *testing.T) {
	k := keeperWith(t)
	k.begin(16, false)

	castVotes(k, message.Digest{}, 1, 2)

	require.Empty(t, k.out.Store)
}

// Spec G9, C8: a new certificate for an old snapshot does not replace one that was lost.
func TestRenewedCertificateReplacesNoSnapshot(t *testing.T) {
	k := keeperWith(t, Own{Seq: 16, Root: firstOffer.Root, Cert: &message.SnapshotCert{Seq: 16}})
	k.lost = true

	castVotes(k, firstOffer.Root, 1, 2)

	require.Len(t, k.out.Store, 1)
	require.True(t, k.lost)
}

// Spec C3: the report of an older checkpoint does not unsettle a snapshot.
func TestStableCheckpointNeverFalls(t *testing.T) {
	k := keeperWith(t, Own{Seq: 16})

	k.Stable(32)
	k.Stable(24)

	require.True(t, k.settled(k.find(16)))
}
