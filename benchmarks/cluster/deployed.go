package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/lab/inject"
	"github.com/twothirds-bft/twothirds/internal/lab/verdict"
	"github.com/twothirds-bft/twothirds/internal/server/record"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

// deployed is the benchmarks.System of Measure. benchmarks.Run starts it by calling Launch.
type deployed struct {
	dialer
	cfg    Config
	on     Deployment
	dir    string          // Config.Dir without its default, which differs between hosts
	places *regions.Places // nil without regions or a limit on bandwidth
	remote *inject.Remote
	judge  *verdict.Judge // nil for the built-in application

	hosts *harness.Cluster   // nil until Launch
	how   benchmarks.Failure // the only one that will be injected
	keep  bool               // Close leaves the data

	abort   func() // ends the run
	exit    atomic.Pointer[error]
	reading sync.WaitGroup

	injected  []func() (effects uint64, err error) // the failures that the harness does not verify
	severed   []int                                // the replicas whose links fail
	stopFlood func()
	unchecked []string
	work      *benchmarks.Work
	views     map[uint64]uint64 // the highest view of each epoch

	mu     sync.Mutex
	missed bool   // a replica did not tell its counters, so their sums are unknown
	seats  []seat // by replica, including a spare
}

// seat holds what is known of one replica across restarts.
type seat struct {
	up         bool                // it runs and is not paused
	last, past benchmarks.Counters // of its process, and of the earlier ones
	live       uint64              // its latest known heap
}

func newDeployed(cfg Config, on Deployment, supplied bool, abort func()) (d *deployed, err error) {
	d = &deployed{on: on, dir: cfg.Dir, remote: inject.NewRemote(), abort: abort, views: make(map[uint64]uint64)}
	cfg.Class = "A"
	if cfg.Regions.Map != "" {
		cfg.Regions.Clients = cmp.Or(cfg.Regions.Clients, "0")
	}
	if d.cfg, err = cfg.withDefaults(); err != nil {
		return nil, err
	}
	switch {
	case on.Program == "" && len(on.Args) == 0:
		return nil, fmt.Errorf("%w: the deployment has no Program", ErrConfig)
	case len(on.Hosts) > 0 && on.Agent == "":
		return nil, fmt.Errorf("%w: Hosts need an Agent; build one from ./cmd/twothirds", ErrConfig)
	case on.Congestion != "" && !on.Namespaces:
		return nil, fmt.Errorf("%w: the congestion control can be set only in network namespaces", ErrConfig)
	case d.cfg.Link != "tls" || d.cfg.Log != "wal":
		return nil, fmt.Errorf("%w: replicas that start from files have link tls and log wal", ErrConfig)
	case cfg.Faulty != "":
		return nil, fmt.Errorf("%w: replicas that start from files cannot have faulty members; use class A, B or C", ErrConfig)
	case supplied && cfg.State != 0:
		return nil, fmt.Errorf("%w: the size of the state applies only to the built-in application", ErrConfig)
	case supplied: // the built-in application is checked by its digest, which costs less
		d.judge = verdict.New()
		d.observe = d.judge.Client
	}
	d.places, err = d.cfg.places()
	return d, err
}

