package pbft_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// clientWithDevice returns a new client whose external signer calls before.
func (c *cluster) clientWithDevice(before func(msg []byte)) *client.Client {
	key, err := crypto.Generate(rand.Reader)
	require.NoError(c.t, err)
	k, err := client.New(client.Config{
		Genesis: c.genesis, Logger: slog.New(slog.DiscardHandler),
		Key: signing.Func{Key: key.Public(), Do: func(msg []byte) ([]byte, error) { before(msg); return key.Sign(msg) }},
		Connect: func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
			return c.net.JoinClient(key.Public(), transport.Config{Members: c.members, Handler: h, OnUp: up})
		},
	})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = k.Close() })
	return k
}

// Once level 1 has begun, no signer gets more than AWS KMS signs, not even that of a new client (spec X12).
func TestSignedMessagesAreShort(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		short := func(msg []byte) { assert.LessOrEqual(t, len(msg), 4096) }
		c.genesis.Level, c.genesis.Interval = 0, 4
		c.startWithDevices(short)
		for c.reps[0].Status().Level.Current < message.DigestLevel {
			c.submit(0, "on to the next level")
			time.Sleep(time.Second)
		}
		for size := 3800; size < 4200; size += 32 {
			_, err := c.clientWithDevice(short).Do(t.Context(), make([]byte, size))
			require.NoError(t, err)
		}
		c.submit(1, string(make([]byte, 8000)))
	})
}

// Callers that ask for more than a slow signer can sign, and give up after two seconds, keep getting proofs (spec D4).
// There is one replica, because it is a matter of chance how many of several overloaded ones choose the same result.
func TestImpatientCallersOfSlowSigners(t *testing.T) {
	const signTime, patience, callers, rounds = 125 * time.Millisecond, 2 * time.Second, 32, 3
	slow, prompt := func([]byte) { time.Sleep(signTime) }, func([]byte) {}
	slowResults := func(msg []byte) {
		if message.Kind(msg[10]) == message.KindResult {
			slow(msg)
		}
	}
	for name, with := range map[string]struct {
		replica, client func([]byte)
		clients         int
	}{
		"at the client":                {prompt, slow, 1},
		"at the replica, one client":   {slowResults, prompt, 1},
		"at the replica, many clients": {slowResults, prompt, callers},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 1, nil, func(t *testing.T, c *cluster) {
				c.startWithDevices(with.replica)
				var clients []*client.Client
				for range with.clients {
					clients = append(clients, c.clientWithDevice(with.client))
				}
				for round := range rounds {
					ctx, cancel := context.WithTimeout(t.Context(), patience)
					var proofs atomic.Int32
					var all sync.WaitGroup
					for i := range callers {
						all.Go(func() {
							if _, err := clients[i%len(clients)].DoCertified(ctx, []byte("certify me")); err == nil {
								proofs.Add(1)
							}
						})
					}
					all.Wait()
					cancel()
					assert.GreaterOrEqual(t, proofs.Load(), int32(6), "round %d; a throttled signer makes 8", round)
				}
			})
		})
	}
}

// The numbers of signatures that docs/keys.md gives.
func TestRateOfSignatures(t *testing.T) {
	longtest.Slow(t)
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		var calls atomic.Int32
		c.genesis.Level, c.genesis.Interval = message.PlanLevel, 128
		c.startWithDevices(func([]byte) { calls.Add(1); time.Sleep(10 * time.Millisecond) })
		// perReplica counts the signatures of one second in which each client waits for one operation at a time.
		perReplica := func(clients int, pause time.Duration) float64 {
			ctx, cancel := context.WithCancel(t.Context())
			var all sync.WaitGroup
			defer all.Wait()
			defer cancel()
			for range clients {
				k := c.clientWithDevice(func([]byte) {})
				all.Go(func() {
					for signing.Pause(ctx, pause) {
						_, _ = k.Do(ctx, []byte("load"))
					}
				})
				time.Sleep(7 * time.Millisecond)
			}
			synctest.Sleep(300 * time.Millisecond)
			calls.Store(0)
			synctest.Sleep(time.Second)
			return float64(calls.Load()) / 4
		}
		assert.Zero(t, perReplica(0, 0))
		assert.InDelta(t, 20, perReplica(1, 70*time.Millisecond), 2, "ten blocks")
		assert.LessOrEqual(t, perReplica(6, 0), 100.0, "at most one vote at a time")
	})
}

// While Submit is called faster than the signer works, signatures go to callers with enough time left (spec D4).
func TestSubmitOverloadsSigner(t *testing.T) {
	inBubble(t, 1, nil, func(t *testing.T, c *cluster) {
		op := bytes.Repeat([]byte("slow to sign"), 20)
		c.genesis.OpBytes = len(op) // each operation needs its own signature
		var signed, done atomic.Int32
		c.startWithDevices(func(msg []byte) {
			if bytes.Contains(msg, op) {
				signed.Add(1)
				time.Sleep(400 * time.Millisecond)
			}
		})
		var all sync.WaitGroup
		defer all.Wait()
		for range 400 {
			all.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
				defer cancel()
				if _, err := c.reps[0].Submit(ctx, op); err == nil {
					done.Add(1)
				}
			})
			time.Sleep(11 * time.Millisecond)
		}
		assert.InDelta(t, signed.Load(), done.Load(), 16, "apart from the calls in progress")
	})
}
