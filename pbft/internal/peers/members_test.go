package peers

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/transport"
)

type probing struct {
	transport.Endpoint
	calls []string
}

func (*probing) Links() []transport.Link { return nil }

func (p *probing) SetMembers(map[transport.Peer]string) error {
	p.calls = append(p.calls, "SetMembers")
	return nil
}

func (p *probing) Reachable() error {
	p.calls = append(p.calls, "Reachable")
	return nil
}

// If only a health check started the probe, the first one after a move would always fail.
func TestNewMembersStartTheProbe(t *testing.T) {
	s, _ := newSet(t, 0)
	other, _ := newSet(t, 0)
	net := new(probing)
	s.net = net
	s.SetMembers(other.members.Load())
	require.Equal(t, []string{"SetMembers", "Reachable"}, net.calls)
}

// resultless has a method SetMembers with another signature.
type resultless struct{ transport.Endpoint }

func (resultless) SetMembers(map[transport.Peer]string) {}

func TestUnusableSetMembersGetsAWarning(t *testing.T) {
	for name, c := range map[string]struct {
		net      transport.Endpoint
		warnings int
	}{
		"usable":          {new(probing), 0},
		"hidden":          {struct{ transport.Endpoint }{new(probing)}, 1},
		"other signature": {resultless{}, 1},
	} {
		var log strings.Builder
		other, _ := newSet(t, 0)
		s := New(other.Life, other.cfg, other.members.Load())
		s.Log = slog.New(slog.NewTextHandler(&log, nil))

		s.Connect(c.net)

		require.Equal(t, c.warnings, strings.Count(log.String(), "level=WARN"), name)
		require.Equal(t, c.warnings, strings.Count(log.String(), "SetMembers(map[transport.Peer]string) error"), name)
		require.NoError(t, s.Err(), name)
		require.True(t, s.AwaitConnect(), name)
	}
}
