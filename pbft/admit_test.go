package pbft_test

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// guarded is a counter with an admission hook.
type guarded struct {
	counter
	admit func(message.PublicKey, []byte) error
}

func (h *guarded) AdmitClient(client message.PublicKey, op []byte) error { return h.admit(client, op) }

func TestSubmitAsksAdmitClientWithTheOwnKey(t *testing.T) {
	tune := func(cfg *pbft.Config) {
		cfg.Application = &guarded{admit: func(key message.PublicKey, op []byte) error { return fmt.Errorf("%s of %x", op, key[:]) }}
	}
	inBubble(t, 4, tune, func(t *testing.T, c *cluster) {
		c.start(0, true)
		_, err := c.reps[0].Submit(t.Context(), []byte("op"))
		key := c.keys[0].Public()
		require.EqualError(t, err, fmt.Sprintf("op of %x", key[:]))
	})
}

// Any client can reach the hook, with an operation that is never ordered (spec X24).
func TestPanicInAdmitClientIsARejection(t *testing.T) {
	tune := func(cfg *pbft.Config) {
		cfg.Application = &guarded{admit: func(_ message.PublicKey, op []byte) error {
			_ = op[2]
			return nil
		}}
	}
	inBubble(t, 4, tune, func(t *testing.T, c *cluster) {
		c.startAll()
		newRemote(t, c).send(0, message.Request{Session: message.SessionID{Seq: 1}, Number: 1, Awaited: 1, Op: []byte("op")})
		later(2 * time.Second)
		require.Equal(t, []string{"panic"}, c.problemKinds(0))

		_, err := c.reps[0].Submit(t.Context(), nil)
		require.ErrorContains(t, err, "AdmitClient panicked")
		c.submit(0, "long enough")
	})
}

// The hook runs in a goroutine of the transport, whose end would otherwise go unnoticed.
func TestGoexitInAdmitClientStopsTheReplica(t *testing.T) {
	tune := func(cfg *pbft.Config) {
		cfg.Application = &guarded{admit: func(message.PublicKey, []byte) error {
			runtime.Goexit()
			return nil
		}}
	}
	inBubble(t, 4, tune, func(t *testing.T, c *cluster) {
		c.start(0, true)
		newRemote(t, c).send(0, message.Request{Session: message.SessionID{Seq: 1}, Number: 1, Awaited: 1, Op: []byte("op")})
		<-c.reps[0].Done()
		require.ErrorContains(t, c.reps[0].Err(), "AdmitClient did not return")
		require.ErrorContains(t, c.reps[0].Err(), "Fix the application")
	})
}
