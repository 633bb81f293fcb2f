package httpgateway

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"path"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/admin"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/server/adminserver"
	"github.com/twothirds-bft/twothirds/metrics"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// adminRoutes returns the health checks and the metrics. The key store has no check, because a load balancer would then
// send repeats to another gateway, which would execute them again.
func (g *Gateway) adminRoutes() http.Handler {
	c := g.cfg.Client
	collectors := append(slices.Clone(g.cfg.Collectors), metrics.NewClientCollector(c), metrics.NewHTTPGatewayCollector(g.stats))
	return admin.New(admin.Config{
		Metrics: metrics.Handler(collectors...),
		Ready: []admin.Check{
			// The gateway has begun to stop.
			{Name: "shutdown", Run: adminserver.Running(g.running)},
			// The replicas refuse the gateway as a client. A full session table does not count.
			{Name: "accepted", Run: func(context.Context) error { return checkAccepted(c) }},
			// No replica responds within 2 s, or the connected members, including learners, have less power than a quorum.
			// Replicas with another genesis do not count.
			{Name: "quorum", Run: adminserver.Shared(func(ctx context.Context) error { return checkQuorum(ctx, c) })},
		},
	})
}

// checkAccepted ignores a full session table. Only another operation would show that it has a vacancy again, and a load
// balancer sends none to a gateway that is not ready.
func checkAccepted(c *client.Client) error {
	if err := c.Status().Refusal; !errors.Is(err, client.ErrSessionsFull) {
		return err
	}
	return nil
}

// checkQuorum needs nothing of the application. Its errors name no addresses, because anyone may see them.
func checkQuorum(ctx context.Context, c *client.Client) error {
	if _, err := c.Epochs(ctx); err != nil {
		return errors.New("the replicas do not answer")
	}
	connected := make(map[message.ReplicaID]bool)
	lack := errors.New("no quorum of replicas is connected")
	for _, r := range c.Status().Replicas {
		if errors.Is(r.Wrong, client.ErrOtherGenesis) {
			lack = errors.New("no quorum of replicas is connected, and some have another genesis; if the cluster was restored, restart the gateway with the new genesis.toml")
			continue
		}
		connected[r.ID] = r.Connected
	}
	members, power := c.Members(), uint64(0)
	for _, m := range members.List() {
		if connected[m.ID] {
			power += m.Power
		}
	}
	if power < members.Quorums().Quorum() {
		return lack
	}
	return nil
}

type counts struct {
	connections, calls atomic.Int64

	mu                 sync.Mutex
	requests, problems map[string]uint64
}

func (c *counts) request(route string) { c.add(&c.requests, route) }

func (c *counts) problem(p *problem) { c.add(&c.problems, p.Type) }

func (c *counts) add(to *map[string]uint64, name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if *to == nil {
		*to = make(map[string]uint64)
	}
	(*to)[path.Base(name)]++
}

func (g *Gateway) stats() metrics.HTTPGatewayStats {
	s := metrics.HTTPGatewayStats{
		Connections: int(g.counts.connections.Load()), Calls: int(g.counts.calls.Load()), Streams: len(g.streams.taken),
		Held: g.scheduler.holds.Load(),
	}
	if g.keys != nil {
		s.KeyBytes, s.KeyBytesMax, s.KeyFailures = g.keys.size.Load(), g.keys.limit, g.keys.health.counts()
	}
	g.counts.mu.Lock()
	defer g.counts.mu.Unlock()
	s.Requests, s.Problems = maps.Clone(g.counts.requests), maps.Clone(g.counts.problems)
	return s
}
