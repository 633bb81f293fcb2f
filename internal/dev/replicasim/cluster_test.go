package replicasim

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/memory"
)

// cluster is one run of a schedule. One goroutine performs the actions and plays the operator. Other goroutines use
// only the fields that never change, the atomic ones, and the report.
type cluster struct {
	*report
	membership

	ctx        context.Context // ends with the run
	cancel     context.CancelFunc
	config     config
	genesis    message.Genesis
	ancestry   *ancestry // nil unless the cluster was founded on a backup
	members    map[transport.Peer]string
	clientKeys map[message.PublicKey]bool
	network    *memory.Network
	nodes      []*node // the members of the newest epoch
	clients    clients
	spenders   spenders
	watches    watches
	saboteur   saboteur
	strangers  int           // keys that floods have invented
	installs   int           // downloads that replicas have completed
	readers    uint64        // that have begun
	skew       atomic.Int64  // the time between the arrivals of a read at consecutive replicas
	starts     atomic.Int64  // of processes
	greedy     atomic.Bool   // see greed
	byKey      sync.Map      // the machines
	wake       chan struct{} // tells the operator that something has happened

	promptPieces atomic.Bool // config.Relay is suspended

	again       uint64                    // the highest pbft.Config.Again that was deployed
	version     uint32                    // the highest version that was deployed
	oldest      uint32                    // the oldest version that new members support
	dropped     bool                      // a program without version 0 was deployed
	firstAsked  atomic.Pointer[time.Time] // when a client's operation first asked for the time in edition 3
	heldSince   sync.Map                  // the name of each hold, and the time at which a replica first executed it
	miscomputed atomic.Bool               // a wrong program has executed opTricky
	unfixable   message.Seq               // a fix cannot undo wrong results up to this block (spec C6)
	highestBase message.Seq               // the highest snapshot from which a correct replica has begun the current generation
	accepted    message.Seq               // the highest snapshot that the operator has accepted
}

// report is the outcome of a run. Its methods are safe for concurrent use.
type report struct {
	began time.Time

	mu      sync.Mutex
	check   string // the first check that failed, or ""
	detail  string
	trace   bytes.Buffer
	reached map[string]int
}

// Write adds to the trace.
func (r *report) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.trace.Write(b)
}

func (r *report) logf(format string, args ...any) {
	_, _ = fmt.Fprintf(r, "%9.3f %s\n", time.Since(r.began).Seconds(), fmt.Sprintf(format, args...))
}

// fail records a failure. Shrinking keeps a candidate only if it fails the same check.
func (r *report) fail(check, format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.check == "" {
		r.check, r.detail = check, fmt.Sprintf(format, args...)
	}
}

func (r *report) failed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.check != ""
}

// reach counts an action that was performed, or one of the milestones.
func (r *report) reach(what string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reached[what]++
}

// run runs a schedule once. It reports a failure in the result, and not to t.
func run(t *testing.T, s schedule) (r *report) {
	t.Helper()
	r = &report{reached: map[string]int{}}
	// Virtual time does not advance while goroutines are busy, so nothing inside the bubble can notice a livelock.
	watchdog := time.AfterFunc(*limitFlag, func() {
		debug.SetTraceback("all")
		r.mu.Lock()
		panic(fmt.Sprintf("this schedule does not end:\n%v\ntrace:\n%s", s, &r.trace))
	})
	defer watchdog.Stop()
	defer func() {
		if p := recover(); p != nil { // synctest panics if goroutines outlive the bubble
			r.fail("goroutines", "%v", p)
		}
	}()
	var c *cluster
	synctest.Test(t, func(*testing.T) {
		r.began = time.Now()
		c = newCluster(s.config, r, nil)
		defer func() { c.close() }()
		c.tend()
		c.connectClients()
		for i, a := range s.actions {
			if slices.Contains(s.config.Restores, i) {
				c = c.restore()
			}
			c.perform(a)
		}
		c.perform(action{Do: "settle"})
		if !c.failed() {
			c.checkHealth()
		}
		c.logf("the run has ended")
	})
	c.auditQueries(t)
	return r
}

