package engine

import (
	"context"
	"runtime"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// submitSlots returns the semaphore for the calls of Submit, or nil for an external signer, which has its own limit.
//
// One block can wake a thousand callers. If they signed and verified on every processor, the readers of the links would wait for
// all of them, and so would the requests of other clients (spec D4).
func submitSlots(key crypto.Signer) chan struct{} {
	if !signing.Local(key) {
		return nil
	}
	return make(chan struct{}, max(1, runtime.GOMAXPROCS(0)-1))
}

// Submit signs a request of this process and gives it to the loop. If it returns an error the request was not sent.
func (e *Engine) Submit(ctx context.Context, q message.Request) error {
	v, err := e.signOwn(ctx, q)
	if err != nil {
		return err
	}
	select {
	case e.inbox <- v:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-e.Done():
		return e.Err()
	}
}

// signOwn signs and verifies a request in a slot. The slot is free again before the request waits for the inbox, where a
// few slots would otherwise compete with all links.
func (e *Engine) signOwn(ctx context.Context, q message.Request) (message.Verified, error) {
	if e.submitting != nil {
		select {
		case e.submitting <- struct{}{}:
			defer func() { <-e.submitting }()
		case <-ctx.Done():
			return message.Verified{}, ctx.Err()
		case <-e.Done():
			return message.Verified{}, e.Err()
		}
	}
	m := &struct {
		message.Requests
		one [1]message.Request // shares the allocation
	}{one: [1]message.Request{q}}
	m.List, m.one[0].Client = m.one[:], e.Key.Public()
	m.one[0].ByDigest = q.Long() && e.executedLevel.Load() >= message.DigestLevel
	if err := e.Door.SignRequest(e.signer.forRequest(ctx), &m.one[0]); err != nil {
		return message.Verified{}, err
	}
	return e.verifyOwn(ctx, &m.Requests)
}

// verifyOwn verifies requests of this replica. If it has been removed, it waits for the stop that follows.
func (e *Engine) verifyOwn(ctx context.Context, m *message.Requests) (message.Verified, error) {
	door := e.pool.Door()
	if door.Members().Index(e.Core.Self) >= 0 {
		return door.Verify(e.Core.Self, m)
	}
	select {
	case <-ctx.Done():
		return message.Verified{}, ctx.Err()
	case <-e.Done():
		return message.Verified{}, e.Err()
	}
}
