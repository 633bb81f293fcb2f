// Package cluster runs real twothirds clusters for benchmarks. [Measure] runs replicas of your own program, and
// [Running] applies load to an existing cluster.
//
// [Start] returns a benchmarks.System with a built-in application, either single-process (class B) or multi-process
// (class A). Replicas communicate over TLS, plain TCP or memory, and keep their logs in files or in memory.
//
// The application only counts the operations and adds each to a CRC-32C, which detects diverging replicas for a few
// nanoseconds per operation. The result of an operation is its position in the order, with which the load generator
// checks linearizability. Under a load with reads it also keeps the last write to each key. The signing keys are
// public, so such a cluster is for measurements only.
//
// A multi-process cluster starts a program that calls Serve, by default the current program with the arguments "bench
// replica". A replica's process exits when its standard input is closed and, on Linux, when its parent exits.
package cluster

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/lab/faulty"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Config describes the cluster to measure. A zero field takes its default.
type Config struct {
	Replicas int    `json:"replicas"` // at least 4, the default
	Class    string `json:"class"`    // "A" (multi-process) or "B" (single-process, the default)
	Link     string `json:"link"`     // "tls" (default), "tcp" (no TLS) or "memory" (single-process only)
	Log      string `json:"log"`      // "wal" (default), "memory" or "recent" (only the newest blocks, in memory)
	Signed   bool   `json:"signed"`   // clients sign their requests; otherwise the cluster tolerates crashes only
	Interval int    `json:"interval"` // blocks between checkpoints; default 128
	Block    int    `json:"block"`    // maximum block size in bytes, up to BlockMax; default 1 MiB
	Clients  int    `json:"clients"`  // maximum number of connected clients; default 256

	// Home has each client trust its nearest replica, or replica 0 without Regions. The client then has no protection
	// against that replica (see client.Config.Home).
	Home bool `json:"home,omitempty"`
	// NoDispersal is pbft.Config.NoDispersal on all replicas.
	NoDispersal bool `json:"no_dispersal,omitempty"`
	// Term is pbft.Config.Term on all replicas.
	Term time.Duration `json:"term_ns,omitempty"`
	// Faulty makes some members faulty during the measurement. It has the parameters that 'twothirds bench --help'
	// lists, such as "replicas=1,direct=omit,overstay", and requires Signed. Measure does not support it.
	Faulty string `json:"faulty,omitempty"`

	// Regions places replicas and clients in regions, which delays their messages and can limit bandwidth.
	Regions regions.Config `json:"regions"`
	// Delay is the one-way delay between replicas. Unlike Regions, it does not delay clients. The two cannot be
	// combined.
	Delay time.Duration `json:"delay_ns"`
	// Dir is the parent of a temporary directory for logs and process output, which Close removes. The default is
	// os.TempDir. To measure the cost of syncs, Dir must be on a real disk.
	Dir string `json:"dir"`
	// Quota limits each replica process to this many cores; 0 means no limit. It requires Linux and permission to
	// create a control group.
	Quota float64 `json:"quota"`
	// Procs is the GOMAXPROCS of each replica process; 0 keeps Go's default.
	Procs int `json:"procs"`
	// Keep is pbft.Config.KeepBytes, the amount of log that compaction retains. It requires Log "wal". 0 disables
	// compaction.
	Keep int64 `json:"keep"`
	// State is the size of the application's state in bytes. Operations write to pages throughout it.
	State int64 `json:"state"`
	// Command starts a replica process in a multi-process cluster.
	Command []string `json:"command,omitempty"`

	segment int64 // log segment size; single-process tests set it low to trigger compaction early
}

// Defaults and limits of Config.Interval and Config.Block.
const (
	IntervalDefault = 128
	IntervalMax     = message.IntervalMax
	BlockDefault    = 1 << 20
	BlockMax        = 2 << 20
)

// ErrConfig is wrapped by every error about a Config.
var ErrConfig = errors.New("cluster: invalid configuration")

