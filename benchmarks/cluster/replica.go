package cluster

import (
	"context"
	"encoding/hex"
	"errors"
	"log/slog"
	"net"
	"time"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/lab/inject"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/storage"
	logmemory "github.com/twothirds-bft/twothirds/storage/memory"
	"github.com/twothirds-bft/twothirds/storage/wal"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/memory"
	"github.com/twothirds-bft/twothirds/transport/tcp"
)

// spec is the configuration that a replica needs before it listens.
type spec struct {
	Config Config `json:"config"`
	Self   int    `json:"self"`
	Listen string `json:"listen"` // its previous address, or "" at the first start
	Again  bool   `json:"again"`  // it restarts from an existing log
	Learn  bool   `json:"learn"`  // it has lost its log and starts as a learner
	Epochs []byte `json:"epochs"` // the certificates with which a member that was added starts
}

// report is a replica's progress and resource use.
type report struct {
	View      uint64              `json:"view"`
	Handovers uint64              `json:"handovers"` // that this process has seen
	Primary   int                 `json:"primary"`
	Links     int                 `json:"links"` // connected members
	Seq       uint64              `json:"seq"`   // last executed block; Ops and State describe the state after it
	Ops       uint64              `json:"ops"`
	State     string              `json:"state"`
	Err       string              `json:"err,omitempty"`
	Fetched   bool                `json:"fetched,omitempty"` // it has stopped after a state transfer and must be restarted
	Effects   uint64              `json:"effects,omitempty"` // of the injected failures
	Pause     time.Duration       `json:"pause_ns,omitempty"`
	Counters  benchmarks.Counters `json:"counters"`
}

// replica is one replica in this process.
type replica struct {
	spec
	listener net.Listener    // nil over memory
	network  *memory.Network // nil over TCP
	places   *regions.Places // nil without regions, and over TCP, where a relay adds the delays
	app      application
	key      *crypto.PrivateKey
	faults   inject.Replica
	log      storage.Log
	links    transport.Endpoint // nil until it runs
	pbft     *pbft.Replica
}

// prepare creates a replica that listens but does not answer yet. It takes over the in-memory log of the previous
// incarnation, if there is one.
func prepare(s spec, network *memory.Network, before *replica) (*replica, error) {
	r := &replica{spec: s, network: network, key: keyOf("replica", s.Self)}
	var err error
	if s.Config.Link == "memory" {
		if r.places, err = s.Config.Regions.Places(s.Config.Replicas); err != nil {
			return nil, err
		}
	}
	if r.log, err = r.openLog(before); err != nil || s.Config.Link == "memory" {
		return r, err
	}
	if r.listener, err = listen(s.Listen); err != nil {
		_ = r.log.Close()
	}
	return r, err
}

// listen reopens the replica's previous address, or picks one that it can reopen after a restart.
func listen(before string) (net.Listener, error) {
	if before != "" {
		return net.Listen("tcp", before)
	}
	ports, err := loopback.Listen(1)
	if err != nil {
		return nil, err
	}
	return ports[0], nil
}

func (r *replica) openLog(before *replica) (storage.Log, error) {
	dir := r.Config.folder(r.Self)
	switch {
	case r.Config.Log == "wal" && r.Again:
		return wal.Open(dir, wal.Options{FS: r.faults.FS(), SegmentBytes: r.Config.segment})
	case r.Config.Log == "wal":
		return wal.Create(dir, wal.Options{FS: r.faults.FS(), SegmentBytes: r.Config.segment})
	case r.Config.Log == "recent":
		return newRecent(r.Config.Interval), nil
	case before != nil:
		return before.log.(*logmemory.Log).Reopen()
	default:
		return logmemory.New(), nil
	}
}

// addr returns the replica's listen address.
func (r *replica) addr() string {
	if r.listener == nil {
		return ""
	}
	return r.listener.Addr().String()
}

