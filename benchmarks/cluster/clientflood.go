package cluster

import (
	"errors"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/lab/inject"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/memory"
)

// floodSpec says which replicas of the benchmark a client flood connects to.
type floodSpec struct {
	Config  Config   `json:"config"`
	Addrs   []string `json:"addrs"`
	Primary int      `json:"primary"`
}

// start starts the flood in this process. It also returns a function that ends the flood.
func (s *floodSpec) start(network *memory.Network) (f *inject.ClientFlood, stop func(), err error) {
	f = &inject.ClientFlood{Genesis: s.Config.genesis(), Primary: keyOf("replica", s.Primary).Public()}
	f.Members = members(&f.Genesis, s.Addrs)
	f.Connect = func(key *crypto.PrivateKey, cfg transport.Config) (transport.Endpoint, error) {
		return s.Config.connectClient(network, key, cfg)
	}
	stop, err = f.Start()
	return f, stop, err
}

// floodClients starts a client flood that lasts until endFlood. In a multi-process cluster the flood is a process with
// a replica's quota, so that it cannot take CPU time from the replicas merely by sharing their machine.
func (c *Cluster) floodClients(primary int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopFlood != nil || c.closed {
		return nil
	}
	s := &floodSpec{Config: c.cfg, Addrs: c.addrs, Primary: primary}
	if c.cfg.Class != "A" {
		f, stop, err := s.start(c.network)
		if err == nil {
			c.stopFlood = func() error {
				stop()
				c.affected = f.Effects() > 0
				return nil
			}
		}
		return err
	}
	p, _, err := startProcess(&c.cfg, string(benchmarks.ClientFlood), question{Flood: s})
	if err == nil {
		c.stopFlood = func() error {
			a, err := p.ask(question{})
			c.affected = a.Report.Effects > 0
			return errors.Join(err, p.Kill())
		}
	}
	return err
}

// endFlood ends the client flood, if there is one. c.mu is held.
func (c *Cluster) endFlood() error {
	stop := c.stopFlood
	c.stopFlood = nil
	if stop == nil {
		return nil
	}
	return stop()
}
