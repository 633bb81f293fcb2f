package emu

import (
	"fmt"
	"io"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// TB is the part of a test that a Driver uses: *testing.T, *testing.B, *rapid.T or Panic.
type TB interface {
	// Helper marks the caller as a helper, as in testing.TB.
	Helper()
	// Fatalf fails the test and does not return.
	Fatalf(format string, args ...any)
}

// Panic is a TB for programs and examples. It panics on failure.
type Panic struct{}

// Helper implements TB.
func (Panic) Helper() {}

// Fatalf implements TB.
func (Panic) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

// Config selects the replica and its cluster. The zero value is member 0 of four. The cluster has the feature level of
// a new one.
type Config struct {
	N      int      // members of power 1, with ids 0 to N-1; default 4
	Powers []uint64 // of the members; if set, it determines N
	Self   message.ReplicaID

	Interval message.Seq // K, blocks between checkpoints; default 8
	Window   message.Seq // W, highest number of undecided blocks of a primary; default Interval
	Batch    int         // highest number of requests in a proposed block; default 1

	TimeoutFloor clock.Duration // default 500 ms
	TimeoutCap   clock.Duration // default 8 s

	// Log gets one line for each message in either direction and for each decision, except for STATUS messages that the
	// replica sends. Blocks are named after their requests. Log may be nil.
	Log io.Writer
}

func (cfg Config) withDefaults() Config {
	if len(cfg.Powers) == 0 {
		if cfg.N == 0 {
			cfg.N = 4
		}
		for range cfg.N {
			cfg.Powers = append(cfg.Powers, 1)
		}
	}
	or := func(d *clock.Duration, otherwise clock.Duration) {
		if *d == 0 {
			*d = otherwise
		}
	}
	or(&cfg.TimeoutFloor, 500*clock.Millisecond)
	or(&cfg.TimeoutCap, 8*clock.Second)
	if cfg.Interval == 0 {
		cfg.Interval = 8
	}
	if cfg.Window == 0 {
		cfg.Window = cfg.Interval
	}
	if cfg.Batch == 0 {
		cfg.Batch = 1
	}
	return cfg
}

// Driver drives one replica and simulates its environment. It is not safe for concurrent use.
type Driver struct {
	t        TB
	cfg      Config
	ring     *cryptotest.Ring
	genesis  message.Genesis
	members  *message.Members
	sessions session.Config
	door     *message.Door
	root     message.Point
	bases    map[message.View]message.Point
	names    names

	signer crypto.Signer // of the replica
	node   *node.Node    // nil while the replica is down
	now    clock.Instant
	fault  error

	disk     []core.Record
	release  core.Release
	unsynced []core.Record // written records, in order, that are not yet durable
	holdDisk bool
	pending  []core.Decided // decided blocks that are not yet executed
	holdApp  bool
	executor *exec.Executor

	sent       []Sent            // neither required nor cleared yet
	signatures map[string][]byte // the replica's signatures, by signed bytes
	signed     []message.Signed  // all messages that the replica has signed and sent
	decided    map[message.Seq]message.Digest
	evidence   []*message.Evidence
}

// New starts a new replica in view 0 with an empty log. It fails the test if the configuration is invalid.
func New(t TB, cfg Config) *Driver {
	t.Helper()
	cfg = cfg.withDefaults()
	d := &Driver{
		t: t, cfg: cfg, ring: cryptotest.NewRing(1), bases: map[message.View]message.Point{}, now: clock.At(int64(clock.Second)),
		signatures: map[string][]byte{}, decided: map[message.Seq]message.Digest{},
	}
	g := message.Genesis{Name: "emu", Interval: cfg.Interval, Level: message.FoundingLevel}
	for i, p := range cfg.Powers {
		g.Members = append(g.Members, message.Member{ID: message.ReplicaID(i), Key: d.ring.Signer(i).Public(), Power: p})
	}
	cluster, members, err := g.Cluster()
	d.must(err)
	if members.Index(cfg.Self) < 0 {
		t.Fatalf("emu: replica %d is not a member", cfg.Self)
	}
	d.genesis, d.members, d.signer, d.root = g, members, d.ring.Signer(int(cfg.Self)), message.Root(cluster)
	d.sessions, err = session.Config{}.Agreed(&g)
	d.must(err)
	d.door = message.NewDoor(cluster, members, d.ring.Verifier(), true, g.Limits())
	d.names = newNames(d.root)
	d.boot(true)
	d.sent = nil
	return d
}

// Root returns the genesis point, on which the first block is built.
func (d *Driver) Root() message.Point { return d.root }

// Genesis returns the cluster's configuration.
func (d *Driver) Genesis() message.Genesis { return d.genesis }

// Members returns the members, with ids 0 to N-1.
func (d *Driver) Members() *message.Members { return d.members }

// Door returns the cluster's message validator.
func (d *Driver) Door() *message.Door { return d.door }

// Status returns the replica's state. It fails the test if the replica is down.
func (d *Driver) Status() core.Status {
	d.t.Helper()
	if d.node == nil {
		d.t.Fatalf("emu: %s", d.state())
	}
	return d.node.Core().Status()
}

// Now returns the replica's time.
func (d *Driver) Now() clock.Instant { return d.now }

// Disk returns the durable records, oldest first. They must not be changed.
func (d *Driver) Disk() []core.Record { return d.disk }
