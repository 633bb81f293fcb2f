package simulation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/appconn"
	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/grammar"
	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/abci/internal/mempool"
	"github.com/twothirds-bft/twothirds/abci/internal/node"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/transport"
)

// machine is the host of one member, and what the operator knows about it.
type machine struct {
	c        *cluster
	id       int
	key      *crypto.PrivateKey
	log      *memory.Log
	journal  journal.Memory
	app      *app
	recorder *grammar.Recorder

	process atomic.Pointer[process] // nil while it is down
	serving atomic.Pointer[process] // nil until the start has ended
	trap    atomic.Pointer[trap]
	defect  atomic.Int32 // of its application, or 0

	member       bool
	upgraded     bool
	epochs       []message.EpochCert
	bootstrapped bool
	notBefore    time.Time // of the next start

	// The reasons for which the operator may be told to delete data. They hold until the application is empty.
	fetched bool // it has downloaded a snapshot, which may lie above the application
	damaged bool // its journal was deleted
}

func (m *machine) String() string { return fmt.Sprint("replica ", m.id) }

// agree is like cluster.agree, unless the machine has a defect.
func (m *machine) agree(what string, digest [32]byte) bool {
	return m.defect.Load() == 0 && m.c.agree(what, digest)
}

// emptyApplication deletes the application's data while the machine is down.
func (m *machine) emptyApplication() {
	if m.recorder != nil {
		m.checkGrammar()
	}
	m.app = &app{m: m}
	m.recorder, m.fetched, m.damaged = grammar.Record(m.app), false, false
}

func (m *machine) checkGrammar() {
	if err := m.recorder.Err(); err != nil {
		m.c.fail("%v: %v", m, err)
	}
}

// tend buries a process that has ended, and starts the next one when that is due.
func (m *machine) tend() {
	if p := m.process.Load(); p != nil {
		select {
		case <-p.ended:
			m.bury(p)
		default:
			return
		}
	}
	if m.member && !time.Now().Before(m.notBefore) {
		m.start()
	}
}

func (m *machine) start() {
	m.recorder.Restart()
	p := &process{machine: m, peerHeights: m.c.heights(), ended: make(chan struct{}), killed: make(chan struct{})}
	if m.log == nil {
		m.log = memory.New()
	} else if m.log, p.err = m.log.Reopen(); p.err != nil {
		panic(p.err)
	}
	m.process.Store(p)
	go p.run() // a start may wait for other machines
	synctest.Wait()
}

func (p *process) run() {
	defer close(p.ended)
	if p.err = p.open(); p.err != nil {
		if p.node != nil {
			_ = p.node.Close() // it repeats the error
		}
		return
	}
	p.bootstrapped = true
	p.node.Serve(p.replica)
	p.serving.Store(p)
	<-p.node.Done()
	p.serving.Store(nil)
	p.err = cmp.Or(p.replica.Close(), p.node.Err(), p.node.Close())
}

// wall is an exact clock.
type wall struct{}

func (wall) Now() (clock.Interval, error) {
	return clock.Interval{Earliest: time.Now(), Latest: time.Now()}, nil
}

func (p *process) open() (err error) {
	c, log := p.c, p.c.logger().With("machine", p.id)
	genesis := c.chain
	if c.rules == fromGenesis {
		if genesis, err = genesis.WithTurns(); err != nil {
			return err
		}
	}
	var pool mempool.Config
	if p.id >= c.unpaced {
		pool.MinInterval = c.minInterval
	}
	p.node, err = node.Open(node.Config{
		App: appconn.InProcess(processApp{p.recorder, p}), Journal: processJournal{p}, Genesis: genesis, Cluster: c.genesis, Key: p.key, Mempool: pool,
		SnapshotInterval: c.snapshotEvery, EmptyInterval: c.emptyInterval, Wall: wall{}, Logger: log, Dial: p.dial,
		Reconfigure: func(ctx context.Context, r *pbft.Replica, change *message.Change) error {
			return c.reconfigure(ctx, 100+p.id, r, change)
		},
	})
	if err != nil {
		return err
	}
	go func() { <-p.killed; p.node.Interrupt() }()
	cfg, err := p.node.Configure(pbft.Config{
		Genesis: c.genesis, Epochs: p.epochs, Self: message.ReplicaID(p.id), Key: p.key, Log: processLog{p.log, p, "log"}, Bootstrap: !p.bootstrapped,
		KeepBytes: c.keep, Program: "simulation", Workers: 1, Logger: log, TimeoutMax: 2 * time.Second, UpgradeWithoutOthers: c.rules == forced && p.upgraded,
		AllowBackup: func(message.PublicKey) bool { return true },
		Connect: func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			e, err := c.network.Join(p.key.Public(), transport.Config{Members: peers(c.genesis.Members), Handler: h, OnUp: up})
			return newEndpoint(e, p), err
		},
	})
	if err == nil {
		cfg.Application = watch(p, cfg.Application)
		p.replica, err = pbft.Start(cfg)
	}
	return err
}

