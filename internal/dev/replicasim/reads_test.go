package replicasim

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/internal/base/signing"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/memory"
)

// A query consists of an id of four bytes, opQuery and a key. It asks for the last entry that has written the key.
const (
	opQuery     = 'q'
	queryLength = 6

	hotKey  = 1 // every operation writes it
	keysMax = 6
)

func isQuery(data []byte) bool { return len(data) == queryLength && data[4] == opQuery }

// writes reports whether an operation has written a key.
func (e entry) writes(key byte) bool { return e.ID%uint32(key) == 0 }

// Query answers with the query, the client's key, padding, and the number of entries up to the last that has written the key.
// That does not depend on what wrong programs and lossy snapshots change, so it holds in every recovery generation.
func (a *app) Query(q pbft.Query) ([]byte, error) {
	if a.executing.Load() {
		a.cluster.fail("execution order", "the application got a query during Execute")
	}
	return a.answer(a.state(), q)
}

func (a *app) answer(s state, q pbft.Query) ([]byte, error) {
	if !isQuery(q.Data) || q.Data[5] == 0 {
		return nil, errors.New("malformed query")
	}
	entries := s.entries
	for len(entries) > 0 && !entries[len(entries)-1].writes(q.Data[5]) {
		entries = entries[:len(entries)-1]
	}
	return binary.BigEndian.AppendUint32(slices.Concat(q.Data, q.Client[:], a.cluster.config.padding(q.Data)), uint32(len(entries))), nil
}

// read is one query as its caller sees it. after and order are counted together with those of calls.
type read struct {
	how          string
	key          byte
	linearizable bool
	caller       any // the index of a client, or the process of a local query
	follows      any // the caller whose earlier results and answers it must reflect
	atLeast      int // entries that it must reflect besides
	after, order int // order is 0 unless it has an answer
	entries      int // the answer
}

// reader makes reads one after the other.
type reader struct {
	*cluster
	*rand.Rand
	members   []*node    // the correct ones when the reader began
	processes []*process // of those that ran then
	voters    *message.Members
}

func (c *cluster) newReader() *reader {
	c.readers++
	r := &reader{cluster: c, Rand: rand.New(rand.NewPCG(c.config.Seed, 1<<32+c.readers)), voters: c.history.Members()}
	for _, n := range c.nodes {
		if n.byzantine {
			continue
		}
		r.members = append(r.members, n)
		if n.running() != nil {
			r.processes = append(r.processes, n.running())
		}
	}
	return r
}

// readMany makes N+1 reads of all kinds while the next actions are performed.
func readMany(c *cluster, a action) bool {
	r := c.newReader()
	c.repeat(func(i int) bool { return i <= a.N }, func() { r.any(r.key()) })
	return true
}

// contend is like load, while the key that all operations write is being read. The reads reach the replicas at
// different times, so that the answers differ and the clients order the queries (spec Q3).
func contend(c *cluster, a action) bool {
	c.skew.Store(int64(pace * 4 / 5))
	defer c.skew.Store(0)
	c.readDuringLoad(a.N, func(r *reader) { r.linearizable(slices.Repeat([]byte{hotKey}, 1+r.IntN(3))...) })
	return true
}

// runAhead is like load, while the named replica is ahead. The others get COMMITs Ms late and take as long for each
// block, so they execute it well after their own COMMIT. A linearizable read must still show what the replica that is
// ahead has just shown (spec Q1).
func runAhead(c *cluster, a action) bool {
	ahead, nodes := c.on(a)[0], c.nodes
	if ahead.byzantine {
		return load(c, a)
	}
	for _, n := range nodes {
		if n != ahead {
			n.slowness.Store(int64(a.duration()))
		}
	}
	c.readDuringLoad(a.N, func(r *reader) {
		r.stale(hotKey, ahead)
		r.anyMember(hotKey)
		r.stale(hotKey, ahead)
		r.linearizable(hotKey)
	})
	for _, n := range nodes {
		n.slowness.Store(0)
	}
	return true
}

// readDuringLoad submits operations and waits for them. Meanwhile one reader repeats f, and another makes reads of all
// kinds.
func (c *cluster) readDuringLoad(operations int, f func(*reader)) {
	var ended atomic.Bool
	defer ended.Store(true)
	more := func(i int) bool { return i < 2*operations && !ended.Load() } // stale reads would go on during a stall
	first, second := c.newReader(), c.newReader()
	c.repeat(more, func() { f(first) })
	c.repeat(more, func() { second.any(second.key()) })
	c.await(patience, c.work(opPlain, operations))
}

func (r *reader) key() byte { return byte(hotKey + r.IntN(keysMax)) }

func (r *reader) any(key byte) {
	switch r.IntN(9) {
	case 0:
		r.linearizable(key, r.key(), r.key())
	case 1:
		r.stale(key, nil)
	case 2:
		r.stale(key, r.members[r.IntN(len(r.members))])
	case 3:
		r.stale(key, r.members[len(r.members)-1]) // the newest member is most likely an observer
	case 4:
		r.local(key)
	case 5:
		if r.config.Watch > 0 {
			r.certifiedEvents()
		}
		r.certified(key)
	case 6:
		r.anyMember(key)
	default:
		r.linearizable(key)
	}
}

