package flood

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cometbft/cometbft/abci/example/kvstore"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/abci/internal/node"
	"github.com/twothirds-bft/twothirds/abci/internal/testnet"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
	network "github.com/twothirds-bft/twothirds/transport/memory"
)

const validators = 4

// The roles that the attacker can have. The primary's term outlasts a run.
const primary, backup = 0, 3

type validator struct {
	id       message.ReplicaID
	key      *crypto.PrivateKey
	node     *node.Node
	replica  *pbft.Replica
	endpoint transport.Endpoint
	receive  transport.Handler
}

type cluster struct {
	genesis  message.Genesis
	all      []*validator
	correct  []*validator
	attacker *validator

	ctx     context.Context // ends with the test
	workers sync.WaitGroup

	session atomic.Pointer[message.SessionID] // of the attacker
	ordered atomic.Int64                      // its operations
}

// unlimited is the attacker's application, which lifts the limits of its own replica and counts its operations.
type unlimited struct {
	*chain.Machine
	c *cluster
}

func (unlimited) TwothirdsClientRequests() int { return 0 }

func (unlimited) TwothirdsPrice() func(*message.Request) time.Duration {
	return func(*message.Request) time.Duration { return 0 }
}

func (u unlimited) Execute(b *pbft.Block) [][]byte {
	var count int64
	self := u.c.attacker.key.Public()
	for _, op := range b.Ops {
		if op.Client == self {
			count++
			if u.c.session.Load() == nil {
				u.c.session.Store(new(op.Session))
			}
		}
	}
	u.c.ordered.Add(count)
	return u.Machine.Execute(b)
}

// newCluster returns validators that do not run yet. Their keys are the same in every process.
func newCluster(tb testing.TB, attacker, opBytes int) *cluster {
	c := &cluster{ctx: tb.Context()}
	c.genesis = message.Genesis{Name: "flood", Interval: 128, OpBytes: opBytes, Level: message.NewestLevel()}
	for i := range validators {
		key, err := crypto.Generate(rand.NewChaCha8([32]byte{byte(i)}))
		require.NoError(tb, err)
		v := &validator{id: message.ReplicaID(i), key: key}
		c.all = append(c.all, v)
		c.genesis.Members = append(c.genesis.Members, message.Member{ID: v.id, Key: key.Public(), Power: 1})
		if i != attacker {
			c.correct = append(c.correct, v)
		}
	}
	c.attacker = c.all[attacker]
	return c
}

// start returns a cluster in this process that has made its first height.
func start(tb testing.TB, attacker, opBytes int) *cluster {
	c := newCluster(tb, attacker, opBytes)
	links := network.NewNetwork()
	peers := c.peers(make([]string, validators))
	for _, v := range c.all {
		c.serve(tb, v, func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			return links.Join(v.key.Public(), transport.Config{Members: peers, Handler: h, OnUp: up})
		})
	}
	tb.Cleanup(c.workers.Wait)
	for _, v := range c.all {
		c.awaitHeight(tb, v)
	}
	return c
}

func (c *cluster) peers(addresses []string) map[transport.Peer]string {
	peers := map[transport.Peer]string{}
	for i, m := range c.genesis.Members {
		peers[m.Key] = addresses[i]
	}
	return peers
}

// awaitHeight waits for a validator's first height. The attacker also waits until it knows its session.
func (c *cluster) awaitHeight(tb testing.TB, v *validator) {
	ready := func() bool { return v.node.Status().Height > 0 && (v != c.attacker || c.session.Load() != nil) }
	require.Eventually(tb, ready, time.Minute, 10*time.Millisecond)
}

func (c *cluster) serve(tb testing.TB, v *validator, connect func(transport.Handler, func(transport.Peer)) (transport.Endpoint, error)) {
	log := slog.New(slog.DiscardHandler)
	genesis, err := chain.NewGenesis(testnet.Genesis(c.genesis))
	require.NoError(tb, err)
	genesis, err = genesis.WithTurns()
	require.NoError(tb, err)
	v.node, err = node.Open(node.Config{
		App: appconn.InProcess(kvstore.NewInMemoryApplication()), Journal: new(journal.Memory), Genesis: genesis, Cluster: c.genesis, Key: v.key,
		Mempool: mempool.Config{SkipRecheck: true}, Logger: log,
	})
	require.NoError(tb, err)
	cfg, err := v.node.Configure(pbft.Config{
		Genesis: c.genesis, Self: v.id, Key: v.key, Log: memory.New(), Bootstrap: true, Program: "flood", Logger: log,
		Connect: func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			e, err := connect(h, up)
			v.endpoint, v.receive = e, h
			return e, err
		},
	})
	require.NoError(tb, err)
	if v == c.attacker {
		cfg.Application = unlimited{cfg.Application.(*chain.Machine), c}
	}
	v.replica, err = pbft.Start(cfg)
	require.NoError(tb, err)
	v.node.Serve(v.replica)
	tb.Cleanup(func() {
		require.NoError(tb, v.replica.Close())
		require.NoError(tb, v.node.Close())
	})
}

// repeat calls f in some goroutines until the test ends. Each pauses after a failure.
func (c *cluster) repeat(goroutines int, f func() error) {
	for range goroutines {
		c.workers.Go(func() {
			for c.ctx.Err() == nil {
				if f() != nil {
					time.Sleep(100 * time.Millisecond)
				}
			}
		})
	}
}

func (v *validator) execute(ctx context.Context, tx []byte) error {
	sent, err := v.node.Broadcast(ctx, tx)
	if err == nil {
		_, err = sent.Wait(ctx)
	}
	return err
}
