package pbft_test

import (
	"bytes"
	"context"
	stdcrypto "crypto"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/internal/base/signing/signingtest"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// devices are the signers of a cluster. They bypass crypto.ExternalSigner, so only the replica verifies what they sign.
type devices struct {
	down [4]atomic.Bool

	mu  sync.Mutex
	log bytes.Buffer // of replica 3
}

func (d *devices) Write(b []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.log.Write(b)
}

func (d *devices) logged(text string) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return strings.Count(d.log.String(), text)
}

// install makes each replica's signer call fault while it is down.
func (d *devices) install(c *cluster, fault func() signingtest.Fault) {
	c.tune = func(cfg *pbft.Config) {
		self := cfg.Self
		device := signingtest.Device{Key: c.keys[self], Before: func([]byte) signingtest.Fault {
			if d.down[self].Load() {
				return fault()
			}
			return signingtest.None
		}}
		cfg.Key = signing.Func{Key: cfg.Key.Public(), Do: func(msg []byte) ([]byte, error) { return device.Sign(nil, msg, stdcrypto.Hash(0)) }}
		if self == 3 {
			cfg.Logger = slog.New(slog.NewTextHandler(d, nil))
		}
	}
}

// eachOutage runs f on a cluster for each way in which a signer can fail.
func eachOutage(t *testing.T, f func(t *testing.T, c *cluster, d *devices)) {
	for name, fault := range map[string]signingtest.Fault{
		"fails": signingtest.Fail, "panics": signingtest.Panic, "corrupts": signingtest.Corrupt, "hangs": signingtest.None,
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
				d := new(devices)
				c.genesis.Unsigned = false
				d.install(c, func() signingtest.Fault {
					if fault == signingtest.None {
						<-t.Context().Done()
					}
					return fault
				})
				c.startAll()
				time.Sleep(time.Second) // a replica that joins after the first block sends no PREPAREs in view 0
				c.submit(0, "one")
				f(t, c, d)
				for _, r := range c.reps {
					require.NoError(t, r.Err())
					require.Empty(t, r.Evidence())
				}
			})
		})
	}
}

// A replica waits for its signer, says so once, and votes again when the signer is back (spec D4).
func TestSignerOutagePasses(t *testing.T) {
	eachOutage(t, func(t *testing.T, c *cluster, d *devices) {
		d.down[3].Store(true)
		c.submit(0, "without replica 3")
		time.Sleep(30 * time.Second)
		s := c.reps[3].Status()
		require.Equal(t, core.AwaitsSigner, s.Condition)
		require.Contains(t, s.Waiting, "the signer failed")
		require.Equal(t, 1, d.logged("the signer fails"))

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := c.reps[3].Submit(ctx, []byte("never signed"))
		require.ErrorIs(t, err, context.DeadlineExceeded)

		d.down[3].Store(false)
		c.cut(2)
		c.submit(3, "needs the vote of replica 3")
		require.NotEqual(t, core.AwaitsSigner, c.reps[3].Status().Condition)
		require.Equal(t, 1, d.logged("the signer works again"))
	})
}

// No vote is lost if all signers fail at once, as those in one KMS do (spec D4).
func TestAllSignersFail(t *testing.T) {
	eachOutage(t, func(t *testing.T, c *cluster, d *devices) {
		set := func(down bool) {
			for i := range d.down {
				d.down[i].Store(down)
			}
		}
		set(true)
		d.down[0].Store(false) // the primary proposes
		time.AfterFunc(time.Millisecond, func() { set(true) })
		time.AfterFunc(8*time.Second, func() { set(false) })
		c.submit(0, "two")
		c.settle()
	})
}

// Close returns during an outage, and the replica then starts from a log that lacks the unsigned turn (spec D4, R2).
func TestRestartDuringSignerOutage(t *testing.T) {
	eachOutage(t, func(t *testing.T, c *cluster, d *devices) {
		d.down[3].Store(true)
		c.submit(0, "two")
		synctest.Wait()
		c.restart(3)
		c.submit(0, "three")
		d.down[3].Store(false)
		c.cut(2)
		c.submit(3, "four")
	})
}