func (c *Config) withDefaults() (Config, error) {
	d := *c
	if d.Replicas == 0 {
		d.Replicas = 4
	}
	if d.Clients == 0 {
		d.Clients = 256
	}
	if d.Interval == 0 {
		d.Interval = IntervalDefault
	}
	if d.Block == 0 {
		d.Block = BlockDefault
	}
	for _, f := range []struct {
		field *string
		value string
	}{{&d.Class, "B"}, {&d.Link, "tls"}, {&d.Log, "wal"}, {&d.Dir, os.TempDir()}} {
		if *f.field == "" {
			*f.field = f.value
		}
	}
	if len(d.Command) == 0 {
		exe, err := os.Executable()
		if err != nil {
			return d, err
		}
		d.Command = []string{exe, "bench", "replica"}
	}
	return d, d.validate()
}

func (c *Config) validate() error {
	oneOf := func(s string, of ...string) bool {
		return slices.Contains(of, s)
	}
	switch {
	case c.Replicas < 4:
		return fmt.Errorf("%w: %d replicas cannot tolerate a fault; want at least 4", ErrConfig, c.Replicas)
	case !oneOf(c.Class, "A", "B"):
		return fmt.Errorf("%w: unknown class %q; want A or B", ErrConfig, c.Class)
	case !oneOf(c.Link, "tls", "tcp", "memory"):
		return fmt.Errorf("%w: unknown link %q; want tls, tcp or memory", ErrConfig, c.Link)
	case !oneOf(c.Log, "wal", "memory", "recent"):
		return fmt.Errorf("%w: unknown log %q; want wal, memory or recent", ErrConfig, c.Log)
	case c.Class == "A" && c.Link == "memory":
		return fmt.Errorf("%w: a multi-process cluster (class A) cannot use link memory; use tls or tcp", ErrConfig)
	case c.Class == "B" && (c.Quota != 0 || c.Procs != 0):
		return fmt.Errorf("%w: quota and procs apply to replica processes; use class A", ErrConfig)
	case c.Delay < 0 || c.Delay > regions.DelayMax:
		return fmt.Errorf("%w: delay %v; want 0 to %v", ErrConfig, c.Delay, regions.DelayMax)
	case c.Delay > 0 && c.Regions != regions.Config{}:
		return fmt.Errorf("%w: delay cannot be combined with regions or bandwidth; give the delay as regions", ErrConfig)
	case c.Regions.Bandwidth != 0 && c.Link == "memory":
		return fmt.Errorf("%w: link memory cannot limit bandwidth; use tls or tcp", ErrConfig)
	case c.Interval < 1 || c.Interval > IntervalMax:
		return fmt.Errorf("%w: checkpoint interval of %d blocks; want 1 to %d", ErrConfig, c.Interval, IntervalMax)
	case c.Block <= 64<<10 || c.Block > BlockMax:
		return fmt.Errorf("%w: block size of %d bytes; want more than 65536 and at most %d", ErrConfig, c.Block, BlockMax)
	case c.Term < 0:
		return fmt.Errorf("%w: the term %v is negative; 0 selects the default", ErrConfig, c.Term)
	case c.Keep < 0 || c.Keep > 0 && c.Log != "wal":
		return fmt.Errorf("%w: keep of %d bytes with log %q; keep requires log wal and must not be negative", ErrConfig, c.Keep, c.Log)
	case c.State < 0 || c.State > stateMax:
		return fmt.Errorf("%w: state of %d bytes; want 0 to %d", ErrConfig, c.State, int64(stateMax))
	case c.Quota < 0 || c.Procs < 0 || c.Clients < 1:
		return fmt.Errorf("%w: quota %v and procs %d must not be negative, and clients %d must be positive", ErrConfig, c.Quota, c.Procs, c.Clients)
	}
	_, err := c.faulty()
	return err
}

// folder returns the directory of a replica's log.
func (c *Config) folder(i int) string { return filepath.Join(c.Dir, "replica"+strconv.Itoa(i)) }

// snapshotEvery returns the number of blocks between snapshots. With Keep it is 0, because the size of the log then
// triggers snapshots.
func (c *Config) snapshotEvery() int {
	if c.Keep > 0 {
		return 0
	}
	return 1024
}

