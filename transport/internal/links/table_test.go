package links_test

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/internal/links"
)

// unlinked is a peer that never has a link.
type unlinked struct{ links.Peer }

func (*unlinked) Queue() *links.Queue  { return nil }
func (*unlinked) Link() transport.Link { return transport.Link{} }
func (*unlinked) End(transport.Reason) {}

var (
	selfKey   = transport.Peer{}
	memberKey = transport.Peer{1}
	clientKey = transport.Peer{2}
	otherKey  = transport.Peer{3}
	bannedKey = transport.Peer{4}
)

const clientFrameBytes = 8

// tableOfTwo returns a table with one member, and one admitted client of at most two.
func tableOfTwo(t *testing.T) (table *links.Table[*unlinked], member, client *unlinked) {
	t.Helper()
	limits := transport.Limits{ClientsMax: 2, ClientFrameBytesMax: clientFrameBytes, ClientBacklogBytesMax: 1 << 20}
	cfg := transport.Config{Limits: limits, Admit: func(key transport.Peer) bool { return key != bannedKey }}
	table = links.NewTable(selfKey, cfg, false, func() *unlinked { return new(unlinked) })
	table.SetMembersLocked(map[transport.Peer]string{memberKey: ""})
	client, _, _ = table.AdmitLocked(clientKey, netip.Prefix{})
	require.NotNil(t, client)
	return table, table.Peers[memberKey], client
}

func TestRolesFollowTheMembers(t *testing.T) {
	table, member, client := tableOfTwo(t)

	require.Empty(t, table.SetMembersLocked(map[transport.Peer]string{selfKey: "", memberKey: "new"}))
	require.NotContains(t, table.Peers, selfKey)
	require.Same(t, member, table.Peers[memberKey])
	require.Equal(t, transport.Client, client.Role)

	changed := table.SetMembersLocked(map[transport.Peer]string{clientKey: ""})

	require.ElementsMatch(t, []*unlinked{member, client}, changed)
	require.Equal(t, transport.Member, client.Role)
	require.Equal(t, transport.Client, member.Role)
	require.Zero(t, table.Clients)
}

func TestFilterConcernsOnlyClients(t *testing.T) {
	table, member, client := tableOfTwo(t)

	rejected, err := table.SetClientsLocked(func(transport.Peer) bool { return false }, 0)

	require.NoError(t, err)
	require.Equal(t, []*unlinked{client}, rejected)
	admitted, _, _ := table.AdmitLocked(memberKey, netip.Prefix{})
	require.Same(t, member, admitted)
	for _, key := range []transport.Peer{clientKey, otherKey} {
		_, _, why := table.AdmitLocked(key, netip.Prefix{})
		require.Equal(t, transport.ReasonNotAdmitted, why)
	}
}

func TestAllowedClientKeepsItsPlace(t *testing.T) {
	for _, filter := range []func(transport.Peer) bool{nil, func(key transport.Peer) bool { return key == clientKey }} {
		table, _, client := tableOfTwo(t)

		rejected, err := table.SetClientsLocked(filter, 0)
		again, _, _ := table.AdmitLocked(clientKey, netip.Prefix{})

		require.NoError(t, err)
		require.Empty(t, rejected)
		require.Same(t, client, again)
		require.Equal(t, 1, table.Clients)
	}
}

func TestRefusedKeyGetsNoEntry(t *testing.T) {
	table, _, _ := tableOfTwo(t)
	_, err := table.SetClientsLocked(nil, 1)
	require.NoError(t, err)

	for key, want := range map[transport.Peer]transport.Reason{
		selfKey: transport.ReasonIdentity, bannedKey: transport.ReasonNotAdmitted, otherKey: transport.ReasonClientsFull,
	} {
		_, _, why := table.AdmitLocked(key, netip.Prefix{})

		require.Equal(t, want, why)
		require.NotContains(t, table.Peers, key)
	}
}

func TestAnyKeyIsAdmittedWithoutAFilter(t *testing.T) {
	cfg := transport.Config{Limits: transport.Limits{ClientsMax: 1, ClientFrameBytesMax: 1, ClientBacklogBytesMax: 1 << 20}}
	table := links.NewTable(selfKey, cfg, false, func() *unlinked { return new(unlinked) })

	admitted, _, _ := table.AdmitLocked(otherKey, netip.Prefix{})

	require.Equal(t, transport.Client, admitted.Role)
}

func TestNegativeLimitOfClientsIsRefused(t *testing.T) {
	table, _, _ := tableOfTwo(t)

	_, err := table.SetClientsLocked(nil, -1)

	require.Error(t, err)
	require.False(t, table.Full())
}

// A stranger may introduce itself only if it might be a new member, and only within bounds (spec G11).
func TestIntroductionIsBounded(t *testing.T) {
	table, _, _ := tableOfTwo(t)
	require.Nil(t, table.Introduction(otherKey, transport.ReasonNotAdmitted))
	table.SetIntroducer(nil)
	require.Nil(t, table.Introduction(otherKey, transport.ReasonNotAdmitted))
	table.SetIntroducer(func(_ transport.Peer, received []byte) []byte { return received })
	require.Nil(t, table.Introduction(otherKey, transport.ReasonIdentity))

	for _, why := range []transport.Reason{transport.ReasonNotAdmitted, transport.ReasonClientsFull} {
		turn := table.Introduction(otherKey, why)

		require.NotNil(t, turn(make([]byte, clientFrameBytes)))
		require.Nil(t, turn(make([]byte, clientFrameBytes+1)))
		for range 100 {
			turn([]byte{1})
		}
		require.Nil(t, turn([]byte{1}))
	}
}
