package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/memory"
)

// member is a replica, either in this process or in its own.
type member interface {
	run(addrs []string) error
	report(ctx context.Context) (report, error)
	memory() (benchmarks.Memory, error) // zero if it shares this process
	Kill() error
	Pause() error
	Resume() error
	fail(how benchmarks.Failure) error
	heal() error
}

// Cluster is a running cluster. It implements benchmarks.System and the optional interfaces of that package.
type Cluster struct {
	cfg     Config
	network *memory.Network // nil unless links are in memory
	addrs   []string        // where replicas listen
	places  *regions.Places // nil without regions
	relay   *regions.Relay  // nil unless TCP connections are delayed

	mu      sync.Mutex
	slots   []slot
	clients []*client.Client // every client dialled so far, kept for its counters
	closed  bool

	affected bool // an injected failure has changed something

	usage        usage
	orderedReads atomic.Uint64 // reads that clients were told to submit as operations

	stopFlood func() error // nil without a client flood
}

// slot holds the state of one replica across restarts.
type slot struct {
	member member // nil while it is down
	paused bool
	last   report              // its latest report, used while it cannot answer
	past   benchmarks.Counters // totals of its earlier incarnations
	held   benchmarks.Memory   // its latest known memory use
	before member              // the previous incarnation, if its log is in memory

	failures []benchmarks.Failure // injected and not healed, in their order
	lost     error                // why the restart after a state transfer has failed
}

var (
	_ benchmarks.System  = (*Cluster)(nil)
	_ benchmarks.Failing = (*Cluster)(nil)
	_ benchmarks.Counted = (*Cluster)(nil)

	_ benchmarks.Remembering = (*Cluster)(nil)
	_ benchmarks.Storing     = (*Cluster)(nil)
	_ benchmarks.Forgetting  = (*Cluster)(nil)
	_ benchmarks.Replacing   = (*Cluster)(nil)
)

// startLimit is the time allowed for replicas to connect to each other.
const startLimit = 30 * time.Second

