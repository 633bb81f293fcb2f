package message_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	. "github.com/twothirds-bft/twothirds/pbft/message"
)

// TestMembers (spec M1, V7): members are sorted by id, and each is primary in turn.
func TestMembers(t *testing.T) {
	list := []Member{{ID: 1<<32 - 1, Key: PublicKey{3}, Power: 2}, {ID: 0, Key: PublicKey{1}, Power: 1}, {ID: 1 << 31, Key: PublicKey{2}, Power: 1}}
	m, err := NewMembers(7, list)
	require.NoError(t, err)
	require.Equal(t, Epoch(7), m.Epoch())
	require.Equal(t, 3, m.Len())
	require.Equal(t, uint64(4), m.Quorums().Total())
	ids := []ReplicaID{0, 1 << 31, 1<<32 - 1}
	for i, id := range ids {
		require.Equal(t, id, m.At(i).ID)
		require.Equal(t, i, m.Index(id))
		require.Equal(t, id, m.Primary(View(i)))
		require.Equal(t, id, m.Primary(View(i)+3000))
	}
	many, err := NewMembers(7, append(list, Member{ID: 7, Key: PublicKey{4}, Power: 1}, Member{ID: 8, Key: PublicKey{5}, Power: 1}))
	require.NoError(t, err)
	for i := range many.Len() {
		require.Equal(t, many.At(i).ID, many.Primary(View(i)), "each leads")
	}
	require.Equal(t, -1, m.Index(5))

	other := slices.Clone(list)
	slices.Reverse(other)
	same, err := NewMembers(7, other)
	require.NoError(t, err)
	require.Equal(t, m.Digest(), same.Digest())
	list[0].Power = 9
	require.Equal(t, uint64(2), m.At(2).Power, "the list is the caller's")
}

// TestInvalidMembers (spec M1): NewMembers refuses invalid memberships.
func TestInvalidMembers(t *testing.T) {
	a, b := Member{ID: 1, Key: PublicKey{1}, Power: 1}, Member{ID: 2, Key: PublicKey{2}, Power: 1}
	for name, list := range map[string][]Member{
		"none":      nil,
		"same id":   {a, {ID: 1, Key: PublicKey{2}, Power: 1}},
		"same key":  {a, b, {ID: 3, Key: PublicKey{1}, Power: 1}},
		"no power":  {a, {ID: 2, Key: PublicKey{2}}},
		"too much":  {a, {ID: 2, Key: PublicKey{2}, Power: 1 << 53}},
		"overflows": {a, {ID: 2, Key: PublicKey{2}, Power: 1<<64 - 1}},
	} {
		_, err := NewMembers(0, list)
		require.ErrorIs(t, err, ErrMembers, name)
		_, _, err = (&Genesis{Members: list}).Cluster()
		require.ErrorIs(t, err, ErrMembers, name)
		_, err = (&Genesis{Members: list}).Epochs(nil, nil)
		require.ErrorIs(t, err, ErrMembers, name)
	}
}

// An address has at most 255 characters, which are printable ASCII and no spaces.
func TestMemberAddresses(t *testing.T) {
	for address, want := range map[string]error{
		"": nil, "!host~:1": nil, strings.Repeat("a", 255): nil,
		"a b": ErrMembers, "a\n": ErrMembers, "a\x7f": ErrMembers, "é": ErrMembers, strings.Repeat("a", 256): ErrMembers,
	} {
		_, err := NewMembers(1, []Member{{ID: 1, Power: 1, Address: address}})
		require.ErrorIs(t, err, want, "%q", address)
	}
}

// Only members with power vote. SNAPSHOTs and RESULTs need f+1 of them, and other votes a quorum (spec G2, X3).
func TestVotersAndThresholds(t *testing.T) {
	m := newFixture(t, 1, 1, 1, 1, 0).members
	require.True(t, m.Votes(memberID(0)))
	require.False(t, m.Votes(memberID(4)))
	require.False(t, m.Votes(memberID(outsider)))
	for kind, power := range map[Kind]uint64{KindSnapshot: 2, KindResult: 2, KindPrepare: 3, KindCommit: 3, KindCheckpoint: 3, KindViewChange: 3} {
		require.Equal(t, power, m.Needed(kind), kind)
	}
}

// TestGenesis (spec D3): the cluster id covers every field of the genesis.
func TestGenesis(t *testing.T) {
	base := Genesis{Name: "bank", Interval: 128, Members: []Member{{ID: 1, Key: PublicKey{1}, Power: 1}, {ID: 2, Key: PublicKey{2}, Power: 1}}}
	seen := map[Digest]string{}
	for name, change := range map[string]func(g *Genesis){
		"base": func(*Genesis) {}, "name": func(g *Genesis) { g.Name = "bang" }, "longer name": func(g *Genesis) { g.Name += "\x00" },
		"interval": func(g *Genesis) { g.Interval++ }, "unsigned": func(g *Genesis) { g.Unsigned = true },
		"id": func(g *Genesis) { g.Members[1].ID++ }, "key": func(g *Genesis) { g.Members[1].Key[0]++ },
		"power": func(g *Genesis) { g.Members[1].Power++ }, "fewer": func(g *Genesis) { g.Members = g.Members[:1] },
		"sessions": func(g *Genesis) { g.Sessions = 5 }, "session window": func(g *Genesis) { g.SessionWindow = 5 }, "reply bytes": func(g *Genesis) { g.ReplyBytes = 5 },
	} {
		g := base
		g.Members = slices.Clone(base.Members)
		change(&g)
		id, members, err := g.Cluster()
		require.NoError(t, err)
		require.Zero(t, members.Epoch())
		require.Empty(t, seen[id], name)
		require.False(t, id.IsZero())
		seen[id] = name
	}
}

