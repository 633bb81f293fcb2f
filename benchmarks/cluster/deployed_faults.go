package cluster

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/lab/harness/network"
	"github.com/twothirds-bft/twothirds/internal/lab/inject"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

var _ interface {
	benchmarks.Failing
	benchmarks.Forgetting
	benchmarks.Replacing
	benchmarks.Remembering
	benchmarks.Storing
} = (*deployed)(nil)

// inNetwork reports whether the network produces a failure, so that it works for any program.
func inNetwork(how benchmarks.Failure) bool {
	return how == benchmarks.Isolation || how == benchmarks.Muteness || how == benchmarks.Regions
}

// require adds what the run's failure needs to a configuration.
func (d *deployed) require(cfg *harness.Config) error {
	switch d.how {
	case "", benchmarks.Crash, benchmarks.Silence, benchmarks.Oblivion, benchmarks.Replacement, benchmarks.Restart, benchmarks.ClientFlood:
		return nil
	}
	if inNetwork(d.how) {
		cfg.Needs = harness.LinkFaults
		return nil
	}
	cfg.Needs = harness.Adversary
	return inject.Supports(d.how, d.cfg.Signed, true)
}

// conditions returns the network without a fault.
func (d *deployed) conditions() (c network.Conditions) {
	clients, p := d.ends(), d.places
	region := func(end int) int {
		if end == clients {
			return p.Client(0)
		}
		return p.Replica(min(end, d.cfg.Replicas-1)) // a spare is beside the last backup, which it replaces
	}
	for from := range clients + 1 {
		links := make([]network.Link, clients+1)
		for to := range links {
			if p != nil && region(from) != region(to) {
				links[to] = network.Link{Delay: p.Delay(region(from), region(to)), Loss: p.Loss / 100}
			}
			if from != to && max(from, to) < clients {
				links[to].Delay += d.cfg.Delay
			}
		}
		c.Links = append(c.Links, links)
		if from < clients {
			c.Bandwidth = append(c.Bandwidth, d.cfg.Regions.Bandwidth*1e6)
		}
	}
	return c
}

func (d *deployed) Replicas() int     { return d.cfg.Replicas }
func (d *deployed) Tolerates() int    { return (d.cfg.Replicas - 1) / 3 }
func (d *deployed) CanReplace() error { return nil }

// leave notes that a replica is about to fall silent, and saves its counters.
func (d *deployed) leave(i int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.count(i)
	d.seats[i].up = false
}

// back notes that a replica answers again. A new process counts from zero.
func (d *deployed) back(i int, newProcess bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := &d.seats[i]
	s.up = true
	if newProcess {
		s.past, s.last = s.past.Plus(s.last), benchmarks.Counters{}
	}
}

func (d *deployed) Kill(i int) error {
	d.leave(i)
	return d.hosts.Crash(i)
}

func (d *deployed) Pause(i int) error {
	d.leave(i)
	return d.hosts.Pause(i)
}

func (d *deployed) Resume(i int) error {
	defer d.back(i, false)
	return d.hosts.Resume(i)
}

func (d *deployed) Start(i int) error {
	if err := d.hosts.Start(i); err != nil {
		return err
	}
	return d.awaitBack(i)
}

// awaitBack waits until the new process of a replica answers.
func (d *deployed) awaitBack(i int) error {
	defer d.back(i, true)
	return d.await(context.Background(), i, "/status")
}

func (d *deployed) Forget(i int) error {
	if err := d.hosts.Wipe(i); err != nil {
		return err
	}
	if err := d.hosts.StartNew(i, true); err != nil {
		return err
	}
	return d.awaitBack(i)
}

func (d *deployed) Restart(i int) error {
	d.leave(i)
	if err := d.hosts.Stop(i); err != nil {
		return err
	}
	if err := d.Start(i); err != nil {
		return err
	}
	return d.awaitReady(context.Background())
}

func (d *deployed) Replace(i int) error {
	ctx, cancel := context.WithTimeout(context.Background(), replaceLimit)
	defer cancel()
	d.leave(i)
	added, err := d.hosts.Replace(ctx, i)
	if err == nil {
		d.back(added, true)
	}
	return err
}

func (d *deployed) Fail(i int, how benchmarks.Failure) error {
	switch {
	case inNetwork(how):
		c, err := d.sever(i, how)
		if err != nil {
			return err
		}
		return d.hosts.SetNetwork(c)
	case how == benchmarks.ClientFlood:
		return d.flood(i)
	}
	d.injected = append(d.injected, func() (uint64, error) { return d.remote.Effects(context.Background(), i) })
	return d.remote.Fail(context.Background(), i, how)
}

// sever adds a replica to those whose links fail, and returns the network with the failures of all.
func (d *deployed) sever(i int, how benchmarks.Failure) (network.Conditions, error) {
	d.severed = append(d.severed, i)
	world, err := regions.Config{Map: "world"}.Places(d.cfg.Replicas)
	if err != nil {
		return network.Conditions{}, err
	}
	c := d.conditions()
	for from := range d.cfg.Replicas {
		for to := range d.cfg.Replicas {
			link := &c.Links[from][to]
			switch {
			case from == to:
			case how == benchmarks.Regions: // it always affects all replicas
				link.Delay = world.Delay(world.Replica(from), world.Replica(to))
			default:
				link.Cut = slices.Contains(d.severed, from) || slices.Contains(d.severed, to) && how == benchmarks.Isolation
			}
		}
	}
	return c, nil
}

func (d *deployed) flood(primary int) error {
	c, err := setup.ReadCluster(d.genesis)
	if err != nil {
		return err
	}
	f := &inject.ClientFlood{Genesis: c.Genesis, Members: maps.Clone(c.Members), Primary: c.Genesis.Members[primary].Key}
	maps.Copy(f.Members, c.Overrides)
	d.injected = append(d.injected, func() (uint64, error) { return f.Effects(), nil })
	d.stopFlood, err = f.Start()
	return err
}

func (d *deployed) Heal(i int) error {
	switch {
	case inNetwork(d.how):
		d.severed = nil
		return d.hosts.SetNetwork(d.conditions())
	case d.stopFlood != nil:
		d.stopFlood()
		return nil
	}
	return d.remote.Heal(context.Background(), i)
}

// TookEffect relies on the harness for failures of links, because it probes each one.
func (d *deployed) TookEffect() (_ bool, err error) {
	for _, effects := range d.injected {
		n, failed := effects()
		if n > 0 {
			return true, nil
		}
		err = cmp.Or(err, failed)
	}
	return inNetwork(d.how), err
}
