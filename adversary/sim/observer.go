package sim

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// nodeConfig connects a node with the simulated process.
func (h *host) nodeConfig() node.Config {
	return node.Config{
		Core: h.config(), Statements: h.statements(), Known: h.w.isClient, Observer: observer{h}, SignRequest: h.signOwn,
		Sign:      func(m message.Signed) (message.Verified, error) { return h.w.validator.Sign(h.signer, h.id, m) },
		Validator: func() *message.Door { return h.validator },
		Arriving:  h.arriving,
		Advance: func(cert *message.EpochCert) error {
			if _, err := h.advance(&message.EpochStatus{Cert: cert}); err != nil && !h.faulty {
				h.w.fail("G6", fmt.Sprintf("replica %d ends its epoch with an invalid certificate: %v", h.at, err))
			}
			return nil
		},
	}
}

// observer shows the invariants what a node does within a turn.
type observer struct{ *host }

// Stepping implements node.Observer.
func (h observer) Stepping(_ clock.Instant, v message.Verified) {
	if v.FromClient() || v.From() != h.id {
		h.recall(v.Message())
	}
	if !h.faulty {
		h.w.oracle.onReceived(h.host, v)
	}
}

// Ticking implements node.Observer.
func (h observer) Ticking(now clock.Instant) {
	late := now.Sub(h.tickAt)
	h.w.Sometimes(timerLate, late > timerLateAfter)
	if late > pauseLeast && !h.faulty {
		h.w.oracle.onLate(h.host)
	}
}

// Switched implements node.Observer.
func (h observer) Switched(old *core.Core) {
	history := h.validator.Epochs()
	h.core, h.view, h.tickAt = h.node.Core(), 0, clock.Instant{}
	h.w.oracle.received[h.at].joining.switched = true
	h.recall(&history.Cert(history.Epoch() - 1).Stable) // the answer to a pull may have it (spec G10)
	h.w.Sometimes(switchedBehind, h.app.seq < history.Root().Seq)
	h.w.Sometimes(switchedInViewChange, old.Status().Target > old.Status().View)
	h.w.hashEvent(7, uint64(h.at), uint64(history.Epoch()))
	h.w.emit(Event{Kind: EventEpoch, Replica: h.at, Point: history.Root(), Epoch: history.Epoch()})
}

// LevelHeld implements node.Observer.
func (h observer) LevelHeld(why error) {
	if !h.faulty {
		h.w.fail("F3", fmt.Sprintf("replica %d makes an invalid statement: %v", h.at, why))
	}
}
