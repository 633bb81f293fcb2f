package replicasim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/adversary/disk"
	"github.com/twothirds-bft/twothirds/adversary/host"
	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/leveltest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
	"github.com/twothirds-bft/twothirds/transport"
)

// node is the machine of one member, and what the operator knows about it.
type node struct {
	injuries

	cluster  *cluster
	id       int
	key      *crypto.PrivateKey
	disk     *disk.FS
	database *database
	backup   *backup
	results  loggedResults

	process atomic.Pointer[process] // nil while the replica is down
	crash   atomic.Pointer[crash]   // the one that is counting down
	struck  atomic.Pointer[crash]   // one that has struck, until the operator has noticed it

	outage atomic.Pointer[outage] // the newest one of its signer

	moves    int                    // how often its address has changed
	override atomic.Pointer[string] // of its address

	aborts   atomic.Bool  // its application fails in the next block
	slowness atomic.Int64 // the delay of COMMITs to it, and the time that its Execute takes

	pausesInScan atomic.Bool // see interruptScan

	jam       atomic.Pointer[jam] // the newest one
	linkDelay time.Duration       // see lateLinks

	piecesSent atomic.Uint64

	// The configuration of the next start.
	program      program
	bootstrap    bool
	learn        bool
	hold         bool // see config.Hold
	alone        bool // pbft.Config.UpgradeWithoutOthers
	again        uint64
	startedAgain uint64 // Config.Again of the last start that succeeded
	accept       message.Seq

	retired     bool               // it was removed and has stopped
	held        bool               // the schedule keeps the replica down
	notBefore   time.Time          // of the next start
	stops       int                // since the last action that settled the cluster
	lastError   error              // why it last stopped or refused to start
	refusal     *pbft.RestoreError // it waits for the operator's decision about snapshots that do not restore
	emptied     bool               // its snapshots were removed after such a refusal
	copied      bool               // it was given a copy of the accepted snapshot
	wantsBackup bool               // it has asked for the backup on which the cluster was founded
	first       message.Seq        // Status.Room.First when it last ran

	base        message.Seq // the snapshot from which it began its generation
	switchCrash bool        // it has crashed in a switch and has not started since
}

func newNode(c *cluster, id int) *node {
	n := &node{cluster: c, id: id, key: c.key(id), bootstrap: true, hold: slices.Contains(c.config.Hold, id)}
	n.program.wrong = slices.Contains(c.config.Wrong, id)
	n.byzantine = slices.Contains(c.config.Byzantine, id)
	n.replaceDisk()
	c.network.SetAddress(n.key.Public(), n.address())
	c.byKey.Store(n.key.Public(), n)
	return n
}

func (n *node) String() string { return fmt.Sprintf("replica %d", n.id) }

// replaceDisk gives a replica that is down an empty disk.
func (n *node) replaceDisk() {
	rng := rand.New(rand.NewPCG(n.cluster.config.Seed, uint64(n.id)+1))
	n.disk = disk.New(func(_ string, bound uint64) uint64 { return rng.Uint64N(bound) })
	n.database = &database{}
}

// running returns the process, or nil while the replica is down.
func (n *node) running() *process { return n.process.Load() }

// start starts a process. If that fails, it returns the error, and the caller must call n.bury.
func (n *node) start() (*process, error) {
	c := n.cluster
	p := &process{node: n, again: n.again, faults: len(n.disk.Faults()), killed: make(chan struct{}), ended: make(chan struct{})}
	n.process.Store(p)
	c.starts.Add(1)
	prog := n.program
	cfg := pbft.Config{
		Genesis: c.genesis, Self: message.ReplicaID(n.id), Key: n.signer(), Connect: p.connect, Logger: c.logger(), Workers: 1,
		Program: fmt.Sprint("version ", prog.version), Bootstrap: n.bootstrap, Learn: n.learn, Again: n.again,
		KeepBytes: c.config.Keep, SnapshotEvery: c.config.Every, UpgradeWithoutOthers: n.alone,
		Epochs: n.certificates(), AllowBackup: func(key message.PublicKey) bool { return !c.clientKeys[key] },
	}
	if n.hold {
		leveltest.Hold(&cfg)
	}
	cfg.Term = c.config.term()
	cfg.Wall = n.wall()
	cfg.KnownClient = func(key message.PublicKey) bool { return c.config.Listed && c.clientKeys[key] }
	p.app, cfg.Application = newApp(c, prog, p, n.database)
	if c.config.App == appStore {
		var err error
		if p.store, err = openStore(p.app); err != nil {
			return p, err
		}
		cfg.Application = p.store
	}
	if c.config.Views {
		cfg.Application = withViews(cfg.Application, p.app)
		cfg.QueryViews = queryViews
	}
	var scratch func() (pbft.Application, error)
	if c.config.Scratch {
		scratch = func() (pbft.Application, error) {
			_, a := newApp(c, prog, nil, &database{})
			return a, nil
		}
	}
	opts := wal.Options{SegmentBytes: c.config.Segment, FS: processFS{n.disk, p}}
	cfg.Scratch = scratch
	cfg.SkipSnapshotTest = scratch == nil && !c.config.Untested
	cfg.AcceptSnapshot = n.accept
	cfg.AcceptResults = n.results.accept
	opts.SkipDamaged = true

	log, err := wal.Open(logDir, opts)
	if errors.Is(err, storage.ErrNotExist) && (n.bootstrap || n.learn) {
		log, err = wal.Create(logDir, opts)
	}
	if err != nil {
		return p, err
	}
	if err := n.installBackup(log); err != nil {
		return p, errors.Join(err, log.Close())
	}
	if n.switchCrash && n.database.state.seq > stableIn(log) {
		c.reach(reachDurableAhead)
	}
	n.results.stable = stableIn(log)
	cfg.Log, n.switchCrash = log, false
	if p.replica, err = pbft.Start(cfg); err != nil {
		return p, err
	}
	c.config.avoid(p.replica, n.id)
	go p.watch()
	return p, nil
}

