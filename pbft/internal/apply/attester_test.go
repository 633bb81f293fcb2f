package apply

import (
	"crypto/rand"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Keys that have filled the queue and left do not keep another client from the signer (spec D4).
func TestAbandonedAnswersAreNotSigned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := parttest.NewLife(t)
		key, err := crypto.Generate(rand.Reader)
		require.NoError(t, err)
		slow := signing.Func{Key: key.Public(), Do: func(text []byte) ([]byte, error) {
			time.Sleep(50 * time.Millisecond)
			return key.Sign(text)
		}}
		late := message.PublicKey{31: 1}
		var served atomic.Bool
		a := startAttester(l, slow, func(client message.PublicKey, _ *message.Answers) {
			if client == late {
				served.Store(true)
			}
		})
		defer a.wait()
		defer l.Stop(nil)
		ask := func(client message.PublicKey, id uint64) {
			a.signAndSend(client, &message.Answers{ID: id, List: [][]byte{{0}}}, [][]byte{{1}})
		}
		for i := range attestClientsMax {
			for id := range uint64(attestMessagesMax) {
				ask(message.PublicKey{byte(i), byte(i >> 8)}, id)
			}
		}

		for range 15 {
			ask(late, 0)
			time.Sleep(time.Second)
		}

		require.True(t, served.Load())
	})
}

// A client that always has a newer READ still gets its old ones signed (spec D4).
func TestOldAnswersAreNotOvertakenForever(t *testing.T) {
	now := clock.At(1).Add(2 * attestFresh)
	old := &unsigned{queued: clock.At(1)}
	c := &attestClient{queue: []*unsigned{old, {queued: now}, {queued: now}}}

	require.NotSame(t, old, c.current(now))
	c.queue = c.queue[1:]

	require.Same(t, old, c.current(now))
}
