package regions

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twothirds-bft/twothirds/internal/lab/harness/network"
)

// Relay forwards TCP connections from replicas and clients to replicas, delays them according to their regions, and
// applies Config.Bandwidth. It listens on loopback, with one address for each pair of source and destination.
type Relay struct {
	places  *Places
	carrier carrier
	err     error // why the namespaces could not be created
	regions []int // by end: the replicas, and then the clients of each region

	mu     sync.Mutex
	ways   map[way]string // listen addresses
	paused map[int]bool   // by replica
}

// carrier is a network.Relay or a network.Tunnel.
type carrier interface {
	Set(network.Conditions) error
	Forward(listen string, from, to int, target string) (string, error)
	Close() error
}

// way is a route from an end to a replica.
type way struct{ from, to int }

// NewRelay returns a relay without any connections. If it cannot create Places.Namespaces, Replica and Client fail.
func NewRelay(p *Places) *Relay {
	plain := network.NewRelay()
	r := &Relay{places: p, carrier: plain, ways: make(map[way]string), paused: make(map[int]bool)}
	plain.Late = func(delay time.Duration, bytes int) time.Duration { return p.Late(delay, bytes, rand.Float64) }
	for i := range p.replicas {
		r.regions = append(r.regions, p.Replica(i))
	}
	for region := range p.names {
		r.regions = append(r.regions, region)
	}
	if p.Namespaces {
		var tunnel *network.Tunnel
		if tunnel, r.err = network.NewTunnel(len(r.regions)); r.err == nil {
			r.carrier = tunnel
		}
	}
	r.apply()
	return r
}

// apply gives the carrier the current conditions.
func (r *Relay) apply() {
	c := network.Conditions{Bandwidth: slices.Repeat([]float64{r.places.Bandwidth * 1e6}, r.places.replicas)}
	for from, here := range r.regions {
		var links []network.Link
		for to, there := range r.regions {
			links = append(links, network.Link{Delay: r.places.Delay(here, there), Cut: r.paused[from] || r.paused[to]})
		}
		c.Links = append(c.Links, links)
	}
	_ = r.carrier.Set(c) // Config.Places has checked the values
}

// Replica returns the addresses that a replica dials to reach the replicas at addrs, which need not be listening yet.
func (r *Relay) Replica(i int, addrs []string) ([]string, error) { return r.open(i, addrs) }

// Client returns the addresses that a client dials to reach the replicas at addrs.
func (r *Relay) Client(i int, addrs []string) ([]string, error) {
	return r.open(r.places.replicas+r.places.Client(i), addrs)
}

func (r *Relay) open(from int, addrs []string) (list []string, err error) {
	if r.err != nil {
		return nil, r.err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for to, addr := range addrs {
		w := way{from, to}
		if r.ways[w] == "" && from != to {
			if r.ways[w], err = r.carrier.Forward("127.0.0.1:0", from, to, addr); err != nil {
				return nil, err
			}
		}
		list = append(list, r.ways[w])
	}
	return list, nil
}

// Pause holds all traffic to and from a replica until Resume, as if its machine were suspended.
func (r *Relay) Pause(i int) { r.setPaused(i, true) }

// Resume releases the traffic that Pause held.
func (r *Relay) Resume(i int) { r.setPaused(i, false) }

func (r *Relay) setPaused(i int, paused bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.paused[i] = paused
	r.apply()
}

// Close closes all connections.
func (r *Relay) Close() error { return r.carrier.Close() }

// Standstill implements Pause and Resume of benchmarks.Faulty for replicas that share a process, by holding their
// traffic in a relay.
type Standstill struct {
	Relay *Relay // nil without regions; pausing is then unsupported
}

// Pause implements benchmarks.Faulty.
func (s Standstill) Pause(i int) error {
	if s.Relay == nil {
		return errors.ErrUnsupported
	}
	s.Relay.Pause(i)
	return nil
}

// Resume implements benchmarks.Faulty.
func (s Standstill) Resume(i int) error {
	if s.Relay == nil {
		return errors.ErrUnsupported
	}
	s.Relay.Resume(i)
	return nil
}
