package liveheap

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/host"
	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/memory"
)

// The roles of the replicas.
const (
	primary message.ReplicaID = 0
	backup  message.ReplicaID = 2
	victim  message.ReplicaID = 3
)

// cluster has replicas whose logs are in files, so that those do not count as heap.
type cluster struct {
	t *testing.T

	// A test may change these before start. The replicas take their limits from the formula's variables.
	*formula
	faulty      map[message.ReplicaID]*liar.Behaviour
	application func(message.ReplicaID) pbft.Application

	// These stall the victim's log and application, and the reading of all faulty members and raw clients.
	disk, execution, reading gate

	random    *rand.ChaCha8
	genesis   message.Genesis
	door      *message.Door
	network   *memory.Network
	addresses map[transport.Peer]string
	replicas  []*pbft.Replica

	mu           sync.Mutex
	before, peak float64 // of the live heap
}

// run runs a test in virtual time, with a cluster that has not started yet.
func run(t *testing.T, test func(*testing.T, *cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{
			t: t, formula: readFormula(t), faulty: make(map[message.ReplicaID]*liar.Behaviour), random: rand.NewChaCha8([32]byte{}),
			network: memory.NewNetwork(), addresses: make(map[transport.Peer]string), before: liveHeap(),
		}
		c.variables["C"] = 0
		c.application = func(id message.ReplicaID) pbft.Application { return stateless{atVictim(id, &c.execution)} }
		defer c.disk.open()
		defer c.execution.open()
		defer c.reading.open()
		test(t, c)
	})
}

func (c *cluster) bytes(variable string) int { return int(c.variables[variable] * mib) }

func (c *cluster) newKey() *crypto.PrivateKey {
	key, err := crypto.Generate(c.random)
	require.NoError(c.t, err)
	return key
}

func (c *cluster) start() {
	c.genesis = message.Genesis{
		Level: message.NewestLevel(), Interval: message.Seq(c.variables["K"]), Sessions: int(c.variables["S"]),
		BlockBytes: c.bytes("B"), OpBytes: c.bytes("O"), ReplyBytes: c.bytes("R"),
	}
	keys := make([]*crypto.PrivateKey, int(c.variables["N"]))
	for i := range keys {
		keys[i] = c.newKey()
		c.genesis.Members = append(c.genesis.Members, message.Member{ID: message.ReplicaID(i), Key: keys[i].Public(), Power: 1})
		c.addresses[keys[i].Public()] = ""
	}
	id, members, err := c.genesis.Cluster()
	require.NoError(c.t, err)
	c.door = message.NewDoor(id, members, crypto.Ed25519{}, true, c.genesis.Limits())
	for i, key := range keys {
		c.startReplica(message.ReplicaID(i), key)
	}
	time.Sleep(time.Second)
}

func (c *cluster) startReplica(id message.ReplicaID, key *crypto.PrivateKey) {
	log, err := wal.Create(c.t.TempDir(), wal.Options{SegmentBytes: 4 * mib})
	require.NoError(c.t, err)
	r, err := pbft.Start(pbft.Config{
		Genesis: c.genesis, Self: id, Key: key, Bootstrap: true, AllowFewer: true, Program: "test", Logger: slog.New(slog.DiscardHandler),
		Log: gatedLog{log, atVictim(id, &c.disk)}, Application: c.application(id), PoolBytes: c.bytes("P"),
		Connect: func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			limits := transport.Limits{ClientsMax: c.genesis.Sessions, ClientBacklogBytesMax: c.bytes("Q")}
			cfg := transport.Config{Members: c.addresses, Handler: h, OnUp: up, Limits: limits}
			if c.faulty[id] == nil {
				return c.network.Join(key.Public(), cfg)
			}
			faulty := host.New(c.faulty[id], c.door, key, id, 1)
			cfg.Handler = c.reading.guard(faulty.Handler(h))
			endpoint, err := c.network.Join(key.Public(), cfg)
			return faulty.Wrap(endpoint), err
		},
	})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { require.NoError(c.t, r.Close()) })
	c.replicas = append(c.replicas, r)
}

// newClient returns a correct client.
func (c *cluster) newClient() *client.Client {
	key := c.newKey()
	cl, err := client.New(client.Config{
		Genesis: c.genesis, Key: key, Logger: slog.New(slog.DiscardHandler),
		Connect: func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
			return c.network.JoinClient(key.Public(), transport.Config{Members: c.addresses, Handler: h, OnUp: up})
		},
	})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = cl.Close() })
	c.variables["C"]++
	return cl
}

// do has a correct client execute an operation.
func (c *cluster) do(cl *client.Client, op []byte) {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	_, err := cl.Do(ctx, op)
	require.NoError(c.t, err)
}

func liveHeap() float64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc) / mib
}

// measure updates the peak of the live heap.
func (c *cluster) measure() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peak = max(c.peak, liveHeap()-c.before)
}

// exclude leaves so many bytes out of later measurements.
func (c *cluster) exclude(bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.before += float64(bytes) / mib
}

// flood calls step so many times. It lets the replicas handle each step, and measures the heap 20 times.
func (c *cluster) flood(steps int, step func(i int)) {
	for i := range steps {
		step(i)
		synctest.Wait()
		if (i+1)%max(steps/20, 1) == 0 {
			c.measure()
		}
	}
}

// requirePeak checks that the peak of the whole process lies between least and one replica's base plus the named terms.
func (c *cluster) requirePeak(least float64, terms ...string) {
	c.t.Helper()
	synctest.Wait()
	c.measure()
	bound := c.bound(c.t, "Base") + c.bound(c.t, terms...)
	c.t.Logf("the peak is %.0f MiB, and the bound %.0f MiB", c.peak, bound)
	require.LessOrEqual(c.t, c.peak, bound, "the live heap exceeds the terms %v of %s", terms, manual)
	require.GreaterOrEqual(c.t, c.peak, least, "the flood no longer fills what it is meant to")
	for _, r := range c.replicas {
		require.NoError(c.t, r.Err())
	}
}

// gate stalls those who pass it while it is shut. The zero gate is open.
type gate struct{ opened atomic.Pointer[chan struct{}] }

func (g *gate) shut() { g.opened.Store(new(make(chan struct{}))) }

func (g *gate) open() {
	opened := g.opened.Swap(nil)
	if opened != nil {
		close(*opened)
	}
}

func (g *gate) pass() {
	if opened := g.opened.Load(); opened != nil {
		<-*opened
	}
}

func (g *gate) guard(h transport.Handler) transport.Handler {
	return func(from transport.Peer, frame []byte) {
		g.pass()
		h(from, frame)
	}
}

// atVictim returns g for the victim, and an open gate for any other replica.
func atVictim(id message.ReplicaID, g *gate) *gate {
	if id == victim {
		return g
	}
	return new(gate)
}

// gatedLog passes a gate instead of syncing.
type gatedLog struct {
	storage.Log
	gate *gate
}

func (l gatedLog) Sync() error {
	l.gate.pass()
	return nil
}

// stateless is an application that needs no memory. It passes a gate in each block.
type stateless struct{ gate *gate }

func (stateless) Digest() pbft.Digest { return pbft.Digest{} }

func (a stateless) Execute(b *pbft.Block) [][]byte {
	a.gate.pass()
	return make([][]byte, len(b.Ops))
}