// run starts the replica. addrs holds the addresses of all replicas, in order.
func (r *replica) run(addrs []string) (err error) {
	genesis := r.Config.genesis()
	epochs, err := message.ParseEpochCerts(r.Epochs)
	if err != nil {
		return err
	}
	faulty, err := r.Config.faulty()
	if err != nil {
		return err
	}
	others := members(&genesis, addrs)
	delete(others, r.key.Public())
	r.faults.Member = faulty.Includes(r.Self)
	r.faults.Delay = r.usualDelay()
	cfg := pbft.Config{
		Genesis: genesis, Epochs: epochs, Self: message.ReplicaID(r.Self), Key: r.key, Log: r.log, Application: r.application(),
		Bootstrap: !r.Again && !r.Learn, Learn: r.Learn, KeepBytes: r.Config.Keep, SnapshotEvery: r.Config.snapshotEvery(), Sessions: session.Config{Sessions: max(4096, r.Config.Clients)},
		NoDispersal: r.Config.NoDispersal, SkipSnapshotTest: true,
		Term:   faulty.Term(r.Self, r.Config.Term),
		Avoid:  faulty.Avoid(r.Self),
		Logger: slog.New(slog.DiscardHandler),
		Connect: func(h transport.Handler, up func(transport.Peer)) (transport.Endpoint, error) {
			r.links, err = r.connect(transport.Config{
				Members: others, Handler: h, OnUp: up, Limits: transport.Limits{ClientsMax: r.Config.Clients + 16 + 2*inject.FloodConnections},
			})
			return r.links, err
		},
	}
	if err := r.faults.Configure(&cfg); err != nil {
		return err
	}
	if r.pbft, err = pbft.Start(cfg); err == nil {
		r.faults.Started(r.pbft)
	}
	return err
}

func (r *replica) application() pbft.Application {
	if r.Config.State == 0 {
		return &r.app
	}
	return newPages(&r.app, r.Config.State)
}

func (r *replica) connect(cfg transport.Config) (transport.Endpoint, error) {
	if r.network != nil {
		return r.network.Join(r.key.Public(), cfg)
	}
	return tcp.New(tcp.Config{
		Config: cfg, Key: r.key.TLSKey(), Listener: r.listener, InsecurePlaintext: r.Config.Link == "tcp",
	})
}

func members(g *message.Genesis, addrs []string) map[transport.Peer]string {
	m := make(map[transport.Peer]string, len(addrs))
	for i, member := range g.Members {
		m[member.Key] = addrs[i]
	}
	return m
}

// close stops a replica that is running or only prepared.
func (r *replica) close() error {
	r.faults.Heal() // a stalled disk would block Close
	if r.pbft != nil {
		return r.pbft.Close()
	}
	_ = r.log.Close() // a failed start has already closed it
	if r.listener != nil {
		_ = r.listener.Close()
	}
	return nil
}

func (r *replica) report(ctx context.Context) (report, error) {
	if r.pbft == nil {
		return report{}, errSilent
	}
	seq, digest, err := r.pbft.State(ctx)
	switch stopped := r.pbft.Err(); {
	case errors.Is(stopped, pbft.ErrStateFetched):
		return report{Fetched: true, Effects: r.faults.Effects()}, nil
	case stopped != nil:
		return report{Err: stopped.Error()}, nil //nolint:nilerr // the report has the error
	case err != nil:
		return report{}, err
	}
	s := r.pbft.Status()
	rep := report{View: uint64(s.View), Primary: int(s.Primary), Seq: uint64(seq), Ops: opsOf(digest), State: hex.EncodeToString(digest[:]), Pause: s.Room.Pause}
	if r.pbft.Members().Epoch() > 0 { // each epoch begins in view 0, and the benchmark counts changes of the primary
		rep.View = s.Stats.Views
	}
	rep.Effects = r.faults.Effects()
	rep.Handovers = s.Stats.Handovers
	rep.Counters = r.faults.Counters()
	rep.Counters.Blocks, rep.Counters.Executed = r.app.blocks.Load(), r.app.executed.Load()
	for _, l := range s.Links {
		if l.Role != transport.Client && l.Connected {
			rep.Links++
		}
	}
	return rep, nil
}
