package userclient

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/state/signed"
)

const (
	// spanMax is how many of a user's highest nonces the state remembers.
	spanMax = signed.Remembered
	// abandonedMax bounds window.abandoned. Beyond it, the oldest call is dropped, and Resolve has to ask the cluster.
	abandonedMax = 4 * spanMax
)

var errNoNonce = errors.New("the key has used the highest nonce; use another key")

// window chooses nonces so that the state still remembers each unresolved envelope (spec X20).
//
// The state forgets a nonce once spanMax higher ones are used. A limit on the calls in flight would not prevent that,
// because any number of fast calls can pass a slow one. So the window limits the span from the oldest unresolved call to
// the newest, including the resolved ones between them.
//
// An inherited envelope, which another Client has signed, may be about to be forgotten. No new nonce is chosen until it
// is resolved.
type window struct {
	turn chan struct{} // has a token while a caller waits for a place; the others queue behind it
	now  func() time.Time
	// offset is added to the clock and to the key's highest nonce. It is random, so that two clients seldom begin at the same nonce.
	offset uint64

	mu        sync.Mutex
	span      []*call       // in the order of admission
	inherited []*call       // the unresolved ones, which also join the span before they are sent
	abandoned []*call       // whose callers have stopped waiting; the cluster may forget their outcomes before Resolve asks
	highest   uint64        // nonce
	moved     chan struct{} // closed and replaced when a call ends
}

func newWindow() *window {
	return &window{turn: make(chan struct{}, 1), now: time.Now, offset: rand.Uint64N(1000), moved: make(chan struct{})}
}

// exceed has all later nonces exceed one that the cluster has seen.
func (w *window) exceed(nonce uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.highest = max(w.highest, nonce+w.offset)
}

// admit waits for a place for a new call, and returns its nonce.
func (w *window) admit(ctx context.Context, x *call) (uint64, error) {
	select {
	case w.turn <- struct{}{}:
		defer func() { <-w.turn }()
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for ctx.Err() == nil && (len(w.span) == spanMax || len(w.inherited) > 0) {
		w.wait(ctx.Done())
	}
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	if w.highest == math.MaxUint64 {
		return 0, errNoNonce
	}
	w.highest = max(w.highest+1, uint64(max(w.now().UnixMicro(), 0))+w.offset)
	w.span = append(w.span, x)
	return w.highest, nil
}

// setEnvelope makes an admitted call known to findOrInherit. The call joins a withdrawal that began during its save.
func (w *window) setEnvelope(x *call, envelope []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	x.envelope = envelope
	for _, other := range w.inherited {
		if withdrawal := other.withdrawal.Load(); withdrawal != nil && slices.Equal(other.envelope, envelope) {
			x.withdraw(*withdrawal)
		}
	}
}

// admitInherited waits for a place, because the call's nonce may be higher than those in the span.
func (w *window) admitInherited(x *call) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.span) == spanMax {
		w.wait(nil)
	}
	w.span = append(w.span, x)
}

// wait releases w.mu until a call ends or canceled is closed.
func (w *window) wait(canceled <-chan struct{}) {
	moved := w.moved
	w.mu.Unlock()
	defer w.mu.Lock()
	select {
	case <-moved:
	case <-canceled:
	}
}

// findOrInherit returns the call that has or will get the outcome of an envelope, or else a new inherited one.
func (w *window) findOrInherit(envelope []byte, nonce uint64) (x *call, found bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, known := range slices.Concat(w.inherited, w.abandoned, w.span) {
		if slices.Equal(known.envelope, envelope) && !known.gaveUp() {
			return known, true
		}
	}
	w.highest = max(w.highest, nonce)
	return w.addInherited(envelope), false
}

// inheritTaken returns a further call for an envelope whose call has ended with ErrTaken.
func (w *window) inheritTaken(envelope []byte) *call {
	w.mu.Lock()
	defer w.mu.Unlock()
	x := w.addInherited(envelope)
	x.taken = true
	return x
}

// addInherited requires w.mu.
func (w *window) addInherited(envelope []byte) *call {
	x := newCall()
	x.envelope, x.repeated = slices.Clone(envelope), true
	w.inherited = append(w.inherited, x)
	return x
}

// abandon keeps a call for findOrInherit.
func (w *window) abandon(x *call) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Contains(w.abandoned, x) {
		w.abandoned = append(w.abandoned, x)
	}
	if len(w.abandoned) > abandonedMax {
		w.abandoned = slices.Delete(w.abandoned, 0, 1)
	}
}

// end publishes the outcome of a call, and moves the window.
func (w *window) end(x *call) {
	w.mu.Lock()
	defer w.mu.Unlock()
	close(x.done)
	for len(w.span) > 0 && w.span[0].ended() {
		w.span[0] = nil
		w.span = w.span[1:]
	}
	w.inherited = slices.DeleteFunc(w.inherited, (*call).ended)
	close(w.moved)
	w.moved = make(chan struct{})
}
