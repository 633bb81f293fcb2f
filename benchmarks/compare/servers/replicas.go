package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/internal/wait"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/state/result"
)

const ourName = "twothirds"

var replicaIDs = []int{0, 1, 2, 3}

// replicas is the store on twothirds, with the settings of a new cluster.
type replicas struct {
	cluster *harness.Cluster
	gateway *gateway
	control *client.Client // fills and checks the store

	keys [benchmarks.ClientsMax]*crypto.PrivateKey // by client; reused, so that the session table does not grow with the rounds
}

func startReplicas(ctx context.Context, h *host) (r *replicas, err error) {
	r = &replicas{cluster: h.cluster}
	for _, id := range replicaIDs {
		if err := r.cluster.Start(id); err != nil {
			return nil, err
		}
	}
	if err := wait.Until(ctx, r.ready); err != nil {
		return nil, err
	}
	if r.control, err = twothirds.Dial(r.cluster.Genesis(), client.Config{}); err != nil {
		return nil, err
	}
	h.onClose(r.control.Close)
	r.gateway, err = startGateway(ctx, h)
	return r, err
}

// configureReplicas adds keys to each node.toml. Serving profiles costs nothing until one is requested.
func (o *options) configureReplicas(dir string) error {
	keys := "admin_profiling = true\n"
	if o.stateMemory != 0 {
		size, _ := o.stateMemory.MarshalText()
		keys += fmt.Sprintf("state_memory = %q\n", size)
	}
	for _, id := range replicaIDs {
		file := filepath.Join(dir, fmt.Sprint("replica", id), "node.toml")
		settings, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		if err := os.WriteFile(file, append([]byte(keys), settings...), 0o600); err != nil {
			return err
		}
	}
	return nil
}

func (r *replicas) ready(ctx context.Context) error {
	for _, id := range replicaIDs {
		if _, err := r.cluster.Admin(ctx, id, http.MethodGet, "/readyz", nil); err != nil {
			return err
		}
	}
	return nil
}

func (r *replicas) about() string {
	return "twothirds: 4 replicas on package state and an HTTP gateway, TLS, synced logs, signed requests"
}

func (r *replicas) routes(l load) []route {
	plain := r.gateway.route(ourName, gatewayConn{})
	switch {
	case l.http && l.pages:
		return []route{plain, r.gateway.route(ourName+"-proved", gatewayConn{members: r.gateway.members})}
	case l.http:
		return []route{plain, r.gateway.route(ourName+"-idempotent", gatewayConn{idempotent: true})}
	}
	return []route{{ourName, r.dial}}
}

func (r *replicas) usage() (all []usage) {
	for _, id := range replicaIDs {
		cpu, resident, _ := r.cluster.Usage(id)
		all = append(all, usage{fmt.Sprint("replica", id), cpu, resident})
	}
	cpu, resident, _ := r.gateway.process.Usage()
	return append(all, usage{"gateway", cpu, resident})
}

func (r *replicas) milestones(ctx context.Context) (milestones, error) {
	m := milestones{snapshots: math.MaxUint64}
	for _, id := range replicaIDs {
		status, err := r.cluster.Status(ctx, id)
		if err != nil {
			return m, err
		}
		snapshots, err := r.cluster.Snapshots(ctx, id)
		if err != nil {
			return m, err
		}
		m.leaders = max(m.leaders, status.View)
		m.snapshots = min(m.snapshots, snapshots)
	}
	return m, nil
}

func (r *replicas) fill(ctx context.Context, page []entry) error {
	ctx, cancel := context.WithTimeout(ctx, wait.Patience)
	defer cancel()
	var ops [][]byte
	for _, e := range page {
		ops = append(ops, e)
	}
	_, errs := r.control.DoAll(ctx, ops)
	return cmp.Or(errs...)
}

// maintain does nothing, because replicas compact their logs and databases while they are measured.
func (r *replicas) maintain(context.Context) error { return nil }

// verify requires equal digests of all replicas, and reads the values from a quorum.
func (r *replicas) verify(ctx context.Context, m *model) error {
	if _, err := r.cluster.Settle(ctx, replicaIDs); err != nil {
		return err
	}
	return m.verify(ctx, signingConn{r.control}.scan)
}

// dial waits for all connections, because the first operation does not, and their handshakes must not be measured.
func (r *replicas) dial(ctx context.Context, i int) (_ conn, err error) {
	if r.keys[i] == nil {
		if r.keys[i], err = crypto.Generate(rand.Reader); err != nil {
			return nil, err
		}
	}
	c, err := twothirds.Dial(r.cluster.Genesis(), client.Config{Key: r.keys[i]})
	if err != nil {
		return nil, err
	}
	if err := wait.Until(ctx, func(context.Context) error { return connected(c) }); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return signingConn{c}, nil
}

func connected(c *client.Client) error {
	for _, replica := range c.Status().Replicas {
		if !replica.Connected {
			return fmt.Errorf("no connection to replica %d", replica.ID)
		}
	}
	return nil
}

type signingConn struct{ *client.Client }

func (c signingConn) put(ctx context.Context, e entry) error {
	_, err := result.Decode(c.Do(ctx, e))
	return err
}

func (c signingConn) get(ctx context.Context, key []byte) ([]byte, error) { return c.Read(ctx, key) }

func (c signingConn) scan(ctx context.Context, from, to string) ([]byte, error) {
	return c.Read(ctx, []byte(from+to))
}
