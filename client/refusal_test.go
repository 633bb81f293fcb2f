package client_test

import (
	"bytes"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/memory"
)

func quiet(cfg *client.Config) { cfg.Logger = slog.New(slog.DiscardHandler) }

func nobody(transport.Peer) bool { return false }

func (n *node) setClients(admit func(transport.Peer) bool, limit int) {
	require.NoError(n.t, n.link.(*memory.Endpoint).SetClients(admit, limit))
}

// requireRefused asserts that Do and DoAll end with want before any timer fires, and that Status names it.
func requireRefused(t *testing.T, cl *client.Client, want error) {
	t.Helper()
	began := time.Now()
	_, err := cl.Do(within(t, time.Minute), []byte("op"))
	require.Equal(t, want, err, "certainly not executed")
	_, errs := cl.DoAll(within(t, time.Minute), [][]byte{{1}, {2}})
	require.Equal(t, []error{want, want}, errs)
	require.Equal(t, began, time.Now())
	require.Equal(t, want, cl.Status().Refusal)
}

// A client reports a refusal only if f+1 replicas give the same reason and too few others are left (spec X2).
func TestKeyNotAllowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		c.nodes[3].setClients(nobody, 0)
		cl := c.client(t, quiet)
		do(t, cl, "one replica may lie")
		require.NoError(t, cl.Status().Refusal)
		require.ErrorIs(t, cl.Status().Replicas[3].Wrong, transport.ReasonNotAdmitted)

		c.nodes[2].setClients(nobody, 0)
		synctest.Wait()
		do(t, cl, "two are enough to answer")
		require.ErrorIs(t, cl.Status().Refusal, client.ErrKeyNotAllowed)

		c.do(func() { c.hold = true })
		ended := make(chan error)
		go func() { _, err := cl.Do(t.Context(), []byte("in flight")); ended <- err }()
		synctest.Wait()
		c.nodes[1].setClients(nobody, 0)
		unknown, ok := errors.AsType[*client.UnknownOutcomeError](<-ended)
		require.True(t, ok)
		require.ErrorIs(t, unknown, client.ErrKeyNotAllowed)
		requireRefused(t, cl, client.ErrKeyNotAllowed)

		for _, n := range c.nodes {
			n.setClients(nil, 0)
		}
		c.release(0)
		_, err := cl.Resolve(within(t, time.Minute), unknown)
		require.NoError(t, err)
		do(t, cl, "allowed again")
		require.NoError(t, cl.Status().Refusal)
	})
}

func TestRefusedClientLogsHowToBeAdmitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		for _, n := range c.nodes {
			n.setClients(nobody, 0)
		}
		var log bytes.Buffer
		var key crypto.PublicKey

		cl := c.client(t, func(cfg *client.Config) {
			cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
			key = cfg.Key.Public()
		})
		require.NoError(t, cl.Close())

		require.Regexp(t, "client_keys.*key="+crypto.FormatPublic(key), log.String())
	})
}

func TestRefusedClientReportsThatItIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		for _, n := range c.nodes {
			n.setClients(nobody, 0)
		}
		cl := c.client(t, quiet)
		synctest.Wait()
		requireRefused(t, cl, client.ErrKeyNotAllowed)

		require.NoError(t, cl.Close())
		_, err := cl.Do(t.Context(), nil)

		require.ErrorIs(t, err, client.ErrClosed)
	})
}

// One replica that refuses while the others are down is not believed (spec X2).
func TestOneRefusalIsNotBelieved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		cl := c.client(t, quiet)
		c.nodes[0].setClients(nobody, 0)
		for _, n := range c.nodes[1:] {
			n.kill()
		}
		_, err := cl.Do(within(t, time.Second), []byte("op"))
		require.ErrorContains(t, err, "deadline exceeded")
		require.NotErrorIs(t, err, client.ErrKeyNotAllowed)
	})
}

// A client that follows another with its key before the wall clock has moved still gets a new session. In the old one, Do
// would return the result of the operation that had the same number there (spec X1).
func TestNextClientAtTheSameInstant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		began := time.Now()
		first := c.client(t)
		do(t, first, "first")
		require.NoError(t, first.Close())
		second := c.client(t)
		require.Equal(t, began, time.Now())
		do(t, second, "second")
		require.NotEqual(t, first.Status().Session, second.Status().Session)
	})
}

func TestKeyInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		var log bytes.Buffer
		first := c.client(t, func(cfg *client.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		do(t, first, "first")
		second := c.client(t)
		do(t, second, "second")
		requireRefused(t, first, client.ErrKeyInUse)
		require.Equal(t, 1, bytes.Count(log.Bytes(), []byte("another process uses")))

		require.NoError(t, second.Close())
		synctest.Wait()
		_, err := first.Do(within(t, time.Minute), []byte("its session was taken"))
		require.ErrorIs(t, err, client.ErrSessionExpired)
		require.ErrorIs(t, err, client.ErrKeyInUse)
		time.Sleep(time.Minute)
		do(t, first, "alone again")
		require.NoError(t, first.Status().Refusal)
	})
}

