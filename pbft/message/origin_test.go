package message

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The cluster id covers every field of the origin (spec K5), and the chain begins at a checkpoint above the backup, at
// a point that differs from block 0 (spec K6).
func TestOrigin(t *testing.T) {
	members := []Member{{ID: 0, Key: PublicKey{1}, Power: 1}}
	ids := map[Digest]bool{}
	for root, o := range map[Seq]*Origin{
		0:  nil,
		8:  {Cluster: Digest{1}, Block: 0, Backup: Digest{2}, Founders: members},
		16: {Cluster: Digest{1}, Block: 8, Backup: Digest{2}, Founders: members},
	} {
		g := Genesis{Interval: 8, Members: members, Origin: o}
		history, err := g.Epochs(nil, nil)
		require.NoError(t, err)
		require.Equal(t, root, history.Root().Seq)
		require.Equal(t, o == nil, history.Root().Chain == Root(history.Cluster()).Chain)
		ids[history.Cluster()] = true
	}
	for _, o := range []*Origin{
		{Cluster: Digest{1}, Block: 8, Backup: Digest{2}, Nonce: Digest{1}, Founders: members},
		{Cluster: Digest{3}, Block: 8, Backup: Digest{2}, Founders: members},
		{Cluster: Digest{1}, Block: 8, Backup: Digest{3}, Founders: members},
		{Cluster: Digest{1}, Block: 8, Backup: Digest{2}, Founders: []Member{{ID: 0, Key: PublicKey{2}, Power: 1}}},
	} {
		id, _, err := (&Genesis{Interval: 8, Members: members, Origin: o}).Cluster()
		require.NoError(t, err)
		ids[id] = true
	}
	require.Len(t, ids, 7)

	for _, o := range []*Origin{{Founders: members}, {Cluster: Digest{1}, Backup: Digest{2}}, {Cluster: Digest{1}, Block: 1 << 63, Backup: Digest{2}, Founders: members}} {
		_, _, err := (&Genesis{Interval: 8, Members: members, Origin: o}).Cluster()
		require.ErrorIs(t, err, ErrMembers)
	}
}

// An origin must name both the cluster and the backup (spec K5).
func TestIncompleteOrigin(t *testing.T) {
	members := []Member{{Power: 1}}
	for _, o := range []*Origin{{Cluster: Digest{1}, Founders: members}, {Backup: Digest{2}, Founders: members}} {
		g := Genesis{Interval: 8, Members: members, Origin: o}

		_, _, err := g.Cluster()

		require.ErrorIs(t, err, ErrMembers)
	}
}

// Only a restored cluster has founders other than its members, and a root above block 0 (spec K6, K7).
func TestFoundersAndRoot(t *testing.T) {
	members, founders := []Member{{ID: 1}}, []Member{{ID: 2}}
	origin := &Origin{Block: 8, Founders: founders}
	for name, row := range map[string]struct {
		genesis  Genesis
		founders []Member
		root     Seq
	}{
		"new":                   {Genesis{Interval: 8, Members: members}, members, 0},
		"restored":              {Genesis{Interval: 8, Members: members, Origin: origin}, founders, 16},
		"restored, no interval": {Genesis{Members: members, Origin: origin}, founders, 0},
	} {
		require.Equal(t, row.founders, row.genesis.Founders(), name)
		require.Equal(t, row.root, row.genesis.RootSeq(), name)
	}
}
