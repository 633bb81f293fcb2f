package client_test

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	storage "github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/memory"
)

// counter is the mock cluster's application, for use with real replicas.
type counter uint64

func (c *counter) Execute(b *pbft.Block) (results [][]byte) {
	for i := range b.Ops {
		*c++
		results = append(results, binary.BigEndian.AppendUint64(append([]byte(nil), b.Ops[i].Data...), uint64(*c)))
	}
	return results
}

func (c *counter) Digest() (d pbft.Digest) {
	binary.BigEndian.PutUint64(d[:], uint64(*c))
	return d
}

// started returns four real replicas with the given transport limits, and a client.
func started(t testing.TB, app func() pbft.Application, limits transport.Limits, alter ...func(*client.Config)) ([]*pbft.Replica, *client.Client) {
	return startedOn(t, memory.NewNetwork(), app, limits, alter...)
}

// startedOn is like started, on a network that further clients can join.
func startedOn(t testing.TB, network *memory.Network, app func() pbft.Application, limits transport.Limits, alter ...func(*client.Config)) ([]*pbft.Replica, *client.Client) {
	members := make(map[transport.Peer]string)
	genesis := message.Genesis{Name: "test", Interval: 64}
	keys := make([]*crypto.PrivateKey, 4)
	for i := range keys {
		keys[i] = generate(t)
		members[keys[i].Public()] = ""
		genesis.Members = append(genesis.Members, message.Member{ID: message.ReplicaID(i), Key: keys[i].Public(), Power: 1})
	}
	replicas := make([]*pbft.Replica, len(keys))
	for i, key := range keys {
		r, err := pbft.Start(pbft.Config{
			Genesis: genesis, Self: message.ReplicaID(i), Key: key, Log: storage.New(), Bootstrap: true,
			Application: app(), Logger: slog.New(slog.DiscardHandler),
			Connect: func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
				return network.Join(key.Public(), transport.Config{Members: members, Handler: h, OnUp: up, Limits: limits})
			},
		})
		require.NoError(t, err)
		replicas[i] = r
		t.Cleanup(func() { require.NoError(t, r.Close()) })
	}
	key := generate(t)
	cfg := client.Config{
		Genesis: genesis, Key: key,
		Connect: func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
			return network.JoinClient(key.Public(), transport.Config{Members: members, Handler: h, OnUp: up})
		},
	}
	for _, f := range alter {
		f(&cfg)
	}
	cl, err := client.New(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, cl.Close()) })
	return replicas, cl
}

// The primary of four real replicas is closed under load. Every operation is executed once, and gets the result that
// all replicas computed.
func TestReplicas(t *testing.T) {
	replicas, cl := started(t, func() pbft.Application { return new(counter) }, transport.Limits{})
	seen := struct {
		sync.Mutex
		places map[uint64]bool
	}{places: map[uint64]bool{}}
	var closing sync.WaitGroup
	halfway := func() {}
	load := func(operations int) {
		var wg sync.WaitGroup
		for i := range operations {
			wg.Go(func() {
				op := fmt.Sprint("op", i)
				result, err := cl.Do(within(t, time.Minute), []byte(op))
				seen.Lock()
				defer seen.Unlock()
				if err != nil || len(result) != len(op)+8 || seen.places[place(t, op, result)] {
					t.Errorf("%s: %q %v", op, result, err)
					return
				}
				seen.places[place(t, op, result)] = true
				if len(seen.places) == 750 {
					halfway()
				}
			})
		}
		wg.Wait()
	}
	load(500)
	halfway = func() { closing.Go(func() { _ = replicas[0].Close() }) }
	load(500)
	closing.Wait()
	load(10)
	require.Len(t, seen.places, 1010)
	for at := range uint64(1010) {
		require.True(t, seen.places[at+1], "execution %d was acknowledged to nobody", at+1)
	}
	for _, r := range cl.Status().Replicas {
		require.Zero(t, r.Disagreed+r.Malformed, "replica %d", r.ID)
	}
}

// archive answers each operation with 32 KB that begin with it.
type archive struct{ counter }

func (a *archive) Execute(b *pbft.Block) [][]byte {
	results := a.counter.Execute(b)
	for i := range results {
		results[i] = append(results[i], make([]byte, 32<<10)...)
	}
	return results
}

// Results of 2 MB in one request come through queues of 300 KB (spec X2).
func TestLongResults(t *testing.T) {
	_, cl := started(t, func() pbft.Application { return new(archive) }, transport.Limits{ClientQueueBytesMax: 300 << 10})
	ops := make([][]byte, 64)
	for i := range ops {
		ops[i] = fmt.Append(nil, i)
	}
	results, errs := cl.DoAll(within(t, time.Minute), ops)
	require.Nil(t, errs)
	for i, result := range results {
		require.Len(t, result, len(ops[i])+8+32<<10)
		require.Equal(t, uint64(i+1), place(t, string(ops[i]), result[:len(ops[i])+8]))
	}
}

// odd returns oversized or nondeterministic results for some operations.
type odd struct {
	counter
	me int
}

func (o *odd) Execute(b *pbft.Block) [][]byte {
	results := o.counter.Execute(b)
	for i := range results {
		switch string(b.Ops[i].Data) {
		case "long":
			results[i] = make([]byte, 1_200_000)
		case "longest":
			results[i] = make([]byte, 5<<20)
		case "differ":
			results[i] = fmt.Append(nil, "replica ", o.me)
		}
	}
	return results
}

// An operation whose result cannot be delivered fails with an error that says why, and does not block others (spec X2).
func TestNoResult(t *testing.T) {
	longtest.Slow(t)
	replicas := 0
	_, cl := started(t, func() pbft.Application { replicas++; return &odd{me: replicas} }, transport.Limits{})
	_, errs := cl.DoAll(within(t, time.Minute), [][]byte{[]byte("a"), []byte("long"), []byte("b"), []byte("differ"), []byte("longest"), []byte("c")})
	for _, i := range []int{0, 2, 5} {
		require.NoError(t, errs[i])
	}
	require.ErrorIs(t, errs[1], client.ErrResultTooLong)
	require.ErrorIs(t, errs[4], client.ErrResultTooLong)
	require.ErrorContains(t, errs[3], `"replica 1"`)
	for _, op := range []string{"long", "differ"} {
		_, err := cl.Do(within(t, time.Minute), []byte(op))
		require.ErrorIs(t, err, client.ErrForgotten)
		_, err = cl.Do(within(t, time.Minute), []byte("later"))
		require.NoError(t, err)
	}

	before := cl.Seen()
	_, err := cl.Do(within(t, time.Minute), []byte("long"))
	require.ErrorIs(t, err, client.ErrResultTooLong)
	require.Greater(t, cl.Seen(), before, "a stale read must reflect that operation")
}
