package flood

import (
	"context"
	"crypto/rand"
	"log/slog"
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

// The roles that the attacker can have. The primary's term outlasts a run.
const primary, backup = 0, 3

type validator struct {
	key      *crypto.PrivateKey
	node     *node.Node
	replica  *pbft.Replica
	endpoint *network.Endpoint
	receive  transport.Handler
}

type cluster struct {
	genesis  message.Genesis
	network  *network.Network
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

// start returns a cluster that has made its first height.
func start(tb testing.TB, attacker, opBytes int) *cluster {
	c := &cluster{ctx: tb.Context(), network: network.NewNetwork()}
	c.genesis = message.Genesis{Name: "flood", Interval: 128, OpBytes: opBytes, Level: message.NewestLevel()}
	var all []*validator
	for i := range 4 {
		key, err := crypto.Generate(rand.Reader)
		require.NoError(tb, err)
		all = append(all, &validator{key: key})
		c.genesis.Members = append(c.genesis.Members, message.Member{ID: message.ReplicaID(i), Key: key.Public(), Power: 1})
	}
	c.attacker = all[attacker]
	for i, v := range all {
		c.serve(tb, message.ReplicaID(i), v)
		if v != c.attacker {
			c.correct = append(c.correct, v)
		}
	}
	tb.Cleanup(c.workers.Wait)
	for _, v := range all {
		require.Eventually(tb, func() bool { return v.node.Status().Height > 0 && c.session.Load() != nil }, time.Minute, 10*time.Millisecond)
	}
	return c
}

func (c *cluster) serve(tb testing.TB, id message.ReplicaID, v *validator) {
	log, peers := slog.New(slog.DiscardHandler), map[transport.Peer]string{}
	for _, m := range c.genesis.Members {
		peers[m.Key] = ""
	}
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
		Genesis: c.genesis, Self: id, Key: v.key, Log: memory.New(), Bootstrap: true, Program: "flood", Logger: log,
		Connect: func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			e, err := c.network.Join(v.key.Public(), transport.Config{Members: peers, Handler: h, OnUp: up})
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
