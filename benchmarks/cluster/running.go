package cluster

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

// Running returns a System that only applies load to the running cluster of a genesis.toml. It supports no faults and
// checks nothing, and its loads must have an Operation. If the replicas accept only certain clients, pass one key for
// each client of the load.
func Running(genesis string, keys ...*crypto.PrivateKey) (benchmarks.System, error) {
	c, err := setup.ReadCluster(genesis)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	name := fmt.Sprintf("running/n=%d/signed=%s", len(c.Members), onOff(!c.Genesis.Unsigned))
	r := &running{genesis: genesis, keys: keys, name: name}
	r.observe = func(crypto.PublicKey) func(op, result []byte, err error) { return r.told }
	return r, nil
}

type running struct {
	dialer
	signedWork
	name string
}

func (r *running) Name() string  { return r.name }
func (r *running) Class() string { return "A" }
func (r *running) About() []string {
	return []string{"the running cluster of " + r.genesis + "; the machine is that of the clients"}
}
func (r *running) Check(context.Context, uint64, uint64) error { return nil }
func (r *running) Unchecked() string {
	return "the replicas' states and executions, because only load was applied"
}
func (r *running) Close() error { return nil }

// dialer makes the clients of a cluster that runs from files.
type dialer struct {
	genesis string
	keys    []*crypto.PrivateKey // by client; without any, each client gets a new key
	home    crypto.PublicKey     // of all clients, or zero

	// observe, if set, returns the function that is told of each outcome of a new client.
	observe func(crypto.PublicKey) func(op, result []byte, err error)

	dialling     sync.Mutex
	clients      []*client.Client
	orderedReads atomic.Uint64
}

func (d *dialer) Dial(_ context.Context, i int) (benchmarks.Caller, error) {
	key, err := crypto.Generate(rand.Reader)
	switch {
	case err != nil:
		return nil, err
	case i < len(d.keys):
		key = d.keys[i]
	case len(d.keys) > 0:
		return nil, fmt.Errorf("%w: more clients than the %d keys; each client needs its own", ErrConfig, len(d.keys))
	}
	var c caller
	if c.Client, err = twothirds.Dial(d.genesis, client.Config{Key: key, Home: d.home}); err != nil {
		return nil, err
	}
	if d.observe != nil {
		c.told = d.observe(key.Public())
	}
	d.dialling.Lock()
	defer d.dialling.Unlock()
	d.clients = append(d.clients, c.Client)
	return c, nil
}

func (d *dialer) DialReader(ctx context.Context, i int, ordered bool) (benchmarks.Caller, error) {
	k, err := d.Dial(ctx, i)
	if err != nil || !ordered {
		return k, err
	}
	return orderedReader{k.(caller), &d.orderedReads}, nil
}

func (d *dialer) Counters() benchmarks.Counters {
	d.dialling.Lock()
	defer d.dialling.Unlock()
	return clientCounters(d.clients, d.orderedReads.Load())
}
