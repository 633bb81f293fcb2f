package replicasim

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

const (
	clientCount      = 2
	firstClientKey   = 1000
	firstSpenderKey  = 1500
	operatorKey      = 1999
	firstStrangerKey = 2000

	// patience is how long a load action waits for its operations.
	patience = 3 * time.Second
)

// call is one operation as its client sees it.
type call struct {
	id     uint32
	op     byte
	crowd  bool // its client does not read, because it is one of the crowd or of a burst
	sent   time.Time
	after  int // so many calls had returned when it was submitted
	order  int // it was the order-th call to return; 0 while it is outstanding
	result []byte
	err    error
	idle   time.Duration // how long its client's session had gone unused when it returned, at most
	delay  time.Duration // its latency and that of the previous result; the client allows for 10 s

	envelope  []byte            // with config.Envelopes
	sender    message.PublicKey // in a burst
	postponed bool              // at least once, in either of those cases
}

// clients submits operations and reads, and records their outcomes. A client never gives an operation up.
type clients struct {
	app       appKind
	envelopes bool
	list      []*client.Client
	keys      []message.PublicKey
	workers   sync.WaitGroup
	active    atomic.Int32 // workers that have not finished
	crowded   atomic.Bool  // the sessions of removed members or of invented clients may fill the table

	mu       sync.Mutex
	calls    []call                     // by id, from 1
	reads    []read                     // likewise
	returned int                        // calls and reads
	used     [clientCount]time.Time     // when each client last submitted an operation that succeeded
	latency  [clientCount]time.Duration // of that operation
}

func (c *cluster) connectClients() {
	c.clients.envelopes = c.config.Envelopes
	for i := range clientCount + c.config.Crowd {
		c.clients.list = append(c.clients.list, c.connect(firstClientKey+i, nil))
		c.clients.keys = append(c.clients.keys, c.key(firstClientKey+i).Public())
	}
	c.connectSpenders()
	c.startWatches()
}

func (c *cluster) connect(i int, certs []message.EpochCert) *client.Client {
	key := c.key(i)
	cl, err := client.New(client.Config{
		Genesis: c.genesis, Epochs: certs, Key: clientKey{key, c}, Home: c.homeOf(i), Logger: c.logger(), QuorumProofs: i == firstSpenderKey+1,
		Connect: func(h transport.Handler, up func(transport.Peer)) (client.Endpoint, error) {
			e, err := c.network.JoinClient(key.Public(), transport.Config{Members: c.members, Override: c.overrideOf, Handler: c.spenders.hinder(i, h), OnUp: up})
			return clientEndpoint{e, c}, err
		},
	})
	if err != nil {
		panic(err)
	}
	return cl
}

// flood has N strangers try an operation each, after both clients have used their sessions. The clients must keep those
// (spec X11), so the action declines while they get no answers.
func flood(c *cluster, a action) bool {
	if !c.served() || !c.await(patience, c.work(opPlain, clientCount)) || !c.clients.usedAll(time.Now().Add(-patience)) {
		return false
	}
	var strangers sync.WaitGroup
	var active atomic.Int32
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for range a.N {
		c.strangers++
		cl := c.connect(firstStrangerKey+c.strangers, c.history.Certs())
		active.Add(1)
		strangers.Go(func() {
			_, _ = cl.Do(ctx, []byte("flood")) // most are refused
			_ = cl.Close()
			active.Add(-1)
		})
	}
	c.await(patience, func() bool { return active.Load() == 0 })
	cancel()
	strangers.Wait()
	return true
}

// usedAll reports whether each client has had a result since a time.
func (cs *clients) usedAll(since time.Time) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return !slices.ContainsFunc(cs.used[:], func(at time.Time) bool { return at.Before(since) })
}

func (cs *clients) close() {
	for _, cl := range cs.list {
		_ = cl.Close() // the run is over
	}
	cs.workers.Wait()
}

func (cs *clients) history() []call {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return slices.Clone(cs.calls)
}

// step submits one operation, and a plain one by each client of the crowd. It waits for all outcomes.
func (cs *clients) step(op byte, padding int) {
	var crowd sync.WaitGroup
	defer crowd.Wait()
	for _, cl := range cs.list[clientCount:] {
		crowd.Go(func() { cs.do(cl, opPlain, 0) })
	}
	cs.do(nil, op, padding)
}

// do submits one operation and waits for its outcome. If cl is nil, the clients that are not of the crowd take turns.
func (cs *clients) do(cl *client.Client, op byte, padding int) {
	cs.mu.Lock()
	id := uint32(len(cs.calls) + 1)
	cs.calls = append(cs.calls, call{id: id, op: op, crowd: cl != nil, sent: time.Now(), after: cs.returned})
	cs.mu.Unlock()

	data := append(append(binary.BigEndian.AppendUint32(nil, id), op), make([]byte, padding)...)
	began := time.Now()
	sender := cmp.Or(cl, cs.list[id%clientCount])
	result, err := cs.send(sender, id, data)
	for cs.crowded.Load() && errors.Is(err, client.ErrSessionsFull) && !is[*client.UnknownOutcomeError](err) {
		pause(int(client.DefaultRetryMax / pace)) // it was not executed, and a session becomes idle or is reserved (spec G12, X13)
		result, err = cs.send(sender, id, data)
	}

	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.returned++
	call := &cs.calls[id-1]
	call.idle = time.Since(cs.used[id%clientCount])
	call.delay = time.Since(began) + cs.latency[id%clientCount]
	if err == nil && cl == nil {
		cs.latency[id%clientCount] = time.Since(began)
		cs.used[id%clientCount] = began
	}
	call.order = cs.returned
	call.result, call.err = cs.app.decode(result, err)
}

// work submits operations one after the other in the background. It submits no more once its patience has ended.
func (c *cluster) work(op byte, count int) (finished func() bool) {
	began := time.Now()
	return c.repeat(func(i int) bool { return i < count && time.Since(began) < patience }, func() { c.clients.step(op, c.config.Padding) })
}

// repeat calls f in the background, at the pace of a client, while more returns true for the number of calls so far.
func (c *cluster) repeat(more func(i int) bool, f func()) (finished func() bool) {
	var done atomic.Bool
	cs := &c.clients
	cs.active.Add(1)
	cs.workers.Go(func() {
		for i := 0; more(i) && c.ctx.Err() == nil; i++ {
			f()
			pause(1)
		}
		done.Store(true)
		cs.active.Add(-1)
		c.signal()
	})
	return done.Load
}

// load submits N operations and waits for them.
func load(c *cluster, a action) bool {
	c.await(patience, c.work(opPlain, a.N))
	return true
}

// traffic submits N operations while the next actions are performed.
func traffic(c *cluster, a action) bool {
	c.work(opPlain, a.N)
	return true
}

// submit submits one operation of a special type and waits for it.
func submit(op byte) func(*cluster, action) bool {
	return func(c *cluster, _ action) bool {
		c.await(patience, c.work(op, 1))
		return true
	}
}
