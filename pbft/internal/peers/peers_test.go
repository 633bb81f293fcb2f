package peers

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// Only a member's key with this cluster's id passes for a member. A client of another cluster is told the id.
func TestOnHello(t *testing.T) {
	own, otherData, other := message.Digest{}, message.Digest{0: 1}, message.Digest{0: 1, 31: 1}
	for name, c := range map[string]struct {
		member         bool
		cluster        message.Digest
		accepted, told bool
		reported       string
	}{
		"member":                    {member: true, cluster: own, accepted: true},
		"member with other data":    {member: true, cluster: otherData, reported: "with other initial data"},
		"member of another cluster": {member: true, cluster: other, reported: "has a different genesis: "},
		"client":                    {cluster: own},
		"client with other data":    {cluster: otherData, told: true},
	} {
		s, net := newSet(t, 3)
		s.Log = slog.New(slog.DiscardHandler)
		from := transport.Peer{7}
		if c.member {
			from = s.members.Load().At(0).Key
		}

		accepted := s.OnHello(from, &message.Hello{Cluster: c.cluster})

		require.Equal(t, c.accepted, accepted, name)
		require.Equal(t, c.told, net.sent[from] != nil, name)
		wrong := s.health.of(0).wrong
		if c.reported == "" {
			require.NoError(t, wrong, name)
		} else {
			require.ErrorContains(t, wrong, c.reported, name)
		}
	}
}

// A HELLO may arrive before the set has its endpoint, and the start may then fail.
func TestHelloBeforeAFailedStart(t *testing.T) {
	connected, _ := newSet(t, 3)
	s := New(connected.Life, connected.cfg, connected.members.Load())
	s.Stop(nil)

	require.False(t, s.OnHello(transport.Peer{7}, &message.Hello{Cluster: message.Digest{1}}))
}
