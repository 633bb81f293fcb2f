package client_test

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/readproof"
	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// certified makes a certified read, checks that three replicas have validly signed it, and returns the answer's data.
func (f *fleet) certified(p *probe, query string) []byte {
	q := readproof.Question{Challenge: generate(f.t).Public(), Query: []byte(query)}
	proof, err := readproof.Ask(within(f.t, time.Minute), p.Client, q, 0)
	require.NoError(f.t, err)
	a := message.Attestation{
		Cluster: proof.Cluster, Epoch: p.Members().Epoch(), Challenge: q.Challenge, Client: proof.Client,
		Query: message.ReadDigest(q.Query), Answer: message.ReadDigest(proof.Answer),
	}
	require.GreaterOrEqual(f.t, len(proof.Votes), 3)
	for _, v := range proof.Votes {
		require.True(f.t, crypto.Ed25519{}.Verify(f.keys[v.Signer].Public(), a.AppendSigned(nil), v.Sig))
	}
	return proof.Answer[1:]
}

// Short and long answers and refusals are proved, also after a change of members (spec Q7).
func TestCertifiedReads(t *testing.T) {
	withOracles(t, nil, func(t *testing.T, f *fleet) {
		require.Len(t, f.certified(f.admin, "3"), 3)
		require.Len(t, f.certified(f.admin, "30000"), 30000)

		answer, proof, err := f.admin.ReadCertified(within(t, time.Minute), []byte("1000000"), [32]byte{})
		require.ErrorIs(t, err, client.ErrAnswerTooLong)
		require.Nil(t, answer)
		require.NotEmpty(t, proof)

		f.handOver()
		require.Len(t, f.certified(f.admin, "30000"), 30000)
	})
}

// A right answer with a false signature does not get into a proof (spec Q7).
func TestForgedSignatureOfAnAnswer(t *testing.T) {
	withOracles(t, nil, func(t *testing.T, f *fleet) {
		f.admin.dropping(func(m message.Message) bool {
			if read, ok := m.(*message.Read); ok {
				forged := &message.Answers{ID: read.ID, List: [][]byte{{0, 0}}, Sigs: make([][message.SignatureSize]byte, 1)}
				f.admin.handler(f.keys[0].Public(), frameOf(t, forged))
			}
			return false
		})
		f.certified(f.admin, "1")
	})
}

// A caller of a gateway could otherwise have answers sent under the ID of another caller's read (spec Q7).
func TestReservedQuery(t *testing.T) {
	withOracles(t, nil, func(t *testing.T, f *fleet) {
		const prefix = "twothirds\x01\x4e"
		read := &message.Read{Queries: [][]byte{nil}, Challenges: make([][32]byte, 1)}
		whole, err := wire.Append([]byte(prefix), read)
		require.NoError(t, err)

		_, err = f.admin.Read(within(t, time.Minute), whole)
		require.ErrorIs(t, err, client.ErrQuery)
		require.ErrorContains(t, err, "reserved")

		_, err = f.admin.Read(within(t, time.Minute), []byte(prefix+"ame"))
		require.NoError(t, err)
	})
}

// delayed returns a handler that passes frames on in order, and 50 ms late unless they come from near.
func delayed(t *testing.T, h transport.Handler, near func(transport.Peer) bool) transport.Handler {
	type frame struct {
		due  time.Time
		from transport.Peer
		data []byte
	}
	line := make(chan frame, 1<<14)
	go func() {
		for {
			select {
			case x := <-line:
				if signing.Pause(t.Context(), time.Until(x.due)) {
					h(x.from, x.data)
				}
			case <-t.Context().Done():
				return
			}
		}
	}()
	return func(from transport.Peer, data []byte) {
		if near(from) {
			h(from, data)
		} else {
			line <- frame{time.Now().Add(50 * time.Millisecond), from, bytes.Clone(data)}
		}
	}
}

// inRegions puts each replica into a region of its own, and returns a client in the region of one of them.
func inRegions(t *testing.T, home int, test func(*testing.T, *fleet, *probe)) {
	withOracles(t, func(f *fleet, cfg *pbft.Config) {
		connect, atHome, members := cfg.Connect, int(cfg.Self) == home, f.addresses(0, 1, 2, 3)
		cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			return connect(delayed(f.t, h, func(from transport.Peer) bool { return atHome && members[from] == "" }), up)
		}
	}, func(t *testing.T, f *fleet) {
		test(t, f, f.dialWith(func(cfg *client.Config) {
			connect := cfg.Connect
			cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
				return connect(delayed(t, h, func(from transport.Peer) bool { return from == f.keys[home].Public() }), up)
			}
		}, 0, 1, 2, 3))
	})
}

// With 50 ms between regions and a silent member, a key that every block changes is read within a second of virtual time. That
// includes the client's first read, which must open a session (spec Q7).
func TestCertifiedReadOfHotKey(t *testing.T) {
	for home := range 2 {
		inRegions(t, home, func(t *testing.T, f *fleet, p *probe) {
			time.Sleep(time.Second)
			require.NoError(t, f.replicas[3].Close())
			var written atomic.Uint64
			go func() {
				for signing.Pause(t.Context(), 20*time.Millisecond) {
					go func() {
						if _, err := f.replicas[0].Submit(t.Context(), nil); err == nil {
							written.Add(1)
						}
					}()
				}
			}()
			time.Sleep(time.Second)

			for range 6 {
				began, before := time.Now(), written.Load()
				require.GreaterOrEqual(t, counted(t)(f.certified(p, ""), nil), before)
				require.LessOrEqual(t, time.Since(began), time.Second)
			}
			require.Positive(t, p.Status().Reads.Ordered)
		})
	}
}

// Callers that overload slow signers and then give up keep getting proofs, and hold up neither writes nor another client (spec D4, Q7).
func TestCertifiedReadsOfSlowSigners(t *testing.T) {
	withOracles(t, attestSlowly, func(t *testing.T, f *fleet) {
		other := f.dial(0, 1, 2, 3)
		other.works(t)
		for round := range 4 {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			var proofs atomic.Int32
			var callers sync.WaitGroup
			for range 200 {
				callers.Go(func() {
					if _, _, err := f.admin.ReadCertified(ctx, []byte("1"), [32]byte{}); err == nil {
						proofs.Add(1)
					}
				})
				synctest.Wait()
			}

			began := time.Now()
			other.works(t)
			f.certified(other, "1")
			require.LessOrEqual(t, time.Since(began), 10*attestTime)

			callers.Wait()
			cancel()
			require.GreaterOrEqual(t, proofs.Load(), int32(8), fmt.Sprint("round ", round))
		}
	})
}
