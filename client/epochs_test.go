package client_test

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// verified checks a proof with the genesis alone, and returns its epoch.
func (f *fleet) verified(p *cert.Proof) message.Epoch {
	members, err := cert.NewMembers(f.genesis)
	require.NoError(f.t, err)
	p, err = cert.Verify(members, p.Bytes())
	require.NoError(f.t, err)
	return p.Epoch()
}

// tally holds what a client's operations have returned.
type tally struct {
	mu     sync.Mutex
	places []uint64
	proofs []*cert.Proof
}

// run executes operations one after another, every fourth with a proof.
func (y *tally) run(t *testing.T, cl *probe, operations int) {
	for n := range operations {
		var (
			result []byte
			proof  *cert.Proof
			err    error
		)
		if n%4 != 0 {
			result, err = cl.Do(within(t, time.Minute), []byte("op"))
		} else if proof, err = cl.DoCertified(within(t, time.Minute), []byte("op")); err == nil {
			result = proof.Result()
		}
		if err != nil {
			t.Error(err)
			return
		}
		y.mu.Lock()
		y.places = append(y.places, binary.BigEndian.Uint64(result[len("op"):]))
		if proof != nil {
			y.proofs = append(y.proofs, proof)
		}
		y.mu.Unlock()
	}
}

// A client runs through the replacement of all founders in one session, without an error or a timeout, and the genesis
// verifies its proofs (spec G11, G13). Clients that start afterwards need one current address or the certificates.
func TestClientOutlivesTheFounders(t *testing.T) {
	longtest.Slow(t)
	inFleet(t, func(t *testing.T, f *fleet) {
		cl := f.dial(0, 1, 2, 3)
		var y tally
		y.run(t, cl, 1)
		for _, powers := range []string{"11110000", "00001111", "----1111"} {
			var load sync.WaitGroup
			for range longtest.Pick(2, 8) {
				load.Go(func() { y.run(t, cl, 3*int(f.genesis.Interval)) }) // more blocks than a change needs
			}
			f.change(powers)
			load.Wait()
			if f.replicas[4] == nil {
				f.start(4, 5, 6, 7)
			}
			time.Sleep(time.Second) // all are ready, so that the next change is made while the load runs
		}
		y.run(t, cl, 1)
		slices.Sort(y.places)
		for i, at := range y.places {
			require.Equal(t, uint64(i+1), at, "each operation is executed once")
		}
		epochs := make(map[message.Epoch]bool)
		for _, proof := range y.proofs {
			epochs[f.verified(proof)] = true
		}
		require.Len(t, epochs, 4)
		require.Zero(t, cl.count(message.KindFetchEpoch), "a request has timed out")
		require.Equal(t, uint64(1), cl.Status().Stats.Sessions)
		require.Len(t, cl.link.Links(), 4)
		require.Empty(t, cl.logged())
		for _, r := range f.replicas[:4] {
			<-r.Done()
		}
		lateClients(t, f)
	})
}

// lateClients starts clients with the genesis of a cluster whose founders are gone.
func lateClients(t *testing.T, f *fleet) {
	certs, err := f.dial(0, 1, 2, 3).Epochs(within(t, 3*time.Second))
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.ErrorContains(t, err, "no replica has answered")
	require.Empty(t, certs)

	newcomer := f.dial(6) // an address that the genesis does not have
	certs, err = newcomer.Epochs(within(t, time.Minute))
	require.NoError(t, err)
	require.Len(t, certs, 3)
	newcomer.works(t)

	f.dialWith(func(cfg *client.Config) { cfg.Epochs = certs }, 0, 1, 2, 3).works(t)
	cfg := client.Config{Genesis: f.genesis, Epochs: certs[1:]}
	require.ErrorIs(t, cfg.Validate(), client.ErrConfig)
	require.ErrorIs(t, cfg.Validate(), message.ErrCert)
}

// The founders have lost their power, and a client missed that or knows only one of them. An empty address keeps the
// configured one (spec G11).
func TestStaleClients(t *testing.T) {
	longtest.Slow(t)
	inFleet(t, func(t *testing.T, f *fleet) {
		deaf, hidden := f.dial(0, 1, 2, 3), f.dialWith(hideSetMembers, 0, 1, 2, 3)
		deaf.works(t)
		deaf.dropping(isEpoch)
		f.change("11110000")
		hidden.works(t)
		require.Contains(t, hidden.logged(), "lacks the method SetMembers")
		f.start(4, 5, 6, 7)
		f.change("00001111")
		for _, r := range f.replicas[:3] {
			require.NoError(t, r.Close())
		}

		deaf.dropping(nil)
		deaf.works(t)
		require.Equal(t, uint64(1), deaf.Status().Stats.Sessions)
		for i, want := range map[int]string{3: "configured3", 4: "announced4"} {
			l, _ := deaf.link.Link(f.keys[i].Public())
			require.Equal(t, want, l.Dialled)
		}
		f.dial(3).works(t)

		_, err := hidden.Do(within(t, time.Second), []byte("op"))
		require.ErrorContains(t, err, "replica 4: the endpoint has no address for it")
	})
}

