package tcp

import (
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"strings"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/internal/links"
)

// lane schedules the handshakes of accepted connections (spec D2). All clients share one lane and each member has its
// own, so no member waits for a client or for another member.
//
// A connection waits until it is at the front of the queue, and then its handshake begins. Source addresses take turns,
// because one that keeps the queue full could otherwise make all others wait beyond their timeout. A connection holds a
// permit only while it computes, so a peer that stalls occupies no processor. Under overload, the lane closes waiting
// connections, on which it has spent no work yet: those beyond its capacity, and those that have waited for
// Config.queueTimeout.
type lane struct {
	waiting, active stage
	front           chan struct{} // holds one element while a waiting connection is at the front of the queue
	permits         chan struct{} // holds one element for each handshake that computes
	ended           links.Signal  // raised when a handshake leaves the active stage

	signerOnce sync.Once
	signer     *signing.Lane // see Endpoint.signAccepted
}

// memberPendingMax bounds each stage of a member's lane. A correct member dials once at a time.
const memberPendingMax = 4

func newLane(pendingMax, permits int) *lane {
	return &lane{
		waiting: stage{max: pendingMax}, active: stage{max: pendingMax},
		front: make(chan struct{}, 1), permits: make(chan struct{}, permits), ended: links.NewSignal(),
	}
}

// begin waits until the handshake of a connection may begin, and takes a permit for it. If the active stage is full,
// begin evicts one of its handshakes, but only after that handshake has run for minAge.
func (l *lane) begin(ctx context.Context, a *pendingConn, minAge time.Duration) error {
	if evicted := a.stage.remove(a); evicted {
		return transport.ReasonPending
	}
	l.waiting.add(a)
	turn := l.waiting.turnOf(a.source)
	if err := a.acquire(ctx, turn); err != nil {
		return err
	}
	defer func() { <-turn }()
	if err := a.acquire(ctx, l.front); err != nil {
		return err
	}
	defer func() { <-l.front }()
	for wait := l.active.timeUntilEvictable(minAge); wait > 0; wait = l.active.timeUntilEvictable(minAge) {
		select {
		case <-l.ended:
		case <-time.After(wait):
		case <-a.evicted:
			return transport.ReasonPending
		case <-ctx.Done():
			return transport.ReasonPending
		}
	}
	if err := a.acquire(ctx, l.permits); err != nil {
		return err
	}
	if evicted := l.waiting.remove(a); evicted {
		<-l.permits
		return transport.ReasonPending
	}
	l.active.add(a)
	return nil
}

// acquire puts an element into a semaphore, unless the connection is evicted or ctx ends first.
func (a *pendingConn) acquire(ctx context.Context, semaphore chan<- struct{}) error {
	select {
	case semaphore <- struct{}{}:
		return nil
	case <-a.evicted:
		return transport.ReasonPending
	case <-ctx.Done():
		return transport.ReasonPending
	}
}

// TLS reveals the dialler's key only at the end of a handshake, which is too late to choose a lane. So a member offers
// a pass as a second application protocol in its first message. The pass consists of the member's key and its signature
// over the key that it dials. A pass only selects a lane and authenticates nothing.
const passPrefix = "twothirds/member/"

// passOf returns the pass that the holder of key shows to a member.
func passOf(key ed25519.PrivateKey, to transport.Peer) string {
	return formatPass(key.Public().(ed25519.PublicKey), ed25519.Sign(key, passBytes(to)))
}

func formatPass(public, signature []byte) string {
	return passPrefix + hex.EncodeToString(public) + hex.EncodeToString(signature)
}

func passBytes(to transport.Peer) []byte { return append([]byte(passPrefix), to[:]...) }

// laneOf returns the lane of a connection that offers these application protocols.
func (e *Endpoint) laneOf(protocols []string) *lane {
	if len(protocols) != 2 {
		return e.clientLane
	}
	digits, ok := strings.CutPrefix(protocols[1], passPrefix)
	pass, err := hex.DecodeString(digits)
	if !ok || err != nil || len(pass) != ed25519.PublicKeySize+ed25519.SignatureSize {
		return e.clientLane
	}
	key, signature := pass[:ed25519.PublicKeySize], pass[ed25519.PublicKeySize:]
	var own *lane
	e.table.RLock()
	if p := e.table.Peers[transport.Peer(key)]; p != nil {
		own = p.lane
	}
	e.table.RUnlock()
	if own == nil || !ed25519.Verify(key, passBytes(e.self), signature) {
		return e.clientLane
	}
	return own
}
