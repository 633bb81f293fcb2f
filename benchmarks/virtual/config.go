package virtual

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/internal/lab/faulty"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Config describes the cluster to simulate. A zero field takes its default.
type Config struct {
	Replicas int    `json:"replicas"` // 4, the default, to 100
	Link     string `json:"link"`     // the link whose CPU costs apply: "tls" (default), "tcp" or "memory"
	Log      string `json:"log"`      // "wal", the default, or "memory", which needs no sync
	Signed   bool   `json:"signed"`   // clients sign their requests
	Interval int    `json:"interval"` // blocks between checkpoints; default 128
	Block    int    `json:"block"`    // maximum block size in bytes, up to 2 MiB; default 1 MiB
	Seed     uint64 `json:"seed"`     // seeds the network delays; the load has its own seed

	// Home has each client trust its nearest replica, or replica 0 without Regions. The client then has no protection
	// against that replica (see client.Config.Home).
	Home bool `json:"home,omitempty"`

	// NoDispersal has the primary send every block whole.
	NoDispersal bool `json:"no_dispersal,omitempty"`

	// Term is the time under load after which a primary hands over; default 30 s.
	Term time.Duration `json:"term_ns,omitempty"`

	// Faulty makes some members faulty during the measurement. It has the parameters that 'twothirds bench --help'
	// lists, such as "replicas=1,direct=omit,overstay", and requires Signed.
	Faulty string `json:"faulty,omitempty"`

	// Regions places replicas and clients in regions. The delays between regions are added to Delay and Near.
	Regions regions.Config `json:"regions"`

	Cores     int           `json:"cores"`           // per machine; default 2
	Delay     time.Duration `json:"delay_ns"`        // one-way delay between replicas, plus up to 10% jitter; default 100 us
	Near      time.Duration `json:"near_ns"`         // the same between clients and replicas; default 100 us
	Bandwidth int           `json:"bandwidth"`       // bytes per second into and out of a machine; default 1.25e9, or 1e11 in memory
	Sync      time.Duration `json:"sync_ns"`         // duration of a log sync; default 210 us
	SyncMB    time.Duration `json:"sync_mb_ns"`      // added to Sync per MB written; default 0.9 ms
	Costs     *Costs        `json:"costs,omitempty"` // default DefaultCosts(Link)

	// Slow is the number of slow replicas, chosen from those that would become primary last. Their work takes 20 times
	// as long, and messages between them and other replicas take 100 ms longer.
	Slow int `json:"slow,omitempty"`
}

// The CPU factor and the extra network delay of a slow replica.
const (
	slowWork = 20
	slowLine = 100 * time.Millisecond
)

// ReplicasMax is the largest cluster that can be simulated. Larger runs would take minutes.
const ReplicasMax = 100

// These match the constants of package cluster.
const (
	intervalDefault, intervalMax = 128, message.IntervalMax
	blockDefault, blockMax       = 1 << 20, 2 << 20
)

// ErrConfig is wrapped by every error about a Config.
var ErrConfig = errors.New("virtual: invalid configuration")

func defaulted[T comparable](v *T, d T) {
	var zero T
	if *v == zero {
		*v = d
	}
}

func (c Config) withDefaults() (Config, error) {
	defaulted(&c.Replicas, 4)
	defaulted(&c.Link, "tls")
	defaulted(&c.Log, "wal")
	defaulted(&c.Interval, intervalDefault)
	defaulted(&c.Block, blockDefault)
	defaulted(&c.Cores, 2)
	defaulted(&c.Delay, 100*time.Microsecond)
	defaulted(&c.Near, 100*time.Microsecond)
	defaulted(&c.Bandwidth, c.bandwidthDefault())
	defaulted(&c.Sync, 210*time.Microsecond)
	defaulted(&c.SyncMB, 900*time.Microsecond)
	if c.Costs == nil {
		d := DefaultCosts(c.Link)
		c.Costs = &d
	}
	switch {
	case c.Replicas < 4 || c.Replicas > ReplicasMax:
		return c, fmt.Errorf("%w: %d replicas; want 4 to %d", ErrConfig, c.Replicas, ReplicasMax)
	case c.Link != "tls" && c.Link != "tcp" && c.Link != "memory":
		return c, fmt.Errorf("%w: unknown link %q; want tls, tcp or memory", ErrConfig, c.Link)
	case c.Log != "wal" && c.Log != "memory":
		return c, fmt.Errorf("%w: log %q cannot be simulated; want wal or memory", ErrConfig, c.Log)
	case c.Interval < 1 || c.Interval > intervalMax:
		return c, fmt.Errorf("%w: checkpoint interval of %d blocks; want 1 to %d", ErrConfig, c.Interval, intervalMax)
	case c.Block <= 64<<10 || c.Block > blockMax:
		return c, fmt.Errorf("%w: block size of %d bytes; want more than 65536 and at most %d", ErrConfig, c.Block, blockMax)
	case c.Regions.Bandwidth != 0:
		return c, fmt.Errorf("%w: Regions.Bandwidth cannot be simulated; set Bandwidth instead", ErrConfig)
	case c.Term < 0:
		return c, fmt.Errorf("%w: the term %v is negative; 0 selects the default", ErrConfig, c.Term)
	case c.Slow < 0 || c.Slow > c.Replicas:
		return c, fmt.Errorf("%w: %d slow replicas; want 0 to %d", ErrConfig, c.Slow, c.Replicas)
	case c.Cores < 1 || c.Delay < 0 || c.Near < 0 || c.Bandwidth < 1 || c.Sync < 0 || c.SyncMB < 0:
		return c, fmt.Errorf("%w: cores %d and bandwidth %d must be positive, and delays %v and %v and sync times %v and %v must not be negative", ErrConfig, c.Cores, c.Bandwidth, c.Delay, c.Near, c.Sync, c.SyncMB)
	}
	return c, nil
}

