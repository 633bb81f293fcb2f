package lock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/clock"
)

// Cluster executes operations on the replicated [Locks]. A [client.Client] implements it.
type Cluster interface {
	Do(ctx context.Context, op []byte) ([]byte, error)
	DoCertified(ctx context.Context, op []byte) (*cert.Proof, error)
}

// Lock is a client's handle for one named lock. It is not safe for concurrent use.
type Lock struct {
	cluster Cluster
	name    string
	length  time.Duration
	clock   clock.Clock

	number uint64
	stop   context.CancelFunc // stops the renewals
	done   chan struct{}
}

// New returns a handle for the named lock. The name has 1 to 64 bytes and no spaces. length is the lease, from 1 ms to
// 24 h: a holder that does not renew the lock for that long may lose it.
func New(cluster Cluster, name string, length time.Duration) *Lock {
	return &Lock{cluster: cluster, name: name, length: length, clock: clock.System()}
}

// Patience tracks the current holder's lease for a client that waits for a lock. The waiting client measures the lease
// on its own clock, so clocks need not be synchronized. The cluster does not enforce the wait. A client that skips it
// can deny others the lock, but it could also do so by never releasing the lock.
type Patience struct {
	held  Held
	since clock.Instant
}

// Saw records that the cluster reported h as the holder at time now. A new grant or a renewal restarts the wait.
func (p *Patience) Saw(now clock.Instant, h Held) {
	if h.Term != p.held.Term {
		p.held, p.since = h, now
	}
}

// InPlaceOf returns the term that the waiting client may take over at time now. It returns the zero Term if the
// holder's lease may still be valid.
func (p *Patience) InPlaceOf(now clock.Instant) Term {
	if p.held.Number == 0 || now.Sub(p.since) < p.held.Length {
		return Term{}
	}
	return p.held.Term
}

// Ends returns the time until which a holder may assume that it has the lock. The lease counts from asked, the time
// just before the lock or renew request was sent. It is shortened by 1% to allow for clock drift.
func Ends(asked clock.Instant, length time.Duration) clock.Instant {
	return asked.Add(length - length/100)
}

// Lock waits until it acquires the lock, and returns a fencing token for the guard of the protected resource. The lease
// is renewed in the background until Unlock, or until a renewal fails; see Done. If Lock returns an error, the lock may
// have been granted anyway; its lease then expires.
//
// A holder may call Lock again for a new token, as it must if a guard rejects the old one after a change of members.
// The new grant replaces its own without waiting for the lease.
func (l *Lock) Lock(ctx context.Context) (token []byte, err error) {
	if l.stop != nil {
		l.stop()
		<-l.done
	}
	var others Patience
	var instead Term
	for {
		asked := l.clock.Now()
		token, result, err := l.certified(ctx, op{"lock", l.name, l.length, instead})
		if err != nil {
			return nil, err
		}
		var number uint64
		if _, err := fmt.Sscanf(result, granted, &number); err == nil {
			if token != nil {
				l.hold(number, asked)
				return token, nil
			}
			instead = Term{number, 0} // the grant is ours but uncertified, so replace it with a new one
			continue
		}
		h, ok := holder(result)
		if !ok {
			return nil, fmt.Errorf("lock: cannot lock %q for %v: %s; the name or lease is invalid, or too many locks are held", l.name, l.length, result)
		}
		if h.Number == l.number {
			instead = h.Term
			continue
		}
		others.Saw(l.clock.Now(), h)
		if err := pause(ctx, min(l.length, h.Length)/20); err != nil {
			return nil, fmt.Errorf("lock: %s is still held under grant %d: %w", l.name, h.Number, err)
		}
		instead = others.InPlaceOf(l.clock.Now())
	}
}

// certified executes an operation and returns its result. If the result could not be certified, the token is nil.
func (l *Lock) certified(ctx context.Context, o op) (token []byte, result string, err error) {
	proof, err := l.cluster.DoCertified(ctx, []byte(o.String()))
	var unproven *client.UnprovenError
	switch {
	case err == nil:
		return proof.Bytes(), string(proof.Result()), nil
	case errors.As(err, &unproven) && ctx.Err() == nil:
		return nil, string(unproven.Result), pause(ctx, l.length/20)
	}
	return nil, "", err
}

// hold starts renewing the lease.
func (l *Lock) hold(number uint64, asked clock.Instant) {
	ctx, stop := context.WithCancel(context.Background())
	l.number, l.stop, l.done = number, stop, make(chan struct{})
	go l.renew(ctx, l.done, Ends(asked, l.length))
}

// renew renews the lease until ctx ends, a renewal fails, or the lease expires.
func (l *Lock) renew(ctx context.Context, done chan struct{}, ends clock.Instant) {
	defer close(done)
	renew := []byte(op{verb: "renew", name: l.name, Term: Term{Number: l.number}}.String())
	for pause(ctx, l.length/3) == nil {
		asked := l.clock.Now()
		within, cancel := context.WithTimeout(ctx, ends.Sub(asked))
		result, err := l.cluster.Do(within, renew)
		cancel()
		if err != nil || string(result) != "renewed" {
			return
		}
		ends = Ends(asked, l.length)
	}
}

// Number returns the number of the most recent grant that Lock obtained. A guard reports it when it rejects the token.
func (l *Lock) Number() uint64 { return l.number }

// Done returns a channel that is closed when the lock has been released or may have been lost. Call it only after Lock
// has succeeded. The channel is only a hint, because this process may be paused when the lease expires. Only the guard
// provides mutual exclusion.
func (l *Lock) Done() <-chan struct{} { return l.done }

// Unlock releases the lock. It does nothing if Lock has never succeeded. If Unlock fails, the lease expires.
func (l *Lock) Unlock(ctx context.Context) error {
	if l.stop == nil {
		return nil
	}
	l.stop()
	<-l.done
	_, err := l.cluster.Do(ctx, []byte(op{verb: "unlock", name: l.name, Term: Term{Number: l.number}}.String()))
	return err
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