// linksOnly is a wrapper that hides SetMembers.
type linksOnly interface {
	client.Endpoint
	Links() []transport.Link
}

func hideSetMembers(cfg *client.Config) {
	connect := cfg.Connect
	cfg.Connect = func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
		e, err := connect(h, up)
		return struct{ linksOnly }{e.(linksOnly)}, err
	}
}

// Without forwarding, a client must send to the primary. It finds that of view 0 again in a new epoch, without a
// timeout (spec G11).
func TestUnsignedClientFindsTheNewPrimary(t *testing.T) {
	inOneFleet(t, func(f *fleet) { f.genesis.Unsigned = true }, func(t *testing.T, f *fleet) {
		cl := f.dial(0, 1, 2, 3)
		cl.works(t)
		require.NoError(t, f.replicas[0].Close())
		cl.works(t)
		require.Equal(t, message.ReplicaID(1), cl.Status().Target)
		f.change("0211")
		synctest.Wait()
		before := cl.Status().Stats.Retransmitted
		cl.works(t)
		require.Equal(t, message.ReplicaID(1), cl.Status().Target, "view 1 would have replica 2 as its primary")
		require.Equal(t, before, cl.Status().Stats.Retransmitted)
	})
}

// The voters of a result's block sign it, although they have lost their power before they are asked (spec G13).
func TestProofFromBeforeAChange(t *testing.T) {
	inOneFleet(t, nil, func(t *testing.T, f *fleet) {
		cl := f.dial(0, 1, 2, 3)
		cl.dropping(func(m message.Message) bool { return m.Kind() == message.KindCertify })
		go func() {
			time.Sleep(10 * time.Millisecond)
			f.handOver()
			cl.dropping(nil)
		}()
		proof, err := cl.DoCertified(within(t, time.Minute), []byte("op"))
		require.NoError(t, err)
		require.Equal(t, message.Epoch(2), cl.Members().Epoch())
		require.Zero(t, f.verified(proof))
	})
}

// A client that has missed a change gets a result from the members that it knows, and learns of the change only when it
// asks them to sign (spec G13).
func TestProofAfterAMissedChange(t *testing.T) {
	longtest.Slow(t)
	inOneFleet(t, nil, func(t *testing.T, f *fleet) {
		cl := f.dial(0, 1, 2, 3)
		for _, change := range []func(){func() { f.change("2111") }, f.handOver} {
			cl.dropping(isEpoch)
			change()
			synctest.Wait()
			cl.dropping(nil)
			proof, err := cl.DoCertified(within(t, time.Minute), []byte("op"))
			require.NoError(t, err)
			require.Equal(t, f.admin.Members().Epoch(), f.verified(proof))
		}
	})
}

// A faulty member cannot make a client change its members or wait for an epoch that does not exist, and a certificate
// counts whoever sends it (spec G11).
func TestForgedEpochs(t *testing.T) {
	inOneFleet(t, nil, func(t *testing.T, f *fleet) {
		cl, faulty := f.dial(0, 1, 2, 3), f.keys[3].Public()
		cl.dropping(isEpoch)
		f.change("11110")
		certs, err := f.admin.Epochs(within(t, time.Minute))
		require.NoError(t, err)
		weak, usurped, empty := certs[0], certs[0], certs[0]
		weak.Stable.Votes, usurped.Members, empty.Members = weak.Stable.Votes[:2], usurped.Members[3:], nil
		for _, forged := range []*message.EpochCert{&weak, &usurped, &empty} {
			cl.forge(t, faulty, &message.EpochStatus{Epoch: 1, Cert: forged})
		}
		require.Zero(t, cl.Members().Epoch())
		require.Equal(t, uint64(3), cl.Status().Replicas[3].Malformed)
		cl.forge(t, faulty, &message.EpochStatus{Epoch: 1<<64 - 1, Answer: true})
		require.Equal(t, 1, cl.count(message.KindFetchEpoch), "only the sender is asked, and only once")

		cl.forge(t, transport.Peer{9}, &message.EpochStatus{Cert: &certs[0]})
		require.Equal(t, message.Epoch(1), cl.Members().Epoch())
		cl.dropping(nil)
		cl.works(t)
		got, err := cl.Epochs(within(t, client.DefaultRetryMin))
		require.NoError(t, err)
		require.Equal(t, certs, got)
	})
}

// Epochs returns what a single replica knows if no quorum answers.
func TestEpochsWithoutAQuorum(t *testing.T) {
	inOneFleet(t, nil, func(t *testing.T, f *fleet) {
		f.change("11110")
		synctest.Wait()
		for _, r := range f.replicas[:3] {
			require.NoError(t, r.Close())
		}
		cl := f.dial(3)
		certs, err := cl.Epochs(t.Context())
		require.NoError(t, err)
		require.Len(t, certs, 1)
		require.NoError(t, cl.Close())
		_, err = cl.Epochs(t.Context())
		require.ErrorIs(t, err, client.ErrClosed)
	})
}