func (c *Config) bandwidthDefault() int {
	if c.Link == "memory" {
		return min(100_000_000_000, math.MaxInt)
	}
	return 1_250_000_000
}

// megabits returns the bandwidth in Mbit/s.
func (c *Config) megabits() float64 { return float64(c.Bandwidth) * 8 / 1e6 }

// faulty returns the faulty members, of which there may be none.
func (c *Config) faulty() (faulty.Member, error) {
	m, err := faulty.Configured(c.Faulty, c.Replicas, c.Signed)
	if err != nil {
		return m, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	return m, nil
}

// places returns the placement of replicas and clients, or nil if there is none.
func (c *Config) places() (*regions.Places, error) {
	p, err := c.Regions.Places(c.Replicas)
	if p != nil {
		p.Home = c.Home
	}
	return p, err
}

// name returns the configuration as part of a benchmark's name.
func (c *Config) name() string {
	signed := "off"
	if c.Signed {
		signed = "on"
	}
	name := fmt.Sprintf("twothirds/n=%d/link=%s/log=%s/signed=%s", c.Replicas, c.Link, c.Log, signed)
	if c.Home {
		name += "/home=on"
	}
	if c.NoDispersal {
		name += "/dispersal=off"
	}
	if c.Term != 0 {
		name += "/term=" + c.Term.String()
	}
	if c.Faulty != "" {
		name += "/faulty=" + faulty.Name(c.Faulty)
	}
	if c.Interval != intervalDefault {
		name += fmt.Sprintf("/interval=%d", c.Interval)
	}
	if c.Block != blockDefault {
		name += fmt.Sprintf("/block=%d", c.Block)
	}
	if c.Bandwidth != c.bandwidthDefault() {
		name += fmt.Sprintf("/bandwidth=%g", c.megabits())
	}
	if c.Slow != 0 {
		name += fmt.Sprintf("/slow=%d", c.Slow)
	}
	return name
}

func (c *Config) about() []string {
	log := fmt.Sprintf("log: a sync takes %v plus %v/MB, and completes before dependent messages are sent", c.Sync, c.SyncMB)
	if c.Log == "memory" {
		log = "log: nothing synced"
	}
	signed := "requests: unsigned (tolerates crashes only; see --signed); votes and proposals are signed with Ed25519"
	if c.Signed {
		signed = "requests: signed with Ed25519 and verified by every replica, as are votes and proposals"
	}
	within := ""
	if c.Regions.Map != "" {
		within = " within a region"
	}
	about := []string{
		fmt.Sprintf("simulated in virtual time: %d machines with %d cores each, with CPU costs measured on an AMD EPYC at 2.6 GHz", c.Replicas, c.Cores),
		fmt.Sprintf("links: %v one way between replicas, %v to clients%s, plus up to 10%% jitter; %g Mbit/s into and out of each machine; CPU costs of %s",
			c.Delay, c.Near, within, c.megabits(), c.Link),
		log, signed,
		fmt.Sprintf("an operation counts when f+1 replicas have sent the same result; a checkpoint every %d blocks", c.Interval),
	}
	if c.Home {
		about = append(about, "home: each client also accepts a result from its nearest replica alone, and has no protection against that replica")
	}
	if c.Slow != 0 {
		about = append(about, fmt.Sprintf("slow: %d of the replicas; their work takes %d times as long and their messages take %v longer", c.Slow, slowWork, slowLine))
	}
	return about
}

func (c *Config) syncTime(bytes int) time.Duration {
	if c.Log == "memory" {
		return 0
	}
	return c.Sync + time.Duration(float64(c.SyncMB)*float64(bytes)/1e6)
}

func (c *Config) genesis(member func(i int) message.PublicKey) message.Genesis {
	g := message.Genesis{Name: "benchmark", Interval: message.Seq(c.Interval), Unsigned: !c.Signed, BlockBytes: c.Block, Level: message.FoundingLevel}
	for i := range c.Replicas {
		g.Members = append(g.Members, message.Member{ID: message.ReplicaID(i), Key: member(i), Power: 1})
	}
	return g
}
