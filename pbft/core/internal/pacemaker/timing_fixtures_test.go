package pacemaker

import (
	"testing"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/peers"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/pool"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// timingPolicy tells a pacemaker of the views that its kernel leaves.
type timingPolicy struct {
	parttest.Silent

	pacemaker *Pacemaker
}

func (p timingPolicy) Leaving(why *message.Leave) { p.pacemaker.OnLeaving(why) }
func (p timingPolicy) Retargeted()                { p.pacemaker.Restart() }

// newTimedBackup returns the pacemaker of member 3 of four, whose timeout lies between a second and a minute. Its clock
// is at second 1.
func newTimedBackup(t *testing.T) *Pacemaker {
	t.Helper()
	r := parttest.Start(t, parttest.Options{N: 4, Self: 3})
	r.Floor, r.Cap = clock.Second, 60*clock.Second
	table := peers.New(r.Env, nil)
	pending := pool.New(r.Env, table, pool.Config{}, nil)
	c := New(r.Env, table, pending, TermFloors*r.Floor, kernel.Start{Bootstrap: true}, nil)
	r.Hook.Policy = timingPolicy{pacemaker: c}
	return c
}

func timingSecond(n int) clock.Instant { return clock.At(int64(n) * int64(clock.Second)) }
