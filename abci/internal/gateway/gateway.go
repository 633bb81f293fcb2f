// Package gateway is a JSON-RPC backend that asks all ABCI replicas, so that a client need not trust any one of them.
// Package rpc has its routes. The gateway passes on an answer once replicas with the voting power of f+1 have given it
// (agree.go), and keeps each transaction in all validators' mempools until it is executed or refused (queue.go).
//
// The voting powers are those of the engine's members, which the gateway follows from genesis.toml through verified
// certificates. The answers are not signed, so the gateway trusts that each URL leads to its member: it trusts the
// network path unless the URL is https. Clients trust the gateway.
//
// # Differences from a replica
//
//   - After a start or an outage, calls wait until a quorum has told the height. If only f+1 replicas answer within five
//     seconds, a Byzantine one among them can make an old height seem current.
//   - Answers omit the logs, and a single transaction's events, that f+1 do not confirm. Other answers with events then
//     fail. The routes that list the mempool need f+1 equal mempools, so they may time out.
//   - A successful broadcast omits the response of CheckTx.
//   - A transaction may have about 2.2 MB, and the result of a query or a transaction 4 MiB. The queue holds 4,096
//     transactions or 64 MiB, and remembers at least 10,000 failures.
//   - A transaction that some validators refuse may be overtaken after eight seconds. One that PrepareProposal rewrites is
//     executed once only if all validators put the same bytes in its place and add nothing else.
//   - If the same bytes were executed by another route within the last second, the gateway may report that execution.
package gateway

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/abci/internal/rpc"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Config configures a gateway. Listen, Genesis and Replicas are required.
type Config struct {
	// Listen is the HOST:PORT at which the gateway serves JSON-RPC.
	Listen string
	// Hosts lists the host names that a proxy passes on to a gateway on loopback.
	Hosts []string
	// Genesis is the path of genesis.toml. If the cluster restricts its clients, put an allowed key beside it, in
	// gateway.pem.
	Genesis string
	// Replicas has the JSON-RPC URL of each member, and may have those of future members.
	Replicas map[message.ReplicaID]string
	// Connections bounds the connections of clients. The default is 900.
	Connections int
	// Calls, unless it is 0, bounds the calls in flight for clients. Each replica gets an equal part.
	Calls  int
	Logger *slog.Logger
}

// Run serves JSON-RPC until ctx ends, and then returns nil. It returns an error only if it cannot start.
func Run(ctx context.Context, cfg Config) error {
	log := cmp.Or(cfg.Logger, slog.Default())
	if cfg.Listen == "" || cfg.Genesis == "" || cfg.Connections < 0 {
		return errors.New("a gateway needs an address to listen at, the path of genesis.toml, and a limit of connections that is not negative")
	}
	replicas, err := newReplicas(cfg.Replicas)
	if err != nil {
		return err
	}
	if cfg.Calls > 0 {
		for _, r := range replicas {
			r.calls = make(chan struct{}, min(max(cfg.Calls/len(replicas), 1), callsMax))
		}
	}
	c, err := dial(cfg.Genesis, log)
	if err != nil {
		return err
	}
	defer c.Close()
	l, err := rpc.Listen(cfg.Listen)
	if err != nil {
		return err
	}
	id := c.Cluster()
	g := start(l.Addr().String(), hex.EncodeToString(id[:]), replicas, c, log)
	defer g.close()
	defer rpc.Serve(l, g, cfg.Connections, log, cfg.Hosts...).Close()
	<-ctx.Done()
	return nil
}

// keyFile is the name of the gateway's optional key, beside genesis.toml.
const keyFile = "gateway.pem"

func dial(genesis string, log *slog.Logger) (*client.Client, error) {
	cfg := client.Config{Logger: log}
	if key, err := crypto.LoadKey(filepath.Join(filepath.Dir(genesis), keyFile)); err == nil {
		cfg.Key = key
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return twothirds.Dial(genesis, cfg)
}

// cluster is the part of client.Client that follows the members.
type cluster interface {
	Epochs(context.Context) ([]message.EpochCert, error)
	Members() *message.Members
}

// gateway is an rpc.Backend.
type gateway struct {
	address   string
	clusterID string // in hex; the members, the floor and the queue are valid only for this cluster
	replicas  map[message.ReplicaID]*replica
	cluster   cluster
	log       *slog.Logger

	// unsure says why the members may still be those of an old genesis, whose keys and machines may have been given
	// away. It is nil once the cluster has answered.
	unsure atomic.Pointer[error]
	// floor is a height that a correct replica has committed. Replicas below it do not vote, so a client reads its
	// writes.
	floor atomic.Int64
	// turns says that f+1 replicas have reported that the chain takes turns. It is never reset.
	turns atomic.Bool
	queue *queue

	ctx     context.Context // ends when the gateway closes
	cancel  context.CancelFunc
	workers sync.WaitGroup
}

func start(address, clusterID string, replicas map[message.ReplicaID]*replica, c cluster, log *slog.Logger) *gateway {
	g := &gateway{address: address, clusterID: clusterID, replicas: replicas, cluster: c, log: log, queue: newQueue()}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	g.unsure.Store(new(errors.New("no replica has answered at its address in genesis.toml")))
	g.workers.Go(g.followMembers)
	g.workers.Go(g.reviewQueue)
	for _, r := range replicas {
		g.workers.Go(func() { g.watch(r) })
		g.workers.Go(func() { g.feed(r) })
	}
	return g
}

func (g *gateway) close() {
	g.cancel()
	g.workers.Wait()
	for _, r := range g.replicas {
		r.http.CloseIdleConnections()
	}
}

// Height implements rpc.Backend.
func (g *gateway) Height() int64 { return g.floor.Load() }

func (g *gateway) raiseFloor(height int64) {
	for old := g.floor.Load(); height > old && !g.floor.CompareAndSwap(old, height); {
		old = g.floor.Load()
	}
}

// Health implements rpc.Backend. A gateway is healthy if it can reach enough replicas to confirm an answer.
func (g *gateway) Health(context.Context) error {
	return g.enough(func(s replicaState) bool { return s.down == nil })
}

// enough returns an error unless the members are known, and f+1 of them have URLs and satisfy ok.
func (g *gateway) enough(ok func(replicaState) bool) error {
	if why := g.unsure.Load(); why != nil {
		return rpc.Errorf(rpc.CodeUnavailable, "the gateway does not know the current members: %v", *why)
	}
	members, good, problems := g.cluster.Members(), make(ids), make(reports)
	for _, m := range members.List() {
		switch r := g.replicas[m.ID]; {
		case m.Power == 0:
		case r == nil:
			problems[m.ID] = "the gateway has no URL for it"
		case r.state().key == m.Key && ok(r.state()):
			good[m.ID] = true
		default:
			problems[m.ID] = fmt.Sprint(r.state().down)
		}
	}
	if !good.weak(members) {
		return rpc.Errorf(rpc.CodeUnavailable, "the gateway reaches fewer than f+1 replicas: %v", problems)
	}
	return nil
}

// sleep reports whether the time has passed before ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
