package tcp

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/transport"
)

// memberCalls bounds the calls of Config.Signer for connections to members, and separately for those from members.
// Further handshakes wait here, where they can give up, and not inside the signer.
const memberCalls = 4

var errSignerBusy = fmt.Errorf("%w: %w", crypto.ErrSigner, errors.New("it is busy with other handshakes"))

// identityOf returns the identity of a valid configuration that has its defaults.
func identityOf(cfg *Config) (*identity, error) {
	if cfg.Signer == nil {
		return newIdentity(cfg.Key, cfg.InsecurePlaintext)
	}
	signer, err := crypto.NewExternalSigner(cfg.Signer)
	if err != nil {
		return nil, fmt.Errorf("%w: Signer: %w", transport.ErrConfig, err)
	}
	// Nobody checks the signature in a certificate. Another key makes it, so that an endpoint can start while its
	// signer is down.
	_, issuer, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	id, err := issueIdentity(signer.Public(), issuer, cfg.InsecurePlaintext)
	if err != nil {
		return nil, err
	}
	id.signer, id.dials = signer, signing.NewLane(signer, nil, memberCalls)
	id.accepts, id.queueTimeout = make(chan struct{}, memberCalls), cfg.queueTimeout()
	return id, nil
}

// signFunc signs one handshake with an external signer (spec D4).
type signFunc func(msg []byte) ([]byte, error)

// configWith returns the TLS configuration for a handshake. With a key in memory, sign is not used.
func (id *identity) configWith(sign signFunc) *tls.Config {
	if id.signer == nil {
		return id.config
	}
	config := id.config.Clone()
	config.Certificates = []tls.Certificate{{
		Certificate: config.Certificates[0].Certificate, PrivateKey: signing.Standard(signing.Func{Key: id.self, Do: sign}),
	}}
	return config
}

// signDialled signs the handshake of a dialled connection, unless its turn comes too late (spec D2).
func (id *identity) signDialled(ctx context.Context, msg []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, id.queueTimeout)
	defer cancel()
	sig, err := id.dials.Sign(ctx, msg)
	if err != nil && !errors.Is(err, crypto.ErrSigner) {
		err = errSignerBusy
	}
	return sig, err
}

// signAccepted signs the handshake of a connection that is active in l, unless ctx ends before its turn. A server signs
// before it learns who has dialled, so anyone can cause these signatures (spec D2, D4).
func (e *Endpoint) signAccepted(ctx context.Context, l *lane, a *pendingConn, msg []byte) ([]byte, error) {
	<-l.permits // handshakes that have their signatures must be able to finish meanwhile
	defer func() { l.permits <- struct{}{} }()
	turn := l.active.turnOf(a.source)
	if err := a.acquire(ctx, turn); err != nil {
		return nil, err
	}
	defer func() { <-turn }()
	release := func() {}
	l.signerOnce.Do(func() { l.signer = signing.NewThrottledLane(e.identity.signer, nil) })
	sig, err := l.signer.SignAfter(ctx, msg, func() error {
		if l != e.clientLane {
			if err := a.acquire(ctx, e.identity.accepts); err != nil {
				return err
			}
			release = func() { <-e.identity.accepts }
		}
		if evicted := l.active.renew(a); evicted {
			return transport.ReasonPending
		}
		return nil
	})
	release()
	switch {
	case err == nil:
		return sig, e.restartDeadline(a.raw)
	case errors.Is(err, crypto.ErrSigner):
		return nil, err
	}
	return nil, transport.ReasonPending
}

// passFor returns the pass that this member shows to p. An external signer is asked for it only once.
func (e *Endpoint) passFor(ctx context.Context, p *peer) (string, error) {
	if e.identity.signer == nil {
		return passOf(e.cfg.Key, p.Key), nil
	}
	if pass := p.pass.Load(); pass != nil {
		return *pass, nil
	}
	sig, err := e.identity.dials.Sign(ctx, passBytes(p.Key))
	if err != nil {
		return "", err
	}
	pass := formatPass(e.self[:], sig)
	p.pass.Store(&pass)
	return pass, nil
}
