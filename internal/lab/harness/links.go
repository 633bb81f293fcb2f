package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/lab/harness/network"
)

// needsOf returns the capabilities without which conditions cannot be set.
func needsOf(c network.Conditions) (needs Capability) {
	for _, l := range slices.Concat(c.Links...) {
		if l != (network.Link{}) {
			needs |= LinkFaults
		}
		if l.Loss > 0 {
			needs |= PacketLoss
		}
	}
	if slices.ContainsFunc(c.Bandwidth, func(b float64) bool { return b > 0 }) {
		needs |= LinkFaults
	}
	return needs
}

// setCongestion applies Config.Congestion to the namespace of a host.
func (c *Cluster) setCongestion(s *network.Switch, end int) error {
	if c.cfg.Congestion == "" {
		return nil
	}
	err := s.Do(end, func() error {
		return os.WriteFile("/proc/sys/net/ipv4/tcp_congestion_control", []byte(c.cfg.Congestion), 0)
	})
	if err != nil {
		return fmt.Errorf("%w: congestion control %q: %w; choose one in net.ipv4.tcp_allowed_congestion_control", errors.ErrUnsupported, c.cfg.Congestion, err)
	}
	return nil
}

// relayed reports whether connections pass through relays.
func (c *Cluster) relayed() bool { return c.cfg.Needs&LinkFaults != 0 && !c.cfg.Place.Namespaces }

// route leads each end through its relay if necessary, with address overrides, and sets the first conditions.
func (c *Cluster) route(ctx context.Context) error {
	err := inParallel(len(c.ends), func(from int) (err error) {
		h := c.ends[from]
		for _, to := range c.hosts {
			h.routes = append(h.routes, to.Public)
		}
		if !c.relayed() {
			h.routes = append(h.routes, c.ends[len(c.hosts)].Public) // only for probes
			return nil
		}
		if h.routes, err = ask[[]string](ctx, h, "Route", h.routes); err != nil {
			return err
		}
		var text []byte
		for to, address := range h.routes {
			if to != from {
				text = fmt.Appendf(text, "[[member]]\nkey = %q\naddress = %q\n", crypto.FormatPublic(c.keys[to].Public()), address)
			}
		}
		dir := c.space.dir
		if from < len(c.hosts) {
			dir = c.space.home(from)
		}
		return os.WriteFile(filepath.Join(dir, "addresses.toml"), text, 0o600)
	})
	if err != nil {
		return err
	}
	return c.SetNetwork(c.cfg.Network)
}

// SetNetwork replaces the conditions of the network, and probes each link whose conditions have changed.
func (c *Cluster) SetNetwork(to network.Conditions) error {
	if needsOf(to) != 0 && !c.relayed() && !c.cfg.Place.Namespaces {
		return fmt.Errorf("%w: the cluster was opened without LinkFaults", errors.ErrUnsupported)
	}
	if err := to.Validate(); err != nil {
		return err
	}
	c.shaping.Lock()
	defer c.shaping.Unlock()
	return inParallel(len(c.ends), func(from int) error {
		h, own := c.ends[from], to
		if c.remote() {
			own = to.At(from)
		}
		if _, err := ask[none](context.Background(), h, "Shape", own); err != nil {
			return err
		}
		if h.probed == nil {
			h.probed = make([]probe, len(h.routes))
		}
		return inParallel(len(h.routes), func(end int) (err error) {
			p := probe{end, h.routes[end], to.Link(from, end), to.At(from).Bandwidth[from] > 0}
			if end != from && p != h.probed[end] && (p.Throttled || p.Link != network.Link{}) {
				_, err = ask[none](context.Background(), h, "Probe", p)
			}
			if err == nil {
				h.probed[end] = p
			}
			return err
		})
	})
}