// Start starts a cluster and returns once all replicas have links to all others.
func Start(ctx context.Context, cfg Config) (*Cluster, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	places, err := cfg.places()
	if err != nil {
		return nil, err
	}
	if cfg.Dir, err = os.MkdirTemp(cfg.Dir, "twothirds-bench-"); err != nil {
		return nil, err
	}
	c := &Cluster{cfg: cfg, slots: make([]slot, cfg.Replicas), addrs: make([]string, cfg.Replicas), places: places}
	switch {
	case cfg.Link == "memory":
		c.network = memory.NewNetwork()
	case places != nil:
		c.relay = regions.NewRelay(places)
	}
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Cluster) start(ctx context.Context) error {
	for i := range c.slots {
		m, addr, err := c.launch(spec{Config: c.cfg, Self: i}, nil)
		if err != nil {
			return fmt.Errorf("replica %d: %w", i, err)
		}
		c.slots[i].member, c.addrs[i] = m, addr
	}
	for i := range c.slots {
		addrs, err := c.seen(i)
		if err != nil {
			return err
		}
		if err := c.slots[i].member.run(addrs); err != nil {
			return fmt.Errorf("replica %d: %w", i, err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	return until(ctx, func() (bool, error) {
		for _, r := range c.reports(ctx) {
			if r.Links < c.cfg.Replicas-1 {
				return false, nil
			}
		}
		return true, nil
	})
}

// launch creates a replica without starting it.
func (c *Cluster) launch(s spec, before member) (member, string, error) {
	if c.cfg.Class == "A" {
		p, addr, err := spawn(s)
		if err == nil {
			c.usage.add(s.Self, p)
		}
		return p, addr, err
	}
	var old *replica
	if l, ok := before.(local); ok {
		old = l.replica
	}
	r, err := prepare(s, c.network, old)
	if err != nil {
		return nil, "", err
	}
	return local{r}, r.addr(), nil
}

// local is a replica in this process. It cannot be paused on its own.
type local struct{ *replica }

func (l local) memory() (benchmarks.Memory, error) { return benchmarks.Memory{}, nil }

// Kill closes the links first, so that a primary cannot hand over as it would in a graceful shutdown.
func (l local) Kill() error {
	if l.pbft != nil {
		_ = l.links.Close() // the replica closes them again, and reports the error
	}
	return l.close()
}

func (l local) fail(how benchmarks.Failure) error { return l.faults.Fail(how) }
func (l local) heal() error                       { l.faults.Heal(); return nil }

func (l local) Pause() error  { return errors.ErrUnsupported }
func (l local) Resume() error { return errors.ErrUnsupported }

// until polls a condition until it holds, returns an error, or ctx ends.
func until(ctx context.Context, so func() (bool, error)) error {
	for {
		done, err := so()
		if done || err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// reports collects and records the reports of all replicas that can answer.
func (c *Cluster) reports(ctx context.Context) map[int]report {
	c.mu.Lock()
	defer c.mu.Unlock()
	reports := make(map[int]report, len(c.slots))
	for i := range c.slots {
		if r, err := c.ask(ctx, i); err == nil {
			reports[i] = r
		}
	}
	return reports
}

var errSilent = errors.New("cluster: the replica is not running")

// ask fetches a replica's report. If the replica has stopped by itself, the report has only Err. The caller holds c.mu.
func (c *Cluster) ask(ctx context.Context, i int) (report, error) {
	s := &c.slots[i]
	if s.member == nil || s.paused {
		return s.absent()
	}
	r, err := s.member.report(ctx)
	c.affected = c.affected || r.Effects > 0
	if err == nil && r.Fetched {
		s.lost = c.renew(i)
		return s.absent()
	}
	if err == nil && r.Err == "" {
		s.last = r
	}
	return r, err
}

// absent answers for a replica that cannot be asked.
func (s *slot) absent() (report, error) {
	if s.lost != nil {
		return report{Err: "it could not restart after a state transfer: " + s.lost.Error()}, nil //nolint:nilerr // the report has the error
	}
	return report{}, errSilent
}

// Name implements benchmarks.System.
func (c *Cluster) Name() string {
	if c.places != nil {
		return c.cfg.name() + c.places.Name()
	}
	return c.cfg.name()
}

// Class implements benchmarks.System.
func (c *Cluster) Class() string { return c.cfg.Class }

// About implements benchmarks.System.
func (c *Cluster) About() []string {
	if c.places != nil {
		return append(c.cfg.about("on loopback"), c.places.About()...)
	}
	return c.cfg.about("on loopback")
}

// Dial implements benchmarks.System.
func (c *Cluster) Dial(_ context.Context, i int) (benchmarks.Caller, error) {
	genesis, key := c.cfg.genesis(), keyOf("client", i)
	addrs, err := c.seenByClient(i)
	if err != nil {
		return nil, err
	}
	var home transport.Peer
	if c.cfg.Home {
		home = genesis.Members[c.places.Nearest(i)].Key
	}
	k, err := client.New(client.Config{Genesis: genesis, Key: key, Home: home, Connect: func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
		return c.connect(i, key, transport.Config{Members: members(&genesis, addrs), Handler: h, OnUp: up})
	}})
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clients = append(c.clients, k)
	return caller{Client: k}, nil
}

// Check implements benchmarks.System. It does not wait for a faulty member that has flooded the others with pulls. That
// member has spent its ration (spec N9), so it may need minutes to catch up.
func (c *Cluster) Check(ctx context.Context, acknowledged, submitted uint64) error {
	faulty, err := c.cfg.faulty()
	if err != nil {
		return err
	}
	var last map[int]report
	err = until(ctx, func() (bool, error) {
		reports := c.reports(ctx)
		if _, err := agreed(reports, acknowledged, submitted); err != nil { // a violation by any member counts
			return false, err
		}
		maps.DeleteFunc(reports, func(i int, _ report) bool { return faulty.Pulls && faulty.Includes(i) })
		if ctx.Err() == nil { // otherwise replicas may be missing from the reports
			last = reports
		}
		return agreed(reports, acknowledged, submitted)
	})
	if err == nil || !errors.Is(err, ctx.Err()) {
		return err
	}
	err = unsettled(last, acknowledged)
	if c.cfg.Log == "recent" && errors.Is(err, benchmarks.ErrBehind) {
		return fmt.Errorf("%w; --log recent keeps only the newest blocks, so increase --interval or use --log memory", err)
	}
	return err
}

// Counters implements benchmarks.Counted.
func (c *Cluster) Counters() (sum benchmarks.Counters) {
	ctx, cancel := context.WithTimeout(context.Background(), answerLimit)
	defer cancel()
	c.reports(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.slots {
		sum = sum.Plus(c.slots[i].past).Plus(c.slots[i].last.Counters)
	}
	return sum.Plus(clientCounters(c.clients, c.orderedReads.Load()))
}

// Memory implements benchmarks.Remembering. For a replica that does not answer, it uses the last known value.
func (c *Cluster) Memory() (sum benchmarks.Memory) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.slots {
		s := &c.slots[i]
		if s.member == nil {
			continue
		}
		if !s.paused {
			if m, err := s.member.memory(); err == nil {
				s.held = m
			}
		}
		sum.Resident += s.held.Resident
		sum.Live += s.held.Live
	}
	return sum
}

// Close implements benchmarks.System.
func (c *Cluster) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil
	}
	c.closed = true
	errs := []error{c.endFlood()}
	for i := range c.slots {
		if m := c.slots[i].member; m != nil {
			errs = append(errs, m.Kill())
		}
	}
	if c.relay != nil {
		errs = append(errs, c.relay.Close())
	}
	return errors.Join(append(errs, os.RemoveAll(c.cfg.Dir))...)
}
