package client_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/memory"
)

// Real replicas sign a result while the client has other operations in flight and one replica is offline. The proof
// verifies with the genesis alone (spec X3).
func TestDoCertified(t *testing.T) {
	var genesis message.Genesis
	replicas, cl := started(t, func() pbft.Application { return new(counter) }, transport.Limits{}, func(cfg *client.Config) { genesis = cfg.Genesis })
	members, err := cert.NewMembers(genesis)
	require.NoError(t, err)
	require.NoError(t, replicas[2].Close())
	ctx := within(t, time.Minute)
	var wg sync.WaitGroup
	for i := range 50 {
		wg.Go(func() {
			op := fmt.Sprint("lock ", i)
			p, err := cl.DoCertified(ctx, []byte(op))
			if err != nil {
				t.Error(err)
				return
			}
			p, err = cert.Verify(members, p.Bytes())
			if err != nil || string(p.Operation()) != op || string(p.Result()[:len(op)]) != op {
				t.Errorf("%v: %q of %q", err, p.Result(), p.Operation())
			}
		})
		wg.Go(func() {
			if _, err := cl.Do(ctx, []byte("other")); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	require.Zero(t, cl.Status().Outstanding)
}

// certifying returns a mock cluster whose nodes sign results, and a client. It must run in a synctest bubble.
func certifying(t *testing.T, n int, alter ...func(*client.Config)) (*cluster, *client.Client) {
	c := &cluster{t: t, net: memory.NewNetwork()}
	c.join = func(n *node) (transport.Endpoint, error) {
		return c.net.Join(n.key(), transport.Config{Handler: n.handle})
	}
	var members []message.Member
	var keys []*crypto.PrivateKey
	for i := range n {
		keys = append(keys, generate(t))
		members = append(members, message.Member{ID: message.ReplicaID(10 + i), Key: keys[i].Public(), Power: 1})
	}
	c.begin(session.Config{}, members, crypto.Ed25519{})
	for i, n := range c.nodes {
		n.signs = n.signer(keys[i])
	}
	key := generate(t)
	cl := c.client(t, append(alter, func(cfg *client.Config) {
		cfg.Key = key
		cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
			return c.net.JoinClient(key.Public(), transport.Config{Members: c.addresses(), Handler: h, OnUp: up})
		}
	})...)
	opened(t, c, cl)
	return c, cl
}

// signer returns a function that answers a CERTIFY like a correct replica.
func (n *node) signer(key *crypto.PrivateKey) func(transport.Peer, *message.Certify) message.Message {
	return func(client transport.Peer, q *message.Certify) message.Message {
		r, refusal := n.sessions.Certify(client, q)
		if refusal != 0 {
			back := *q
			back.Refusal = refusal
			return &back
		}
		m := &message.Result{Seq: r.Seq, Request: r.Request, Value: message.ResultDigest(r.Result)}
		_, err := n.validator.Sign(key, n.id, m)
		require.NoError(n.t, err)
		return m
	}
}

// certify answers a CERTIFY. The cluster is locked.
func (n *node) certify(from transport.Peer, q *message.Certify) {
	if n.down || n.signs == nil {
		return
	}
	if m := n.signs(from, q); m != nil {
		frame, err := wire.Append(nil, m)
		require.NoError(n.t, err)
		n.link.Send(from, transport.Frame{Data: frame})
	}
}

// answers makes a node alter its answers to CERTIFY with change.
func (n *node) answers(change func(*message.Result) message.Message) {
	correct := n.signs
	n.signs = func(client transport.Peer, q *message.Certify) message.Message {
		if r, ok := correct(client, q).(*message.Result); ok {
			return change(r)
		}
		return nil
	}
}

func refusal(why message.Refusal) func(*message.Result) message.Message {
	return func(r *message.Result) message.Message { return &message.Certify{Request: r.Request, Refusal: why} }
}

// notSigned are the answers to CERTIFY that do not contribute to a proof.
var notSigned = map[string]func(*message.Result) message.Message{
	"silence":            func(*message.Result) message.Message { return nil },
	"forgotten":          refusal(message.RefusalForgotten),
	"another request":    refusal(message.RefusalOther),
	"not executed":       refusal(message.RefusalUnexecuted),
	"unknown refusal":    refusal(77),
	"another result":     func(r *message.Result) message.Message { r.Value[0]++; r.Sig[0]++; return r },
	"another's name":     func(r *message.Result) message.Message { r.Signer ^= 1; return r },
	"of something else":  func(r *message.Result) message.Message { r.Request[0]++; return r },
	"a broken signature": func(r *message.Result) message.Message { r.Sig = make([]byte, 64); return r },
}

// Whatever f Byzantine replicas answer, the client gets a valid proof (spec X3).
func TestProofDespiteByzantineReplicas(t *testing.T) {
	for name, forge := range notSigned {
		for faulty := range 4 {
			synctest.Test(t, func(t *testing.T) {
				c, cl := certifying(t, 4)
				c.do(func() { c.nodes[faulty].answers(forge) })
				members, err := cert.NewMembers(c.genesis)
				require.NoError(t, err)
				p, err := cl.DoCertified(within(t, time.Minute), []byte("op"))
				require.NoError(t, err, "%s, Byzantine %d", name, faulty)
				p, err = cert.Verify(members, p.Bytes())
				require.NoError(t, err)
				require.Equal(t, uint64(2), place(t, "op", p.Result()))
			})
		}
	}
}

// If too few replicas can sign, DoCertified fails at once. The error holds the result and says what to do.
func TestNoProof(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cl := certifying(t, 4)
		c.do(func() {
			c.nodes[0].answers(notSigned["forgotten"])
			c.nodes[1].answers(notSigned["another result"])
			c.nodes[3].answers(notSigned["another request"])
		})
		began := time.Now()
		p, err := cl.DoCertified(within(t, time.Minute), []byte("op"))
		require.Nil(t, p)
		var unproven *client.UnprovenError
		require.ErrorAs(t, err, &unproven)
		require.ErrorIs(t, err, client.ErrForgotten, "it was executed")
		require.Equal(t, uint64(2), place(t, "op", unproven.Result))
		require.ErrorContains(t, err, "submit a new operation")
		require.ErrorContains(t, err, "replica 10: no longer has the request")
		require.ErrorContains(t, err, "replica 11: has signed a different result")
		require.ErrorContains(t, err, "replica 13: executed a different request")
		require.Zero(t, time.Since(began))
	})
}

