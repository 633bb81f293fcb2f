// Package signing adds timeouts and throttling to external signers, such as an HSM or a KMS, which may be slow, fail,
// hang or panic (spec D4). The engine, the client and the TCP transport use it for every key that is not in memory.
//
// Each call of a signer has its own goroutine, which outlives its caller only if the call hangs.
package signing

import (
	"bytes"
	"context"
	stdcrypto "crypto"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
)

// Timeout is how long a call of a signer may take before it is abandoned.
const Timeout = 5 * time.Second

const (
	// callsMax bounds the calls of a lane that have not returned. At the limit, the lane fails without calling.
	callsMax = 1024
	// pauseMax bounds the pause of a throttled lane, and pauseFailed is its least pause after a failure.
	pauseMax, pauseFailed = time.Second, 100 * time.Millisecond
)

// ErrTimeout is the failure of a signer that hangs.
var ErrTimeout = failure("no answer within %v", Timeout)

// failure returns an error that matches crypto.ErrSigner, and whose innermost error is the cause.
func failure(format string, args ...any) error {
	return fmt.Errorf("%w: %w", crypto.ErrSigner, fmt.Errorf(format, args...))
}

// Local reports whether a key is in memory, so that it never fails or waits and needs no Lane.
func Local(key crypto.Signer) bool {
	switch key.(type) {
	case *crypto.PrivateKey, interface{ inMemory() }:
		return true
	}
	return false
}

// InMemory is embedded by a wrapper of a key in memory that should count as Local, as in a benchmark.
type InMemory struct{}

func (InMemory) inMemory() {}

// Lane limits how much of a signer one purpose can use. It is safe for concurrent use.
type Lane struct {
	key       crypto.Signer
	verifier  crypto.Verifier
	throttled bool
	slots     chan clock.Instant // one element for each call that may begin, and the time from which it may
	calls     atomic.Int32       // that have not returned, including abandoned ones
}

// NewLane returns a lane that makes up to width calls at a time. It checks each signature with verifier, unless that is
// nil.
func NewLane(key crypto.Signer, verifier crypto.Verifier, width int) *Lane {
	l := &Lane{key: key, verifier: verifier, slots: make(chan clock.Instant, width)}
	for range width {
		l.slots <- clock.Instant{}
	}
	return l
}

// NewThrottledLane returns a lane for signatures that others can ask for at will. It makes one call at a time, and then
// pauses for as long as the call took. So it yields to other lanes when the signer is busy.
func NewThrottledLane(key crypto.Signer, verifier crypto.Verifier) *Lane {
	l := NewLane(key, verifier, 1)
	l.throttled = true
	return l
}

// Sign waits for its turn, and then makes one attempt to sign. It returns the error of ctx, or one that matches
// crypto.ErrSigner. ctx does not interrupt a call that has begun, so a program may release its device once the callers
// have returned, unless a call has hung.
func (l *Lane) Sign(ctx context.Context, msg []byte) ([]byte, error) {
	return l.SignAfter(ctx, msg, func() error { return nil })
}

// SignAfter is like Sign, but calls begin once its turn has come. If begin fails, the turn passes on unused.
func (l *Lane) SignAfter(ctx context.Context, msg []byte, begin func() error) ([]byte, error) {
	var free clock.Instant
	select {
	case free = <-l.slots:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	defer func() { l.slots <- free }()
	now := clock.System().Now
	if !Pause(ctx, free.Sub(now())) {
		return nil, ctx.Err()
	}
	if err := begin(); err != nil {
		return nil, err
	}
	began := now()
	sig, err := l.call(msg)
	if l.throttled {
		pause := min(now().Sub(began), pauseMax)
		if err != nil { // the signer may be over its quota
			pause = max(pause, pauseFailed)
		}
		free = now().Add(pause)
	}
	return sig, err
}

// Wait returns once the attempts that have begun are over. Only one goroutine may call it at a time.
func (l *Lane) Wait() {
	taken := make([]clock.Instant, cap(l.slots))
	for i := range taken {
		taken[i] = <-l.slots
	}
	for _, free := range taken {
		l.slots <- free
	}
}

type answer struct {
	sig []byte
	err error
}

// call calls the signer in a goroutine of its own, and checks the answer.
func (l *Lane) call(msg []byte) ([]byte, error) {
	if l.calls.Add(1) > callsMax {
		l.calls.Add(-1)
		return nil, failure("%d earlier calls have not returned", callsMax)
	}
	limit, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	answers := make(chan answer, 1)
	go l.ask(bytes.Clone(msg), answers)
	select {
	case <-limit.Done():
		return nil, ErrTimeout
	case a := <-answers:
		switch {
		case errors.Is(a.err, crypto.ErrSigner):
			return nil, a.err
		case a.err != nil:
			return nil, fmt.Errorf("%w: %w", crypto.ErrSigner, a.err)
		case l.verifier != nil && !l.verifier.Verify(l.key.Public(), msg, a.sig):
			return nil, failure("its signature is not valid under its public key")
		}
		return a.sig, nil
	}
}

func (l *Lane) ask(msg []byte, answers chan<- answer) {
	a := answer{err: errors.New("it called runtime.Goexit")}
	defer func() {
		if p := recover(); p != nil {
			a.err = fmt.Errorf("panic: %v", p)
		}
		l.calls.Add(-1)
		answers <- a
	}()
	a.sig, a.err = l.key.Sign(msg)
}

// Pause waits for d, and reports whether ctx has not ended by then.
func Pause(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		timer, cancel := context.WithTimeout(ctx, d)
		defer cancel()
		<-timer.Done()
	}
	return ctx.Err() == nil
}

// Func is a crypto.Signer that signs with a function.
type Func struct {
	Key crypto.PublicKey
	Do  func(msg []byte) ([]byte, error)
}

// Public implements crypto.Signer.
func (f Func) Public() crypto.PublicKey { return f.Key }

// Sign implements crypto.Signer.
func (f Func) Sign(msg []byte) ([]byte, error) { return f.Do(msg) }

// Standard returns key as a signer of the standard library's type, for TLS.
func Standard(key crypto.Signer) stdcrypto.Signer { return standard{key} }

type standard struct{ key crypto.Signer }

func (s standard) Public() stdcrypto.PublicKey {
	key := s.key.Public()
	return ed25519.PublicKey(key[:])
}

func (s standard) Sign(_ io.Reader, msg []byte, opts stdcrypto.SignerOpts) ([]byte, error) {
	if opts.HashFunc() != 0 {
		return nil, errors.New("signing: only pure Ed25519 is supported")
	}
	return s.key.Sign(msg)
}

// ForTLS returns what the fields Key and Signer of a tcp.Config need for a key. One of the two is nil.
func ForTLS(key crypto.Signer) (ed25519.PrivateKey, stdcrypto.Signer) {
	if local, ok := key.(interface{ TLSKey() ed25519.PrivateKey }); ok {
		return local.TLSKey(), nil
	}
	return nil, Standard(key)
}
