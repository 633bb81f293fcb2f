package engine

import (
	"errors"

	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/pbft/internal/apply"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The executor looks results up only between blocks. If a link waited for that with each CERTIFY, a busy replica would
// sign one result per block for a gateway, and the gateway's requests would wait too. So if the key is in memory, links
// pass their claims to the certifier's goroutine, which has all that are waiting looked up together. An external signer
// is slower than the lookups, and has another queue (certifier.go).

// claimsMax bounds the claims that wait for a key in memory. Beyond it the links wait, and take turns.
const claimsMax = 512

// onCertify handles a client's request to have a result signed (spec X3).
func (e *Engine) onCertify(c apply.Claim) {
	if !signing.Local(e.Key) {
		e.certify([]apply.Claim{c}, false)
		return
	}
	select {
	case e.claims <- c:
	case <-e.Done():
	}
}

// runCertifier is the certifier's goroutine.
func (e *Engine) runCertifier() error {
	for claims := e.nextClaims(); claims != nil; claims = e.nextClaims() {
		e.certify(claims, true)
	}
	return nil
}

// nextClaims waits for claims to sign, and returns nil if the replica stops.
func (e *Engine) nextClaims() []apply.Claim {
	if !signing.Local(e.Key) {
		client, q := e.certifier.next()
		if q == nil {
			return nil
		}
		return []apply.Claim{{Client: client, Certify: *q}}
	}
	select {
	case first := <-e.claims:
		claims := []apply.Claim{first}
		for range len(e.claims) {
			claims = append(claims, <-e.claims)
		}
		return claims
	case <-e.Done():
		return nil
	}
}

// After these errors the client gets no answer now. It asks again.
var (
	errQueued    = errors.New("the question waits for the signer")
	errUnreached = errors.New("the state has not reached the block's epoch, so retired keys may have forged that block (spec G16)")
)

// certify answers claims. Unless maySign is set, it leaves those that need a new signature to the certifier.
func (e *Engine) certify(claims []apply.Claim, maySign bool) {
	sign := func(c apply.Claim, m *message.Result) error {
		history := e.pool.Door().Epochs()
		m.Epoch = history.Of(m.Seq)
		if !history.Through(m.Epoch).Members().Votes(e.Core.Self) {
			if news := e.Epochs().Announce(); news != nil {
				e.Peers.Tell(c.Client, news) // it asks the wrong members, so it may have missed a change
			}
			return apply.ErrNoVoter
		}
		if !e.Exec.HasReached(m.Epoch) {
			return errUnreached
		}
		if !maySign {
			e.certifier.put(c.Client, &c.Certify)
			return errQueued
		}
		_, err := e.Door.Sign(e.signer.results, e.Core.Self, m)
		return err
	}
	e.Exec.Certify(claims, sign, e.Peers.Tell)
}
