package cluster

import (
	"math/rand/v2"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/lab/inject"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/memory"
	"github.com/twothirds-bft/twothirds/transport/tcp"
)

// Regions are emulated in two ways. Over TCP, a relay carries all connections. In memory, the sender delays each frame,
// except that a client delays both directions, because replicas do not know clients in advance.

// seen returns the addresses that a replica dials to reach the others.
func (c *Cluster) seen(by int) ([]string, error) {
	if c.relay == nil {
		return c.addrs, nil
	}
	return c.relay.Replica(by, c.addrs)
}

// seenByClient returns the addresses that a client dials to reach the replicas.
func (c *Cluster) seenByClient(i int) ([]string, error) {
	if c.relay == nil {
		return c.addrs, nil
	}
	return c.relay.Client(i, c.addrs)
}

// usualDelay returns the delay of a replica's frames without a fault, or nil if there is none.
func (r *replica) usualDelay() inject.Delay {
	switch p := r.places; {
	case p != nil:
		return r.Config.regional(p, func(to int) time.Duration { return p.Delay(p.Replica(r.Self), p.Replica(to)) })
	case r.Config.Delay > 0:
		return func(transport.Peer, int) time.Duration { return r.Config.Delay }
	}
	return nil
}

// regional returns the delays for the given distances to the replicas, including retransmissions.
func (c *Config) regional(p *regions.Places, distance func(replica int) time.Duration) inject.Delay {
	distances := make(map[transport.Peer]time.Duration)
	for i, m := range c.genesis().Members {
		distances[m.Key] = distance(i)
	}
	return func(member transport.Peer, bytes int) time.Duration {
		return p.Late(distances[member], bytes, rand.Float64)
	}
}

// connect returns the endpoint of client i.
func (c *Cluster) connect(i int, key *crypto.PrivateKey, cfg transport.Config) (transport.Endpoint, error) {
	near := func(cfg transport.Config) (transport.Endpoint, error) {
		return c.cfg.connectClient(c.network, key, cfg)
	}
	p := c.places
	if c.network == nil || p == nil {
		return near(cfg)
	}
	out := c.cfg.regional(p, func(to int) time.Duration { return p.Delay(p.Client(i), p.Replica(to)) })
	back := c.cfg.regional(p, func(from int) time.Duration { return p.Delay(p.Replica(from), p.Client(i)) })
	return inject.FarClient(cfg, out, back, near)
}

// connectClient returns a client's endpoint in the network, or over TCP if that is nil.
func (c *Config) connectClient(network *memory.Network, key *crypto.PrivateKey, cfg transport.Config) (transport.Endpoint, error) {
	if network != nil {
		return network.JoinClient(key.Public(), cfg)
	}
	return tcp.New(tcp.Config{Config: cfg, Key: key.TLSKey(), InsecurePlaintext: c.Link == "tcp"})
}
