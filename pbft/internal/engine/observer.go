package engine

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// observer passes what the node does to the log, the metrics and the health checks.
type observer struct{ *Engine }

// Stepping implements node.Observer.
func (e observer) Stepping(now clock.Instant, v message.Verified) {
	switch m := v.Message().(type) {
	case *message.Requests:
		e.meter.onRequests(now, m.List)
	case *message.Status:
		if !v.FromClient() {
			e.health.Hear(now, v.From(), m)
		}
	}
}

// Ticking implements node.Observer.
func (observer) Ticking(clock.Instant) {}

// Switched implements node.Observer.
func (e observer) Switched(old *core.Core) {
	e.meter.onStatus(&Status{Core: old.Progress(), Left: old.Left()}) // the next core forgets the views that were left in this turn
	e.logged = 0
	e.Peers.SetView(0)
	members := e.node.Core().Members()
	e.Log.Info("epoch began", "epoch", members.Epoch(), "after_block", e.pool.Door().Epochs().Through(members.Epoch()).Root().Seq, "members", members.Len(),
		"f", members.Quorums().F(), "own_power", members.At(members.Index(e.Core.Self)).Power)
}

// LevelHeld implements node.Observer.
func (e observer) LevelHeld(why error) {
	e.Log.Error("the next feature level cannot begin, because the members' confirmations do not fit into a block", "err", why)
}

func (e *Engine) observeOutput(out *core.Output) {
	for _, x := range out.Evidence {
		e.Log.Warn("evidence", "culprit", x.Culprit, "kind", uint8(x.Kind), "view", x.View(), "signed", x.Kind.Proves())
	}
	for i := range out.Persist {
		if stable, ok := out.Persist[i].Message.(*message.CheckpointCert); ok {
			e.Origin.OnStable(stable)
		}
	}
	e.meter.onOutput(e.Clock.Now(), out)
	e.meter.onDecided(e.node.Core().Members(), out.Execute)
}
