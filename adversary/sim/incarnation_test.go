package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// hasty pretends that a replica executes an undecided block when it restarts.
type hasty struct{}

func (hasty) Name() string       { return "hasty" }
func (hasty) AtEnd(*World) error { return nil }

func (hasty) OnEvent(w *World, e Event) error {
	if e.Kind == EventBoot && e.At > 0 {
		w.oracle.checkDurable(w.hosts[e.Replica], message.Point{Seq: 1})
	}
	return nil
}

func TestViolationCountsIncarnationsByStarts(t *testing.T) {
	sc := Scenario{Heal: clock.Second, Crashes: []Crash{{Replica: 1, At: clock.Microsecond, Down: clock.Microsecond}}}

	r := Play(sc, WithInvariant(hasty{}))

	require.ErrorContains(t, r.Failure, "replica 1 (incarnation 2) ")
}
