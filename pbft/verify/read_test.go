package verify_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/verify"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

func frameOf(t *testing.T, m message.Message) []byte {
	frame, err := wire.Append(nil, m)
	require.NoError(t, err)
	return frame
}

// The READs of new keys share one ration once an established reader has suffered, and that client never waits. Its READs do
// not enlarge the ration (spec D2).
func TestReadsOfNewKeysWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, done := newFixture(t), make(chan struct{})
		defer close(done)
		p := verify.New(w.validator, 2)
		p.Ration(bubbleClock{time.Now()}, done)
		var passed atomic.Int32
		frame := frameOf(t, &message.Read{Queries: [][]byte{nil}})
		read := func(key message.PublicKey) {
			if _, err := p.Client(key, frame); err == nil {
				passed.Add(1)
			}
		}
		w.slowDown(t, p, func() { read(message.PublicKey{}) })
		for range 5000 {
			read(message.PublicKey{})
		}
		time.Sleep(600 * time.Millisecond)
		passed.Store(0)
		for i := range 200 {
			go read(message.PublicKey{1, byte(i)})
		}
		synctest.Wait()
		go read(message.PublicKey{})
		synctest.Wait()
		require.EqualValues(t, rationBurst+1, passed.Load())
	})
}

// A READ needs no permit, so it does not wait for the signatures of other clients (spec Q1).
func TestReadNeedsNoPermit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(t)
		p, opening := verify.New(w.validator, 1), w.openings(t, 10, 1, false)
		w.keys.gate = make(chan struct{})
		defer close(w.keys.gate)
		go func() { _, _ = p.Client(w.ring.Signer(10).Public(), opening) }()
		synctest.Wait()
		_, err := p.Client(message.PublicKey{}, frameOf(t, &message.Read{Queries: [][]byte{nil}}))
		require.NoError(t, err)
		require.EqualValues(t, 1, p.Counts().Verified, "the opening is still being verified")
	})
}

// A replica refuses ANSWERS from anyone, a READ from a member, and a READ above the limit on operations (spec D1).
func TestMisplacedReads(t *testing.T) {
	w := newFixture(t)
	p, half := verify.New(w.validator, 1), make([]byte, new(message.Genesis).Limits().OpBytes/2+1)
	for _, m := range []message.Message{&message.Answers{}, &message.Read{Queries: [][]byte{half, half}}} {
		_, err := p.Client(message.PublicKey{}, frameOf(t, m))
		require.Error(t, err)
	}
	for _, m := range []message.Message{&message.Answers{}, &message.Read{Queries: [][]byte{nil}}} {
		_, err := p.Member(1, frameOf(t, m))
		require.ErrorIs(t, err, message.ErrForm)
	}
}