// faulty returns the faulty members, of which there may be none.
func (c *Config) faulty() (faulty.Member, error) {
	m, err := faulty.Configured(c.Faulty, c.Replicas, c.Signed)
	if err != nil {
		return m, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	if m.Colludes() {
		return m, fmt.Errorf("%w: cover, fill, frame, overload and clients-complain need colluding clients, which are only simulated; use --class C", ErrConfig)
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
	name := "twothirds/n=" + strconv.Itoa(c.Replicas) + "/link=" + c.Link + "/log=" + c.Log + "/signed=" + onOff(c.Signed)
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
	if c.Interval != IntervalDefault {
		name += "/interval=" + strconv.Itoa(c.Interval)
	}
	if c.Block != BlockDefault {
		name += "/block=" + strconv.Itoa(c.Block)
	}
	if c.Delay > 0 {
		name += "/delay=" + c.Delay.String()
	}
	if c.Keep > 0 {
		name += "/keep=" + strconv.FormatInt(c.Keep, 10)
	}
	if c.State > 0 {
		name += "/state=" + strconv.FormatInt(c.State, 10)
	}
	return name
}

func onOff(on bool) string {
	if on {
		return "on"
	}
	return "off"
}

func (c *Config) about(where string) []string {
	link := map[string]string{
		"tls": "links: TLS 1.3 over TCP " + where + ", both ends authenticated, between replicas and to clients",
		"tcp": "links: plain TCP on loopback, not encrypted or authenticated", "memory": "links: in memory, not encrypted or authenticated",
	}[c.Link]
	log := map[string]string{
		"wal":    "log: files in " + c.Dir + ", synced before dependent messages are sent",
		"memory": "log: in memory, nothing synced",
		"recent": fmt.Sprintf("log: in memory, nothing synced, only the newest %d blocks are kept", recentIntervals*c.Interval),
	}[c.Log]
	signed := "requests: unsigned (tolerates crashes only; see --signed); votes and proposals are signed with Ed25519"
	if c.Signed {
		signed = "requests: signed with Ed25519 and verified by every replica, as are votes and proposals"
	}
	about := []string{link, log, signed, fmt.Sprintf("an operation counts when f+1 replicas have sent the same result; a checkpoint every %d blocks", c.Interval)}
	if c.Home {
		about = append(about, "home: each client also accepts a result from its nearest replica alone, and has no protection against that replica")
	}
	if c.Delay > 0 {
		about = append(about, fmt.Sprintf("delay: %v one way between replicas", c.Delay))
	}
	if c.State > 0 {
		about = append(about, fmt.Sprintf("state: %.0f MB; snapshots are written concurrently with execution", float64(c.State)/1e6))
	}
	if c.Keep > 0 {
		about = append(about, fmt.Sprintf("compaction: each log retains its newest %.0f MB and everything that snapshots do not cover", float64(c.Keep)/1e6))
	}
	if c.Quota > 0 {
		about = append(about, fmt.Sprintf("each replica is limited to %g cores", c.Quota))
	}
	if c.Procs > 0 {
		about = append(about, fmt.Sprintf("each replica runs with GOMAXPROCS %d", c.Procs))
	}
	return about
}

// keyOf derives a publicly known key.
func keyOf(kind string, i int) *crypto.PrivateKey {
	seed := sha256.Sum256([]byte("benchmark " + kind + " " + strconv.Itoa(i)))
	k, err := crypto.Generate(bytes.NewReader(seed[:]))
	if err != nil {
		panic(err) // Generate reads only the 32 bytes of the seed
	}
	return k
}

func (c *Config) genesis() message.Genesis {
	g := message.Genesis{Name: "benchmark", Interval: message.Seq(c.Interval), Unsigned: !c.Signed, BlockBytes: c.Block, Level: message.FoundingLevel}
	for i := range c.Replicas {
		g.Members = append(g.Members, message.Member{ID: message.ReplicaID(i), Key: keyOf("replica", i).Public(), Power: 1})
	}
	return g
}
