package reset

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// One peer has all that is needed. The reset may go on only if the second one has it too.
func TestOnePeerDoesNotSuffice(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "net")
	require.NoError(t, twothirds.Testnet{Addresses: []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3", "127.0.0.1:4"}, Interval: 4}.Write(dir))
	cert := message.SnapshotCert{Seq: 8, Root: message.Digest{1}}
	var peers []*setup.Node
	for id := range message.ReplicaID(2) {
		n, err := setup.ReadNode(filepath.Join(dir, fmt.Sprint("replica", id), "node.toml"))
		require.NoError(t, err)
		vote := &message.Snapshot{Seq: cert.Seq, Root: cert.Root}
		_, err = backup.Validator(&n.Genesis, n.Epochs).Sign(n.Key, id, vote)
		require.NoError(t, err)
		cert.Votes = append(cert.Votes, message.CertVote{Signer: id, Seq: cert.Seq, Sig: vote.Sig})
		peers = append(peers, n)
	}
	for name, spoil := range map[string]func(*message.Holds, *message.EpochStatus){
		"complete":           func(*message.Holds, *message.EpochStatus) {},
		"no snapshot":        func(h *message.Holds, _ *message.EpochStatus) { h.Snapshots = nil },
		"forged certificate": func(h *message.Holds, _ *message.EpochStatus) { h.Snapshots[0].Root[0]++ },
		"gap in the log":     func(h *message.Holds, _ *message.EpochStatus) { h.First++ },
		"lagging":            func(_ *message.Holds, s *message.EpochStatus) { s.Executed-- },
		"earlier generation": func(_ *message.Holds, s *message.EpochStatus) { s.Again-- },
		"unknown epoch":      func(_ *message.Holds, s *message.EpochStatus) { s.Epoch++ },
	} {
		c := newCensus(peers[0].Cluster, demand{block: 10, again: 1})
		for i, peer := range peers {
			holds := &message.Holds{First: 9, Snapshots: []message.SnapshotCert{cert}}
			status := &message.EpochStatus{Answer: true, Executed: 10, Again: 1}
			if i == 1 {
				spoil(holds, status)
			}
			c.take(peer.Public, holds)
			c.take(peer.Public, status)
		}

		_, enough := c.holders()

		require.Equal(t, name == "complete", enough, name)
	}
}

func TestSilenceIsNoWholeLog(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "net")
	require.NoError(t, twothirds.Testnet{Addresses: []string{"127.0.0.1:1"}}.Write(dir))
	n, err := setup.ReadNode(filepath.Join(dir, "replica0", "node.toml"))
	require.NoError(t, err)
	c := newCensus(n.Cluster, demand{block: 10})

	c.take(n.Public, &message.EpochStatus{Answer: true, Executed: 10})
	c.take(n.Public, &message.Blocks{})
	require.False(t, c.supplies(c.peers[n.Public]))

	c.take(n.Public, &message.Blocks{Blocks: make([]message.BlockData, 1)})
	require.True(t, c.supplies(c.peers[n.Public]))
}

func TestCompactedPeerCannotPlaceABlockAboveTheBackup(t *testing.T) {
	c := newCensus(setup.Cluster{}, demand{unplaced: message.Point{Seq: 10, Chain: message.Digest{1}}})
	compacted := answers{holds: message.Holds{First: 11}}
	require.True(t, c.places(compacted))

	c.Genesis.Origin = &message.Origin{Block: 9}
	require.False(t, c.places(compacted))
}
