package peers

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/transport"
)

type refusing struct {
	transport.Endpoint
	counts map[transport.Reason]uint64
}

func (r refusing) Refused() map[transport.Reason]uint64 { return r.counts }
func (refusing) Links() []transport.Link                { return nil }

// Rejected and stalled connections are logged at most once a minute, and none goes uncounted (spec D2).
func TestOverloadIsLogged(t *testing.T) {
	s, _ := newSet(t, 0)
	log, counts := new(strings.Builder), map[transport.Reason]uint64{transport.ReasonDial: 1}
	s.net, s.Log = refusing{counts: counts}, slog.New(slog.NewTextHandler(log, nil))
	s.CheckLinks()
	require.Empty(t, log.String())

	counts[transport.ReasonPending] = 5
	s.CheckLinks()
	counts[transport.ReasonClientsFull] = 2
	s.CheckLinks()
	require.Contains(t, log.String(), "waiting_for_handshake=5 above_max_clients=0")
	require.Equal(t, 1, strings.Count(log.String(), "WARN"))

	s.checkOverload(s.overload.quietUntil)
	require.Contains(t, log.String(), "waiting_for_handshake=0 above_max_clients=2")

	counts[transport.ReasonStalled] = 596
	s.checkOverload(s.overload.quietUntil)
	s.checkOverload(s.overload.quietUntil)
	require.Equal(t, 1, strings.Count(log.String(), "connections=596"))
}