// Replicas that are lagging or offline are asked for their signatures again.
func TestProofOfReplicasThatAreBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cl := certifying(t, 4)
		correct := c.nodes[1].signs
		c.do(func() {
			for _, n := range c.nodes[1:] {
				n.answers(notSigned["not executed"])
			}
		})
		began := time.Now()
		time.AfterFunc(25*time.Millisecond, func() { c.do(func() { c.nodes[1].signs = correct }) })
		_, err := cl.DoCertified(within(t, time.Minute), []byte("op"))
		require.NoError(t, err)
		require.Less(t, time.Since(began), 100*time.Millisecond)

		c.do(func() {
			for _, n := range c.nodes {
				n.signs = nil // it ignores CERTIFY
			}
		})
		_, err = cl.DoCertified(within(t, time.Minute), []byte("op"))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "replica 10, 11, 12, 13: no answer")
		_, err = cl.Do(within(t, time.Minute), []byte("op"))
		require.NoError(t, err)
	})
}

// A proof that cannot be completed does not block other operations for long.
func TestProofHoldsNobodyUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cl := certifying(t, 4, func(cfg *client.Config) { cfg.Window = 4 })
		c.do(func() {
			for _, n := range c.nodes {
				n.signs = nil
			}
		})
		ended := make(chan error, 1)
		go func() {
			_, err := cl.DoCertified(t.Context(), []byte("op"))
			ended <- err
		}()
		synctest.Wait()
		for range 20 {
			_, err := cl.Do(within(t, 10*time.Second), []byte("later"))
			require.NoError(t, err)
		}
		require.ErrorIs(t, <-ended, client.ErrUnanswered)
	})
}

// DoCertified returns when the client is closed, and when its context ends before anything is sent.
func TestDoCertifiedEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cl := certifying(t, 4)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := cl.DoCertified(ctx, []byte("op"))
		require.Equal(t, context.Canceled, err)
		require.EqualValues(t, 1, c.executed())
		c.do(func() {
			for _, n := range c.nodes {
				n.signs = nil
			}
		})
		ended := make(chan error, 1)
		go func() {
			_, err := cl.DoCertified(t.Context(), []byte("op"))
			ended <- err
		}()
		synctest.Wait()
		require.NoError(t, cl.Close())
		err = <-ended
		require.ErrorIs(t, err, client.ErrClosed)
		var unproven *client.UnprovenError
		require.ErrorAs(t, err, &unproven)
	})
}

// BenchmarkDoCertified measures the extra cost of a proof, with four replicas in this process and no disk.
func BenchmarkDoCertified(b *testing.B) {
	_, cl := started(b, func() pbft.Application { return new(counter) }, transport.Limits{})
	op := make([]byte, 256)
	for name, do := range map[string]func() error{
		"result": func() error { _, err := cl.Do(b.Context(), op); return err },
		"proof":  func() error { _, err := cl.DoCertified(b.Context(), op); return err },
	} {
		b.Run(name, func(b *testing.B) {
			start := cpuTime(b)
			for b.Loop() {
				if err := do(); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(cpuTime(b)-start)/float64(b.N), "cpu-ns/op")
		})
	}
}

// With QuorumProofs, one member that does not sign is tolerated, and a second one ends the call at once (spec X3).
func TestQuorumProofs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cl := certifying(t, 4, func(cfg *client.Config) { cfg.QuorumProofs = true })
		c.do(func() { c.nodes[0].answers(notSigned["another result"]) })
		p, err := cl.DoCertified(within(t, time.Minute), []byte("op"))
		require.NoError(t, err)
		require.True(t, p.HasQuorum())

		c.do(func() { c.nodes[1].answers(notSigned["forgotten"]) })
		_, err = cl.DoCertified(within(t, time.Minute), []byte("op"))
		require.ErrorAs(t, err, new(*client.UnprovenError))
		require.NotErrorIs(t, err, context.DeadlineExceeded)
	})
}