// answer makes nodes reply with this code, each with its own element of results.
func (c *cluster) answer(code message.ReplyCode, results ...[]byte) {
	c.do(func() {
		for i, n := range c.nodes {
			n.says, n.delay = nil, time.Millisecond // a correct answer that came first would hide the forged ones
			if i < len(results) {
				n.delay = 0
				n.says = func(m message.Reply) []message.Reply {
					m.Code, m.Seq, m.Result = code, 0, results[i]
					return []message.Reply{m}
				}
			}
		}
	})
}

func TestSessionsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		c.answer(message.ReplyFull, nil, nil, nil, nil)
		cl := c.client(t, quiet)
		requireRefused(t, cl, client.ErrSessionsFull)
		c.answer(message.ReplyFull, nil)
		time.Sleep(2 * client.DefaultRetryMax)
		do(t, cl, "one replica may lie")
		require.NoError(t, cl.Status().Refusal)
	})
}

// A rejection needs f+1 replicas, and so does its reason (spec X2).
func TestForgedRejections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := four(t)
		cl := c.client(t)
		opened(t, c, cl)
		because := func(text string) []byte { return message.AppendRejection(nil, 0, text) }
		c.answer(message.ReplyRejected, because("forged"))
		do(t, cl, "one replica may lie")
		c.answer(message.ReplyRejected, because("forged"), because("b"), because("c"), nil)
		_, err := cl.Do(within(t, time.Minute), []byte("op"))
		require.ErrorIs(t, err, client.ErrRejected)
		require.NotContains(t, err.Error(), "forged")
	})
}

// admitter rejects the operation "bad". Its Admit must not be called for clients.
type admitter struct {
	counter
	asked *atomic.Pointer[message.PublicKey]
}

func (d *admitter) Admit([]byte) error { return errors.New("for Submit only") }

func (d *admitter) AdmitClient(key message.PublicKey, op []byte) error {
	d.asked.Store(&key)
	if string(op) == "bad" {
		return errors.New("no entry")
	}
	return nil
}

// Replicas ask the application's hook about each operation of a client (spec X2).
func TestAdmissionHook(t *testing.T) {
	for _, unbundled := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var asked atomic.Pointer[message.PublicKey]
			var key message.PublicKey
			_, cl := started(t, func() pbft.Application { return &admitter{asked: &asked} }, transport.Limits{},
				func(cfg *client.Config) { key, cfg.Unbundled = cfg.Key.Public(), unbundled })
			do(t, cl, "good")
			require.Equal(t, key, *asked.Load())
			executed := uint64(1)
			for round := range 2 {
				_, errs := cl.DoAll(within(t, time.Minute), [][]byte{[]byte("good"), []byte("bad")})
				require.Len(t, errs, 2)
				require.ErrorIs(t, errs[1], client.ErrRejected)
				require.ErrorContains(t, errs[1], "no entry")
				require.ErrorAs(t, errs[1], new(*client.UnknownOutcomeError))
				if round == 0 && !unbundled {
					require.ErrorIs(t, errs[0], client.ErrBundleRejected)
					continue
				}
				require.NoError(t, errs[0])
				executed++
			}
			result, err := cl.Do(within(t, time.Minute), []byte("count"))
			require.NoError(t, err)
			require.Equal(t, executed+1, place(t, "count", result))
		})
	}
}

// An idle established client, which has talked only to the primary, keeps its connections during a flood of unknown or
// rejected clients. One new client is admitted, and the next one gets ErrConnectionLimit (spec D1).
func TestConnectionLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var base client.Config
		var asked atomic.Pointer[message.PublicKey]
		var own client.Endpoint
		network := memory.NewNetwork()
		_, first := startedOn(t, network, func() pbft.Application { return &admitter{asked: &asked} }, transport.Limits{ClientsMax: 2},
			func(cfg *client.Config) {
				base = *cfg
				cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (_ client.Endpoint, err error) {
					own, err = base.Connect(h, up)
					return own, err
				}
			})
		do(t, first, "first")
		members := make(map[transport.Peer]string)
		for _, m := range base.Genesis.Members {
			members[m.Key] = ""
		}
		another := func() *client.Client {
			time.Sleep(time.Second) // the grace period of the previous client
			cfg := base
			quiet(&cfg)
			cfg.Key = generate(t)
			cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
				return network.JoinClient(cfg.Key.Public(), transport.Config{Members: members, Handler: h, OnUp: up})
			}
			cl, err := client.New(cfg)
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, cl.Close()) })
			return cl
		}
		_, err := another().Do(within(t, time.Minute), []byte("bad"))
		require.ErrorIs(t, err, client.ErrRejected, "it has a session, and was never served")
		do(t, another(), "newcomer")
		for range 5 {
			requireRefused(t, another(), client.ErrConnectionLimit)
		}
		for _, l := range own.(*memory.Endpoint).Links() {
			require.True(t, l.Connected && l.Ups == 1, "%+v", l)
		}
	})
}