// A genesis in which the largest operation does not fit into a block is refused: each primary would propose it, and no
// replica could accept the block.
func TestLargestOperationFitsIntoBlock(t *testing.T) {
	g := Genesis{Interval: 128, Members: []Member{{ID: 1, Power: 1}}, OpBytes: 1000}
	alone := sizeAlone(t, g.OpBytes)
	g.BlockBytes = alone
	_, _, err := g.Cluster()
	require.NoError(t, err)
	g.BlockBytes = alone - 1
	_, _, err = g.Cluster()
	require.ErrorIs(t, err, ErrMembers)
}

// sizeAlone returns the size of a block with one signed operation of n bytes.
func sizeAlone(t *testing.T, n int) int {
	raw := AppendBatch(nil, []Request{{Session: SessionID{Seq: 1}, Number: 1, Op: make([]byte, n), Sig: make([]byte, SignatureSize)}})
	_, err := ParseBatch(raw)
	require.NoError(t, err)
	return len(raw)
}

// TestOrders: ranks are ordered by epoch, view and seq (spec N3), sessions by the position of their opening.
func TestOrders(t *testing.T) {
	ranks := []Rank{{}, {Seq: 9}, {View: 1}, {View: 1, Seq: 1}, {View: 2}, {Epoch: 1}, {Epoch: 1, View: 0, Seq: 3}}
	sessions := []SessionID{{}, {Pos: 1}, {Seq: 1}, {Seq: 1, Pos: 1 << 31}, {Seq: 1 << 63}}
	for i := range ranks {
		for j := range ranks {
			require.Equal(t, slices.Compare([]int{i}, []int{j}), ranks[i].Compare(ranks[j])) // M18
		}
	}
	for i := range sessions {
		for j := range sessions {
			require.Equal(t, slices.Compare([]int{i}, []int{j}), sessions[i].Compare(sessions[j]))
		}
	}
}

// TestNames: String methods return the names in traces.
func TestNames(t *testing.T) {
	names := map[string]bool{}
	for k := KindPrePrepare; k < KindCount; k++ {
		names[k.String()] = true
	}
	require.Len(t, names, int(KindCount)-1)
	require.Equal(t, "KIND-0 KIND-42 KIND-255", fmt.Sprint(Kind(0), " ", KindCount, " ", Kind(255)))
	require.Equal(t, "PRE-PREPARE", KindPrePrepare.String())
	require.Equal(t, "7/2/9", Rank{Epoch: 7, View: 2, Seq: 9}.String())
	require.Equal(t, "9:0102000000000000", Point{Seq: 9, Chain: Digest{1, 2}}.String())
}

// TestChain (spec B1): a chain digest identifies the block and all blocks before it.
func TestChain(t *testing.T) {
	root := Root(cluster)
	require.Zero(t, root.Seq)
	require.NotEqual(t, root, Root(Digest{}))
	c := newChain(root, 5, 1)
	require.Equal(t, c.at(5).Chain, Fold(c.at(2).Chain, c.links(2, 5)))
	require.Equal(t, c.at(3).Chain, Fold(c.at(3).Chain, nil))
	pp := &PrePrepare{Parent: c.at(2).Chain, Header: c.headers[2]}
	require.Equal(t, c.at(3), pp.Point())
	d := c.headers[0].Digest()
	for name, change := range map[string]func(h *Header){
		"epoch": func(h *Header) { h.Epoch++ }, "view": func(h *Header) { h.View++ }, "seq": func(h *Header) { h.Seq++ },
		"kind": func(h *Header) { h.PayloadKind++ }, "hash": func(h *Header) { h.PayloadHash++ },
		"size": func(h *Header) { h.PayloadSize++ }, "digest": func(h *Header) { h.PayloadDigest[31]++ },
	} {
		h := c.headers[0]
		change(&h)
		require.NotEqual(t, d, h.Digest(), name)
	}
}

// A genesis with a negative limit is refused.
func TestNegativeLimits(t *testing.T) {
	for _, g := range []Genesis{{OpBytes: -1}, {BlockBytes: -1}, {Sessions: -1}, {ReplyBytes: -1}} {
		g.Interval, g.Members = 128, []Member{{ID: 1, Power: 1}}

		_, _, err := g.Cluster()

		require.ErrorContains(t, err, "must not be negative")
	}
}

// Two cluster ids tell whether their geneses differ in nothing but the initial data.
func TestOtherInitialData(t *testing.T) {
	id := func(name, data string) Digest {
		g := Genesis{Name: name, Interval: 128, Members: []Member{{ID: 1, Power: 1}}, InitialData: data}
		id, _, err := g.Cluster()
		require.NoError(t, err)
		return id
	}

	require.True(t, OtherInitialData(id("bank", "a"), id("bank", "b")))
	require.False(t, OtherInitialData(id("bank", "a"), id("bank", "a")))
	require.False(t, OtherInitialData(id("bank", "a"), id("shop", "b")))
}
