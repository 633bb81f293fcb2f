package verify_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/verify"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// rationBurst is how many requests a ration allows at once.
const rationBurst = 128

// openings returns a frame with the openings of n clients, from the one with key index first on.
func (w *fixture) openings(t *testing.T, first, n int, overdue bool) []byte {
	m := &message.Requests{Overdue: overdue}
	for i := range n {
		key := w.ring.Signer(first + i)
		r := message.Request{Type: message.RequestOpen, Client: key.Public(), Number: 1}
		require.NoError(t, w.validator.SignRequest(key, &r))
		m.List = append(m.List, r)
	}
	frame, err := wire.Append(nil, m)
	require.NoError(t, err)
	return frame
}

// rationed returns a pool whose established client has just been slowed down by a new one, so that all rations apply.
func (w *fixture) rationed(t *testing.T, done chan struct{}) *verify.Pool {
	p := verify.New(w.validator, 2)
	p.Ration(bubbleClock{time.Now()}, done)
	opening := w.openings(t, 10, 1, false)
	w.slowDown(t, p, func() {
		_, err := p.Client(w.ring.Signer(10).Public(), opening)
		require.NoError(t, err)
	})
	return p
}

// slowDown establishes a client that calls send, and then has its rate fall while the ration of new keys is lifted.
func (w *fixture) slowDown(t *testing.T, p *verify.Pool, send func()) {
	const period = 500 * time.Millisecond
	send()
	time.Sleep(2 * period)
	for range 200 {
		send()
	}
	time.Sleep(period)

	began := time.Now()
	_, _ = p.Client(message.PublicKey{9}, w.openings(t, 1000, 2*rationBurst, false))
	require.Zero(t, time.Since(began), "nobody has suffered yet")

	send()
	time.Sleep(period)
	send()
}

type bubbleClock struct{ start time.Time }

func (c bubbleClock) Now() clock.Instant { return clock.At(int64(time.Hour + time.Since(c.start))) }

// Anyone may ask for the health, so each question of a new client costs one unit of the ration (spec S4).
func TestHealthQuestionsOfNewClientsAreRationed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t)
		p, start := w.rationed(t, nil), time.Now()
		frame := w.frame(t, 0, &message.FetchHealth{Nonce: 1})
		for i := range rationBurst + 1 {
			require.Zero(t, time.Since(start))
			_, err := p.Client(w.ring.Signer(100+i).Public(), frame)
			require.NoError(t, err)
		}
		require.Positive(t, time.Since(start))
	})
}

// The ration does not apply to the requests that a member forwards (spec D2).
func TestForwardedRequestsAreNotRationed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t)
		p := w.rationed(t, nil)

		v, err := p.Member(3, w.openings(t, 100, 300, false))

		require.NoError(t, err)
		require.Len(t, v.Message().(*message.Requests).List, 300)
	})
}

// New clients beyond their common ration wait before they are verified, and hold no permit meanwhile (spec D2).
// Stopping the replica ends the wait.
func TestNewClientsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, done := newFixture(t), make(chan struct{})
		p := w.rationed(t, done)
		before := w.keys.count()
		var wg sync.WaitGroup
		for i := 100; i < 400; i++ {
			key, frame := w.ring.Signer(i).Public(), w.openings(t, i, 1, false)
			wg.Go(func() { _, _ = p.Client(key, frame) })
			synctest.Wait()
		}
		require.Equal(t, rationBurst, w.keys.count()-before)
		_, err := p.Client(w.ring.Signer(10).Public(), w.openings(t, 10, 1, false))
		require.NoError(t, err)
		require.Equal(t, rationBurst+1, w.keys.count()-before)
		close(done)
		synctest.Wait()
		require.Equal(t, 301, w.keys.count()-before)
		wg.Wait()
	})
}

// Frames that are refused are not work of established clients, so they do not enlarge the rations (spec D2).
func TestRefusedFramesDoNotEnlargeRations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t)
		p := w.rationed(t, nil)
		junk := w.openings(t, 100, 256, false) // of other keys than the link's, so no signature is checked
		for range 100 {
			_, err := p.Client(w.ring.Signer(10).Public(), junk)
			require.ErrorIs(t, err, message.ErrSender)
		}
		time.Sleep(600 * time.Millisecond)
		began := time.Now()
		_, _ = p.Client(message.PublicKey{10}, w.openings(t, 400, rationBurst+1, false))
		require.Positive(t, time.Since(began))
	})
}

// The signatures of a member's frame are counted even if it is refused, but not those in the cache (spec D6).
func TestCountedMember(t *testing.T) {
	w := newFixture(t)
	w.validator.Remember(new(verify.Memory))
	p := verify.New(w.validator, 1)

	v, signatures, err := p.CountedMember(1, w.openings(t, 100, 300, false))
	require.NoError(t, err)
	require.Equal(t, 300, signatures)
	require.Equal(t, 300, v.Signatures())

	forged := w.openings(t, 395, 10, false)
	forged[len(forged)-10]++
	_, signatures, err = p.CountedMember(1, forged)
	require.ErrorIs(t, err, message.ErrSignature)
	require.Equal(t, 5, signatures)

	_, _, err = p.CountedMember(7, forged)
	require.ErrorIs(t, err, message.ErrSender)
}

// Each client of a batch pays for its own new signatures (spec D6).
func TestSignaturesOfBatch(t *testing.T) {
	w := newFixture(t)
	w.validator.Remember(new(verify.Memory))
	var keys []message.PublicKey
	var list []*message.Requests
	for i := 10; i < 13; i++ {
		m, err := wire.Decode(w.openings(t, i, 1, false))
		require.NoError(t, err)
		keys = append(keys, w.ring.Signer(i).Public())
		list = append(list, m.(*message.Requests))
	}
	_, err := w.validator.VerifyClient(keys[1], list[1])
	require.NoError(t, err)

	v, err := w.validator.VerifyClients(keys, list)

	require.NoError(t, err)
	require.Equal(t, []int{1, 0, 1}, []int{v[0].Signatures(), v[1].Signatures(), v[2].Signatures()})
}