// watch closes the replica when the process is killed, and tells the operator when the replica has stopped.
func (p *process) watch() {
	select {
	case <-p.killed:
		_ = p.replica.Close() // the errors of a dead process mean nothing
	case <-p.replica.Done():
	}
	p.checkViews()
	close(p.ended)
	p.node.cluster.signal()
}

func (p *process) connect(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
	n, c := p.node, p.node.cluster
	p.app.operations.Store(0) // a replica connects after its replay, and before it executes anything else
	p.app.postponed.Store(0)
	wrap := func(e transport.Endpoint) transport.Endpoint { return e }
	if n.byzantine && (c.config.Goal == goalPreventBackup || c.config.Goal == goalForgeBackup) {
		h, wrap = c.saboteur.infiltrate(n, h)
	} else if n.byzantine {
		l, err := n.corrupt()
		if err != nil {
			return nil, err
		}
		h, wrap = l.Handler(h), l.Wrap
	}
	p.delayLinks()
	e, err := c.network.Join(n.key.Public(), transport.Config{Members: c.members, Override: c.overrideOf, Handler: h, OnUp: up, Admit: c.admits})
	if err != nil {
		return nil, err
	}
	return wrap(processEndpoint{e, p}), nil
}

// admits is the replicas' list of clients, which has no replica's key (spec G11).
func (c *cluster) admits(key transport.Peer) bool {
	return !c.config.Listed || c.machine(key) == &nobody
}

func (n *node) corrupt() (*host.Liar, error) {
	c := n.cluster
	behaviour, err := liar.Parse(c.config.Behaviour)
	if err != nil {
		return nil, err
	}
	if c.config.Watch > 0 {
		*behaviour = liar.Compose(*behaviour, *liar.Find("fickle-events"))
	}
	door := message.NewDoor(c.history.Cluster(), c.history.Through(0).Members(), crypto.Ed25519{}, !c.genesis.Unsigned, c.genesis.Limits())
	door = door.For(c.history.Through(0))
	if n.joiner() {
		door = door.For(c.history)
	}
	c.reach(reachByzantine)
	return host.New(c.equip(*behaviour), door, n.key, message.ReplicaID(n.id), c.config.Seed), nil
}

// stop stops the replica gracefully, if it runs. The operator starts it again unless it is held.
func (n *node) stop() {
	if p := n.running(); p != nil {
		executed := p.replica.Status().Executed
		err := p.replica.Close()
		<-p.ended
		if err == nil && !p.dead.Load() {
			n.noteResults(p, executed)
		}
		n.bury(p, err)
	}
}

// bury cleans up after a process that has ended, and has the operator deal with its error.
func (n *node) bury(p *process, err error) {
	crashed := n.clearAway(p)
	if p.replica != nil {
		n.first = p.replica.Status().Room.First
		n.cluster.learn(p.replica.Epochs())
	}
	n.noteStop(!crashed && err == nil)
	switch {
	case crashed && p.replica == nil:
		n.cluster.reach(reachCrashInStart)
	case !crashed && err != nil:
		n.cluster.advise(p, err)
	}
	n.noticeCrash()
}

// clearAway frees what a process has held, and reports whether it has crashed.
func (n *node) clearAway(p *process) bool {
	p.closeStore()
	crashed := p.dead.Load()
	p.kill()
	n.process.Store(nil)
	n.disk.Kill()
	return crashed
}

// noticeCrash applies a crash that has struck to the disk of a replica that is down.
func (n *node) noticeCrash() {
	if c := n.struck.Swap(nil); c != nil {
		n.cluster.logf("%v has crashed (power failure: %v)", n, c.power)
		n.switchCrash = c.inSwitch
		if c.inSwitch {
			n.cluster.reach(reachCrashInSwitch)
		}
		n.notBefore = time.Now().Add(c.downtime)
		if c.power {
			n.disk.Crash()
			n.database.crash(true, n.cluster.config.Seed)
		}
	}
}