// linearizable calls Read or ReadCertified, or ReadAll for several keys. Like an operation, such a read is never given up.
func (r *reader) linearizable(keys ...byte) {
	if len(keys) == 1 && r.IntN(3) == 0 {
		r.certified(keys[0])
		return
	}
	i := r.IntN(clientCount)
	cl, queries := r.clients.list[i], make([][]byte, len(keys))
	for k, key := range keys {
		queries[k] = r.clients.begin(read{how: "linearizable", key: key, linearizable: true, caller: i})
	}
	answers, errs := make([][]byte, 1), make([]error, 1)
	if len(keys) == 1 {
		answers[0], errs[0] = cl.Read(r.ctx, queries[0])
	} else if answers, errs = cl.ReadAll(r.ctx, queries); errs == nil {
		errs = make([]error, len(keys))
	}
	for k := range keys {
		r.end(queries[k], r.clients.keys[i], answers[k], errs[k])
	}
	if cl.Status().Reads.Ordered > 0 {
		r.reach(reachOrderedQuery)
	}
}

// stale calls ReadStale, and sometimes continues from the other client. If from is not nil, it asks only that replica,
// which may be down or no member.
func (r *reader) stale(key byte, from *node) {
	i, ctx := r.IntN(clientCount), r.ctx
	x, s := read{how: "stale", key: key, caller: i, follows: i}, client.Stale{}
	if r.IntN(3) == 0 {
		x.follows = (i + 1) % clientCount
	}
	if from != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, patience)
		defer cancel()
		x.how, s.From = "stale, from "+from.String(), []message.ReplicaID{message.ReplicaID(from.id)}
	}
	query := r.clients.begin(x)
	if x.follows != i {
		s.AtLeast = r.clients.list[x.follows.(int)].Seen()
	}
	answer, err := r.clients.list[i].ReadStale(ctx, query, s)
	if from != nil && (errors.Is(err, context.DeadlineExceeded) || errors.Is(err, client.ErrNotMember)) {
		return
	}
	r.end(query, r.clients.keys[i], answer, err)
	if err == nil && from != nil && !r.voters.Votes(s.From[0]) {
		r.reach(reachObserverRead)
	}
}

// local calls Replica.Query, sometimes after Replica.Submit. The replica may have stopped.
func (r *reader) local(key byte) {
	if len(r.processes) == 0 {
		return
	}
	p := r.processes[r.IntN(len(r.processes))]
	x := read{how: "local, at " + p.node.String(), key: key, caller: p, follows: p}
	ctx, cancel := context.WithTimeout(r.ctx, patience)
	defer cancel()
	if r.IntN(4) == 0 {
		if result, err := r.config.App.decode(p.replica.Submit(ctx, []byte("local"))); err == nil {
			x.atLeast = int(binary.BigEndian.Uint32(result)) + 1
			r.reach(reachLocalWrite)
		}
	}
	query := r.clients.begin(x)
	if answer, err := p.replica.Query(ctx, query); err == nil || ctx.Err() == nil && !p.stops() {
		r.end(query, p.node.key.Public(), answer, err)
	}
}

// stops reports whether the replica has stopped, or does so soon.
func (p *process) stops() bool {
	select {
	case <-p.replica.Done():
		return true
	case <-time.After(patience + signing.Timeout): // a stop waits for a signer that hangs
		return false
	}
}

// begin records a read and returns its query.
func (cs *clients) begin(x read) []byte {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	x.after = cs.returned
	cs.reads = append(cs.reads, x)
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(cs.reads))), opQuery, x.key)
}

// end records the outcome of a read.
func (c *cluster) end(query []byte, asker message.PublicKey, answer []byte, err error) {
	if len(answer) > 512 {
		c.reach(reachLongAnswer)
	}
	cs, id := &c.clients, binary.BigEndian.Uint32(query)
	cs.mu.Lock()
	defer cs.mu.Unlock()
	x := &cs.reads[id-1]
	switch rest, ok := bytes.CutPrefix(answer, slices.Concat(query, asker[:], c.config.padding(query))); {
	case c.ctx.Err() != nil: // the run is over
	case err != nil:
		c.fail("read outcome", "read %d (%s) has failed: %v", id, x.how, err)
	case !ok || len(rest) != 4:
		c.fail("answer", "read %d (%s) has the answer %.64x, which is not one to its query", id, x.how, answer)
	default:
		cs.returned++
		x.order, x.entries = cs.returned, int(binary.BigEndian.Uint32(rest))
	}
}

// clientEndpoint delays a client's reads by a time that depends on the replica, while cluster.skew is set.
type clientEndpoint struct {
	*memory.Endpoint
	cluster *cluster
}

func (e clientEndpoint) Send(to transport.Peer, f transport.Frame) bool {
	return sendLate[*message.Read](e.Endpoint, to, f, e.cluster.skew.Load()*int64(e.cluster.machine(to).id%4))
}

// sendLate sends a frame after a delay if it has a message of type M, and otherwise at once.
func sendLate[M message.Message](e *memory.Endpoint, to transport.Peer, f transport.Frame, delay int64) bool {
	if delay > 0 {
		m, _ := wire.Decode(f.Data) // a malformed frame is not delayed
		if _, ok := m.(M); ok {
			time.AfterFunc(time.Duration(delay), func() { e.Send(to, f) })
			return true
		}
	}
	return e.Send(to, f)
}

// machine returns the machine that has a key, or an idle one for a client's key.
func (c *cluster) machine(key transport.Peer) *node {
	if n, ok := c.byKey.Load(key); ok {
		return n.(*node)
	}
	return &nobody
}

var nobody node
