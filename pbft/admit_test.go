package pbft_test

import (
	"fmt"
	"testing"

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

// The hook runs in a goroutine of the transport, where a panic would otherwise end the process.
func TestPanicInAdmitClientStopsTheReplica(t *testing.T) {
	tune := func(cfg *pbft.Config) {
		cfg.Application = &guarded{admit: func(message.PublicKey, []byte) error { panic("in the hook") }}
	}
	inBubble(t, 4, tune, func(t *testing.T, c *cluster) {
		c.start(0, true)
		newRemote(t, c).send(0, message.Request{Session: message.SessionID{Seq: 1}, Number: 1, Awaited: 1, Op: []byte("op")})
		<-c.reps[0].Done()
		require.ErrorContains(t, c.reps[0].Err(), "AdmitClient did not return: in the hook")
		require.ErrorContains(t, c.reps[0].Err(), "Fix the application")
	})
}