// Launch starts the replicas, and returns once they are ready.
func (d *deployed) Launch(ctx context.Context, how benchmarks.Failure) error {
	d.how = how
	cfg := d.harnessConfig()
	err := d.require(&cfg)
	if err == nil {
		d.hosts, err = harness.Open(ctx, cfg)
	}
	if errors.Is(err, errors.ErrUnsupported) {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	if err != nil {
		return err
	}
	d.genesis, d.remote.Admin, d.seats = d.hosts.Genesis(), d.hosts.Admin, make([]seat, d.ends())
	if d.cfg.Home {
		files, err := setup.ReadCluster(d.genesis)
		if err != nil {
			return err
		}
		d.home = files.Genesis.Members[d.places.Nearest(0)].Key // all clients are in one region
	}
	for i := range d.cfg.Replicas {
		if err := d.hosts.Start(i); err != nil {
			return err
		}
		d.seats[i].up = true
	}
	if d.judge != nil {
		d.reading.Go(func() { d.followRecords(ctx) })
	}
	if err := d.awaitReady(ctx); err != nil {
		return err
	}
	if cfg.Needs == harness.Adversary {
		if err := d.remote.Probe(ctx, 0, how); err != nil {
			return fmt.Errorf("%w: %w", ErrConfig, err)
		}
	}
	return d.setUp(ctx)
}

// setUp uses a client that the judge does not know, so that its successes cannot hide a load that is entirely refused.
func (d *deployed) setUp(ctx context.Context) error {
	if d.on.Setup == nil {
		return nil
	}
	c, err := twothirds.Dial(d.genesis, client.Config{})
	if err != nil {
		return err
	}
	defer c.Close()
	if err := d.hosts.AwaitNewestVersion(ctx, c); err != nil {
		return err
	}
	return d.on.Setup(ctx, c)
}

// ends returns the number of hosts, which is also the clients' end of the network.
func (d *deployed) ends() int {
	if d.how == benchmarks.Replacement {
		return d.cfg.Replicas + 1
	}
	return d.cfg.Replicas
}

func (d *deployed) harnessConfig() harness.Config {
	c, on := &d.cfg, &d.on
	cfg := harness.Config{
		Place:   harness.Place{Namespaces: on.Namespaces, Hosts: on.Hosts, SSH: on.SSH, Agent: on.Agent, Dir: d.dir},
		Program: on.Program, Args: on.Args, Env: []string{d.remote.Env()}, Quota: c.Quota, InitialData: on.InitialData,
		Replicas: c.Replicas, Spares: d.ends() - c.Replicas, Network: d.conditions(), Congestion: on.Congestion,
		Testnet: func(t *setup.Testnet) {
			t.Interval, t.Unsigned, t.BlockBytes, t.Keep = uint64(c.Interval), !c.Signed, c.Block, cmp.Or(c.Keep, -1)
			t.NoDispersal = c.NoDispersal
			t.Term = c.Term
		},
		Exited: func(id int, why error) {
			d.exit.CompareAndSwap(nil, new(fmt.Errorf("replica %d stopped: %w", id, why)))
			d.abort()
		},
	}
	if d.judge != nil {
		cfg.Env = append(cfg.Env, record.Env+"="+recordFile)
	}
	if c.Procs > 0 {
		cfg.Env = append(cfg.Env, fmt.Sprint("GOMAXPROCS=", c.Procs))
	}
	return cfg
}

// stopped returns why a replica has stopped by itself, or nil.
func (d *deployed) stopped() error {
	if why := d.exit.Load(); why != nil {
		return *why
	}
	return nil
}

// await waits until a route of a replica's admin address succeeds.
func (d *deployed) await(ctx context.Context, i int, route string) error {
	ctx, cancel := context.WithTimeout(ctx, replaceLimit)
	defer cancel()
	var last error
	err := until(ctx, func() (bool, error) {
		_, err := d.hosts.Admin(ctx, i, http.MethodGet, route, nil)
		if ctx.Err() == nil {
			last = err
		}
		return err == nil, d.stopped()
	})
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("wait for %s of replica %d: %w", route, i, cmp.Or(last, err))
	}
	return err
}

func (d *deployed) awaitReady(ctx context.Context) error {
	for _, i := range d.up() {
		if err := d.await(ctx, i, "/readyz"); err != nil {
			return err
		}
	}
	return nil
}

// up returns the replicas that can answer.
func (d *deployed) up() (ids []int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range d.seats {
		if d.seats[i].up {
			ids = append(ids, i)
		}
	}
	return ids
}

// notInName matches what cannot be part of a benchmark's name.
var notInName = regexp.MustCompile(`[^\w.-]`)

// place returns where the replicas run, as a word and as a phrase.
func (d *deployed) place() (word, phrase string) {
	switch {
	case d.on.Namespaces:
		return "namespaces", "between network namespaces"
	case len(d.on.Hosts) > 0:
		return "ssh", "between " + strings.Join(d.on.Hosts, ", ")
	}
	return "local", "on loopback"
}

func (d *deployed) Name() string {
	word, _ := d.place()
	name := d.cfg.name() + "/place=" + word
	if path, err := filepath.Abs(d.on.Program); err == nil && d.on.Program != "" {
		name += "/app=" + notInName.ReplaceAllString(filepath.Base(path), "_")
	}
	if d.on.Congestion != "" {
		name += "/congestion=" + notInName.ReplaceAllString(d.on.Congestion, "_")
	}
	if d.places != nil {
		name += d.places.Name()
	}
	return name
}

func (d *deployed) Class() string { return "A" }

func (d *deployed) About() []string {
	cfg := d.cfg
	cfg.Dir = cmp.Or(d.dir, "the temporary directory")
	_, phrase := d.place()
	about := cfg.about(phrase)
	if d.places != nil {
		lossless := *d.places // its description of loss is that of a model
		lossless.Loss = 0
		about = append(about, lossless.About()...)
	}
	if loss := cfg.Regions.Loss; loss > 0 {
		about = append(about, fmt.Sprintf("regions: %g%% of the packets between regions are lost under the kernel's TCP", loss))
	}
	if d.judge != nil {
		about = append(about, "the costs include a record of executions, which each replica writes for the verdict")
	}
	return about
}

func (d *deployed) Close() error {
	d.abort()
	d.reading.Wait()
	if d.hosts == nil {
		return nil
	}
	return d.hosts.Close(d.keep)
}
