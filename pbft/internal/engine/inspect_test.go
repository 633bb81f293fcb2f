package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// HEALTH is recent while the replica is idle, and its age shows a loop that is blocked (spec S4).
func TestHealthShowsItsAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, from := newRig(t)
		key := &slowKey{Signer: r.Key, gate: make(chan struct{})}
		r.cfg.Key = key
		r.run(t, from)
		r.submit(t, "a")
		time.Sleep(time.Minute)
		h := r.engine.ownHealth(&message.FetchHealth{Nonce: 7})
		assert.EqualValues(t, 7, h.Nonce)
		assert.EqualValues(t, 2, h.Executed)
		assert.LessOrEqual(t, h.AgeMillis, uint32(1000))

		r.engine.Measures.Problems.Store(&measure.Problems{measure.ProblemDisk: "full"})
		assert.EqualValues(t, 32, r.engine.ownHealth(&message.FetchHealth{Problems: true}).Problems)
		assert.Zero(t, r.engine.ownHealth(new(message.FetchHealth)).Problems, "they are sent only on request")

		key.blocks.Store(true)
		go r.cfg.Local.Submit(t.Context(), []byte("b")) //nolint:errcheck // it only makes the loop sign
		synctest.Wait()
		key.gate <- struct{}{} // the request is signed, and the loop's vote is not
		time.Sleep(time.Minute)
		assert.GreaterOrEqual(t, r.engine.ownHealth(&message.FetchHealth{Nonce: 8}).AgeMillis, uint32(60_000))

		close(key.gate)
		synctest.Wait()
		r.engine.Stop(nil)
		r.engine.Wait()
		assert.EqualValues(t, core.Stopped, r.engine.ownHealth(&message.FetchHealth{Nonce: 9}).Condition)
	})
}

// The executor has no status before the start, so a client that asks then gets no answer (spec S4).
func TestHealthIsAnsweredAfterTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, out := newLinkedQuartet(t, nil)
		q.receive(t, q.key(client), new(message.FetchHealth))
		assert.Empty(t, out.kinds())

		q.Start()
		q.receive(t, q.key(client), new(message.FetchHealth))

		assert.Contains(t, out.kinds(), message.KindHealth)
	})
}

// A client of release 0.9 sends FETCH-HEALTH in four forms (spec S4).
func TestEachFormOfFetchHealthIsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, from := newRig(t)
		r.run(t, from)
		synctest.Wait()

		for _, question := range []*message.FetchHealth{
			{Nonce: 1, Problems: true, Mute: true, Waits: true},
			{Nonce: 2, Problems: true, Mute: true},
			{Nonce: 3, Problems: true},
			{Nonce: 4},
		} {
			r.engine.Receive(outsider, frameOf(t, question))

			assert.Equal(t, question.Nonce, only[*message.Health](t, &r.out).Nonce)
		}
	})
}

// HEALTH says that the replica is mute only if the question asks for that (spec S4).
func TestHealthShowsMutenessOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, from := newRig(t)
		r.run(t, from)
		synctest.Wait()
		r.engine.mu.Lock()
		r.engine.published.Core.Mute = true
		r.engine.mu.Unlock()

		asked := r.engine.ownHealth(&message.FetchHealth{Mute: true})
		unasked := r.engine.ownHealth(&message.FetchHealth{Problems: true})

		assert.True(t, asked.Mute)
		assert.False(t, unasked.Mute)
	})
}
