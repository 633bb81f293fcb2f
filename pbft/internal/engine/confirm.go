package engine

import (
	"context"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

const (
	// confirmEvery is the least time between two signatures for one step.
	confirmEvery = time.Second
	// confirmedMax bounds the cache, which is emptied when it is full. Only steps that a quorum has signed get into it.
	confirmedMax = 64
)

// confirmations is the cache of this member's signatures for steps, so that questions cannot exhaust its signer (spec
// D4).
type confirmations struct {
	turn   chan struct{} // holds a token while a goroutine uses the cache
	signed map[message.Digest]confirmed
}

type confirmed struct {
	message.Confirmation
	at clock.Instant
}

// confirm answers FETCH-CONFIRMATION in the goroutine that reads the client's link. The step is valid in the given
// epoch (spec G14).
func (e *Engine) confirm(client transport.Peer, epoch message.Epoch, step *message.Change) {
	if !e.Peers.AwaitConnect() {
		return
	}
	e.mu.Lock()
	self := e.published.confirmer
	e.mu.Unlock()
	self.Fixed = !e.Peers.CanChange()
	a := self.Answer(e.Door.Cluster(), epoch, step)
	if a.Obstacle == 0 && e.signConfirmation(&a) != nil {
		a = message.Confirmation{Step: a.Step, Obstacle: message.ObstacleSigner}
	}
	e.Peers.Tell(client, &a)
}

// signConfirmation signs a confirmation, or replaces it by an equal or a recent one.
func (e *Engine) signConfirmation(a *message.Confirmation) (err error) {
	ctx, cancel := context.WithTimeout(e.Context(), signing.Timeout)
	defer cancel()
	c := &e.confirmations
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if old, ok := c.signed[a.Step]; ok && (old.Last == a.Last || e.Clock.Now().Sub(old.at) < confirmEvery) {
		*a = old.Confirmation
		return nil
	}
	if a.Sig, err = e.signer.confirmations.Sign(a.AppendSigned(nil)); err != nil {
		return err
	}
	if len(c.signed) == confirmedMax {
		clear(c.signed)
	}
	c.signed[a.Step] = confirmed{*a, e.Clock.Now()}
	return nil
}
