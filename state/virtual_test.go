package state_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/statetest"
	"github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
	links "github.com/twothirds-bft/twothirds/transport/memory"
)

// virtualCluster has four whole replicas and a client in virtual time.
type virtualCluster struct {
	t       *testing.T
	rules   state.Config
	genesis message.Genesis
	peers   map[transport.Peer]string
	net     *links.Network
	hosts   [4]virtualHost
	client  *client.Client
	delay   time.Duration // of each frame to the replicas that start afterwards
	logs    slog.Handler  // of those replicas, or nil
	term    time.Duration // of those replicas, or 0 for the default
	keep    int64         // of those replicas
}

// virtualHost is the machine of a replica, and its wall clock.
type virtualHost struct {
	key     *crypto.PrivateKey
	dir     string
	log     *memory.Log
	store   *state.Store
	replica *pbft.Replica

	ahead          atomic.Int64
	unsynchronized atomic.Bool
}

func (h *virtualHost) Now() (clock.Interval, error) {
	if h.unsynchronized.Load() {
		return clock.Interval{}, clock.ErrUnsynchronized
	}
	now := time.Now().UTC().Add(time.Duration(h.ahead.Load()))
	return clock.Interval{Earliest: now.Add(-time.Second), Latest: now.Add(time.Second)}, nil
}

// lastingLog outlives its replica.
type lastingLog struct{ *memory.Log }

func (l lastingLog) Close() error { return l.Sync() }

var allFour = []int{0, 1, 2, 3}

// inVirtualCluster calls f with a cluster that has not started.
func inVirtualCluster(t *testing.T, rules state.Config, f func(*virtualCluster)) {
	atLevel(t, message.BudgetLevel, rules, f)
}

// inNewCluster is like inVirtualCluster, but the state begins in edition 3.
func inNewCluster(t *testing.T, rules state.Config, f func(*virtualCluster)) {
	atLevel(t, message.FoundingLevel, rules, f)
}

func atLevel(t *testing.T, level uint32, rules state.Config, f func(*virtualCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &virtualCluster{t: t, rules: rules, peers: make(map[transport.Peer]string), net: links.NewNetwork()}
		c.genesis = message.Genesis{Name: "virtual", Interval: 128, Level: level}
		for i := range c.hosts {
			h := &c.hosts[i]
			h.key, h.dir = statetest.Key(fmt.Sprint("member ", i)), t.TempDir()
			c.peers[h.key.Public()] = ""
			c.genesis.Members = append(c.genesis.Members, message.Member{ID: message.ReplicaID(i), Key: h.key.Public(), Power: 1})
		}
		key := statetest.Key("client")
		var err error
		c.client, err = client.New(client.Config{
			Genesis: c.genesis, Key: key, Logger: slog.New(slog.DiscardHandler),
			Connect: func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
				return c.net.JoinClient(key.Public(), transport.Config{Members: c.peers, Handler: h, OnUp: up})
			},
		})
		require.NoError(t, err)
		defer c.stop(allFour...)
		defer c.client.Close()
		f(c)
	})
}

func (c *virtualCluster) start(ids ...int) {
	for _, i := range ids {
		h := &c.hosts[i]
		first := h.log == nil
		lost := first && h.store != nil
		if first {
			h.log = memory.New()
		}
		var err error
		h.store, err = c.rules.Open(h.dir)
		require.NoError(c.t, err)
		h.replica, err = pbft.Start(pbft.Config{
			Genesis: c.genesis, Self: message.ReplicaID(i), Key: h.key, Log: lastingLog{h.log}, Bootstrap: first && !lost, Learn: lost, Program: "virtual",
			Application: h.store, Wall: h, Term: c.term, KeepBytes: c.keep, Logger: slog.New(cmp.Or(c.logs, slog.DiscardHandler)),
			Connect: func(handler transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
				return c.net.Join(h.key.Public(), c.delayed(transport.Config{Members: c.peers, Handler: handler, OnUp: up}))
			},
		})
		require.NoError(c.t, err)
	}
}

// delayed has frames and new links reported after the cluster's delay. They share a queue, because a transport must not
// call OnUp concurrently with the Handler.
func (c *virtualCluster) delayed(cfg transport.Config) transport.Config {
	delay := c.delay
	if delay == 0 {
		return cfg
	}
	ended := c.t.Context().Done()
	queue := make(chan func(), 1<<12)
	go func() {
		for {
			select {
			case deliver := <-queue:
				deliver()
			case <-ended:
				return
			}
		}
	}()
	later := func(deliver func()) {
		arrived := time.After(delay)
		queue <- func() {
			select {
			case <-arrived:
				deliver()
			case <-ended:
			}
		}
	}
	handler, up := cfg.Handler, cfg.OnUp
	cfg.Handler = func(from transport.Peer, frame []byte) { later(func() { handler(from, frame) }) }
	cfg.OnUp = func(peer transport.Peer) { later(func() { up(peer) }) }
	return cfg
}

func (c *virtualCluster) stop(ids ...int) {
	for _, i := range ids {
		if h := &c.hosts[i]; h.replica != nil {
			require.NoError(c.t, h.replica.Close())
			require.NoError(c.t, h.store.Close())
			h.replica = nil
		}
	}
}

func (c *virtualCluster) setClocks(ahead time.Duration, ids ...int) {
	for _, i := range ids {
		c.hosts[i].ahead.Store(int64(ahead))
	}
}

// do returns the encoded result of an operation, or the error. Any goroutine may call it.
func (c *virtualCluster) do(op string) string {
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Hour)
	defer cancel()
	got, err := c.client.Do(ctx, []byte(op))
	if err != nil {
		return err.Error()
	}
	return string(got)
}

// later submits an operation in the background.
func (c *virtualCluster) later(op string) <-chan string {
	got := make(chan string, 1)
	go func() { got <- c.do(op) }()
	return got
}

func (c *virtualCluster) read(query string) string {
	answer, err := c.client.Read(c.t.Context(), []byte(query))
	require.NoError(c.t, err)
	return string(answer)
}