// A stop that discards an unsigned turn is not recorded as graceful, so the replica sends no further PREPARE in its
// view (spec D4, R2).
func TestStopWithUnsignedCommitIsACrash(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		var down atomic.Bool
		c.tune = func(cfg *pbft.Config) {
			self := cfg.Self
			cfg.Key = signingtest.Device{Key: c.keys[self], Before: func(msg []byte) signingtest.Fault {
				if self == 3 && down.Load() && message.Kind(msg[10]) == message.KindCommit {
					return signingtest.Fail
				}
				return signingtest.None
			}}.Signer()
		}
		c.startAll()
		time.Sleep(time.Second)
		c.cut(2)
		c.submit(0, "one")
		down.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		defer cancel()
		_, _ = c.reps[0].Submit(ctx, []byte("two"))
		synctest.Wait()
		require.Equal(t, core.AwaitsSigner, c.reps[3].Status().Condition)
		require.NoError(t, c.reps[3].Close())
		down.Store(false)
		c.start(3, false)
		c.submit(0, "three")
		synctest.Wait()
		require.Positive(t, c.reps[0].Status().View)
	})
}

// startWithDevices starts a cluster whose clients sign, and whose replicas call before ahead of each signature.
func (c *cluster) startWithDevices(before func(msg []byte)) {
	c.genesis.Unsigned = false
	c.tune = func(cfg *pbft.Config) {
		cfg.Key = signingtest.Device{Key: c.keys[cfg.Self], Before: func(msg []byte) signingtest.Fault {
			before(msg)
			return signingtest.None
		}}.Signer()
	}
	c.startAll()
	time.Sleep(time.Second) // all replicas join before the first block
	c.submit(0, "opens the session")
	time.Sleep(time.Second)
}

// latency returns the virtual time that one operation takes.
func (c *cluster) latency() time.Duration {
	began := time.Now()
	c.submit(0, "one")
	return time.Since(began)
}

// An operation waits for four signatures, as docs/keys.md says, and signers that take 50 ms cause no view change.
func TestSlowSigners(t *testing.T) {
	longtest.Slow(t)
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		const delay = 50 * time.Millisecond
		c.startWithDevices(func([]byte) { time.Sleep(delay) })
		require.Equal(t, 4*delay, c.latency())
		c.pass(1, 32)
		for _, r := range c.reps {
			require.Zero(t, r.Status().View)
		}
	})
}

// Clients that ask for many certified results share one call of the signer, and votes do not wait for them (spec D4).
func TestFloodOfResultRequests(t *testing.T) {
	inBubble(t, 4, nil, func(t *testing.T, c *cluster) {
		const clients, delay = 16, 10 * time.Millisecond
		var signed atomic.Int32
		c.startWithDevices(func(msg []byte) {
			time.Sleep(delay)
			if message.Kind(msg[10]) == message.KindResult {
				signed.Add(1)
			}
		})
		var flood sync.WaitGroup
		begin := make(chan struct{})
		for range clients {
			client := newRemote(t, c)
			synctest.Wait()
			q := message.Request{Session: client.open(0), Number: 1, Op: []byte("certify me")}
			digest := client.ask(0, q).Request
			flood.Go(func() {
				<-begin
				assert.IsType(t, &message.Result{}, client.certify(0, q, digest))
			})
		}
		time.Sleep(time.Second)
		close(begin)
		synctest.Wait()
		assert.Equal(t, 4*delay, c.latency())
		assert.EqualValues(t, 2, signed.Load(), "each call is followed by a pause of the same length")
		flood.Wait()
		require.EqualValues(t, clients, signed.Load())
	})
}

// A program may release its device once Close has returned, even if a Submit has given up on a call before.
func TestCloseWaitsForTheSignerOfSubmit(t *testing.T) {
	inBubble(t, 1, nil, func(t *testing.T, c *cluster) {
		var running atomic.Int32
		c.startWithDevices(func([]byte) {
			running.Add(1)
			defer running.Add(-1)
			time.Sleep(100 * time.Millisecond)
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		_, err := c.reps[0].Submit(ctx, []byte("abandoned"))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		c.closeAll()
		assert.Zero(t, running.Load())
		time.Sleep(time.Second)
	})
}