func peers(members []message.Member) map[transport.Peer]string {
	all := map[transport.Peer]string{}
	for _, m := range members {
		all[m.Key] = ""
	}
	return all
}

func (c *cluster) newClient(key *crypto.PrivateKey, epochs []message.EpochCert, members []message.Member) (*client.Client, error) {
	return client.New(client.Config{
		Genesis: c.genesis, Epochs: epochs, Key: key, Logger: c.logger(),
		Connect: func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
			return c.network.JoinClient(key.Public(), transport.Config{Members: peers(members), Handler: h, OnUp: up})
		},
	})
}

// reconfigure submits a change of members with a client of its own.
func (c *cluster) reconfigure(ctx context.Context, keyNumber int, r *pbft.Replica, change *message.Change) error {
	cl, err := c.newClient(c.key(keyNumber), r.Epochs(), r.Members().List())
	if err != nil {
		return err
	}
	defer cl.Close()
	return cl.Reconfigure(ctx, change, false)
}

// bury has the operator deal with a process that has ended. The operator does exactly what an error says.
func (m *machine) bury(p *process) {
	crashed := p.dead.Load()
	p.kill()
	m.process.Store(nil)
	m.fetched = m.fetched || errors.Is(p.err, pbft.ErrStateFetched) || p.replica != nil && p.replica.Status().Room.Fetching != nil
	if crashed {
		p.err = errDead // the errors of a dead process mean nothing
	}
	m.c.logf("%v has stopped: %v", m, p.err)
	discard, told := errors.AsType[*chain.DiscardError](p.err)
	switch {
	case crashed && m.c.rand(4) == 0:
		m.c.note(m, reachSurvivor)
	case crashed:
		m.app.restart()
	case p.syncFailed.Load():
		m.app.restart()
	case errors.Is(p.err, pbft.ErrBootstrapped):
		m.bootstrapped = true
	case errors.Is(p.err, pbft.ErrStateFetched):
		m.c.reach(reachFetched)
	case (errors.As(p.err, new(*chain.DivergedError)) || errors.As(p.err, new(*core.DivergedError))) && m.defect.Load() != 0: // a checkpoint may come first
		m.cure()
	case !m.upgraded && (m.c.rules == forced || m.id == joiner) && strings.Contains(fmt.Sprint(p.err), "start a program that supports version 1"):
		m.notBefore = time.Now().Add(time.Hour) // until it is upgraded
	case told && m.app.committed().Height == 0:
		m.c.fail("%v asks to delete an empty application: %v", m, p.err)
	case told && strings.Contains(discard.Problem, chain.ErrNoPeer.Error()) && p.overlooked():
		m.c.fail("%v has given up although a correct peer has the heights: %v", m, p.err)
	case told && discard.Journal == "" && (m.fetched && m.app.committed().Height < firstNeeded(discard) || m.damaged):
		m.c.note(m, reachDiscard)
		m.emptyApplication()
	case told && m.damaged:
		m.c.note(m, reachDiscardBoth)
		m.emptyApplication()
		m.journal = journal.Memory{}
	default:
		m.c.fail("%v has stopped without a cause: %v", m, p.err)
	}
}

// cure does what the error of a diverged replica says.
func (m *machine) cure() {
	m.c.note(m, reachDiverged)
	m.defect.Store(0)
	m.emptyApplication()
	log, err := m.log.Reopen()
	if err != nil {
		panic(err)
	}
	names, err := log.FileNames()
	for _, name := range names {
		err = errors.Join(err, log.RemoveFile(name))
	}
	if err = errors.Join(err, log.Close()); err != nil {
		panic(err)
	}
	m.log, m.journal = log, journal.Memory{}
}

// firstNeeded returns the first height of the snapshot or the journal that an error names, or 0.
func firstNeeded(e *chain.DiscardError) (height int64) {
	if match := regexp.MustCompile(`(?:with the heights|begins at height) (\d+)`).FindStringSubmatch(e.Problem); match != nil {
		height, _ = strconv.ParseInt(match[1], 10, 64)
	}
	return height
}

// down crashes a machine, and keeps it down for a time. It returns once the disks may be changed.
func (m *machine) down(d time.Duration) {
	m.c.crash(m)
	if p := m.process.Load(); p != nil {
		<-p.ended
		m.bury(p)
	}
	m.notBefore = time.Now().Add(d)
}