// newCluster returns a cluster that does not run yet. from is nil unless it is founded on a backup.
func newCluster(cfg config, r *report, from *ancestry) *cluster {
	c := &cluster{
		report: r, config: cfg, network: memory.NewNetwork(), wake: make(chan struct{}, 1),
		members: map[transport.Peer]string{}, clientKeys: map[message.PublicKey]bool{},
		// Without signatures a Byzantine primary could forge the operations of clients (spec X6).
		genesis: message.Genesis{
			Name: "simulation", Interval: message.Seq(cfg.Interval), Unsigned: len(cfg.Byzantine) == 0 && !cfg.Signed, Level: cfg.Level, Sessions: cfg.Sessions,
			ReplyBytes: cfg.Replies,
		},
	}
	c.clients.app = cfg.App
	c.ancestry = from
	if from != nil {
		c.genesis.Origin = from.Origin
	}
	for i := range cfg.Replicas {
		n := c.newMachine()
		c.nodes, c.members[n.key.Public()] = append(c.nodes, n), n.address()
		c.genesis.Members = append(c.genesis.Members, message.Member{ID: message.ReplicaID(i), Key: n.key.Public(), Power: 1})
	}
	history, err := c.genesis.Epochs(crypto.Ed25519{}, nil)
	if err != nil {
		panic(err)
	}
	c.history, c.lists = history, []*message.Members{history.Members()}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	for i := range clientCount + cfg.Crowd {
		c.clientKeys[c.key(firstClientKey+i).Public()] = true
	}
	return c
}

func (c *cluster) key(i int) *crypto.PrivateKey {
	var seed [32]byte
	binary.BigEndian.PutUint64(seed[:], c.config.Seed)
	binary.BigEndian.PutUint64(seed[8:], uint64(i))
	key, err := crypto.Generate(rand.NewChaCha8(seed))
	if err != nil {
		panic(err)
	}
	return key
}

func (c *cluster) logger() *slog.Logger {
	if !*logsFlag {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(c.report, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

func (c *cluster) perform(a action) {
	if c.failed() {
		return
	}
	c.logf("%v", a)
	if kindOf(a.Do).do(c, a) {
		c.reach(a.Do)
	} else {
		c.logf("the action does not apply, or would exceed the fault budget")
	}
	synctest.Wait()
}

// on returns the replicas that an action names. A number is a position among the current members. It wraps around, and
// naming as many replicas as there were founders names all members.
func (c *cluster) on(a action) []*node {
	if len(a.On) == c.config.Replicas {
		return c.nodes
	}
	var list []*node
	for _, i := range a.On {
		if n := c.nodes[i%len(c.nodes)]; !slices.Contains(list, n) {
			list = append(list, n)
		}
	}
	return list
}

func (c *cluster) count(match func(*node) bool) (count int) {
	for _, n := range c.nodes {
		if match(n) {
			count++
		}
	}
	return count
}

func (c *cluster) signal() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// pace is the time between two operations of a client.
const pace = 5 * time.Millisecond

// sleep lets virtual time pass for the calling goroutine.
func sleep(d time.Duration) { time.Sleep(d) }

// pause sleeps for the time of so many operations.
func pause(operations int) { time.Sleep(time.Duration(operations) * pace) }

// lag sleeps for the time that a replica's application takes for a block.
func (n *node) lag() { time.Sleep(time.Duration(n.slowness.Load())) }

// await lets virtual time pass, with the operator at work, until done returns true. It returns false if the limit is
// reached first or the run has failed. All other goroutines are blocked when done is called.
func (c *cluster) await(limit time.Duration, done func() bool) bool {
	began := time.Now()
	for {
		c.compareStates()
		c.tend()
		synctest.Wait()
		for _, n := range c.nodes {
			c.checkBlame(n.running())
			c.checkPauses(n.running())
			c.checkAlarm(n.running())
		}
		waited := time.Since(began)
		switch {
		case c.failed():
			return false
		case done():
			return true
		case waited >= limit:
			return false
		}
		select {
		case <-c.wake:
		case <-time.After(min(max(waited/4, 4*pace), 5*time.Second, limit-waited)):
		}
	}
}

func (c *cluster) pass(d time.Duration) { c.await(d, func() bool { return false }) }

func (c *cluster) close() {
	c.cancel()
	if slices.ContainsFunc(c.clients.list, func(cl *client.Client) bool { return cl.Status().Stats.Fallbacks > 0 }) {
		c.reach(reachAskedRest)
	}
	c.closeSpenders()
	c.clients.close()
	for _, n := range c.machines {
		if p := n.running(); p != nil {
			p.kill()
			<-p.ended
			p.closeStore()
		}
	}
}
