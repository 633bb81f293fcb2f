package replicasim

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/transport"
)

// This file has queries that run on views (spec Q8), and the linearizable reads of members (spec Q9).

const (
	reachMemberRead  = "(linearizable read of a member)"
	reachQueryBeside = "(block executed during a query)"
	reachDisplaced   = "(query of a correct caller interrupted)"

	queryViews = 3
	// One query in slowEvery takes slowQuery on a view, which makes it a long job.
	slowEvery = 16
	slowQuery = 150 * time.Millisecond

	endlessQuery   = "endless"
	firstHolderKey = 1 << 21
)

// addViews gives the application views in one schedule of three, and lets faulty clients hold them before some reads.
func addViews(s schedule) schedule {
	if s.config.Seed%3 != 1 {
		return s
	}
	s.config.Views = true
	if i := slices.IndexFunc(s.actions, func(a action) bool { return a.Do == "read" || a.Do == "hot-key" }); i >= 0 {
		s.actions = slices.Insert(s.actions, i, action{Do: "hold-views", N: 3, Ms: 1500})
	}
	return s
}

// viewing adds the method of pbft.Viewer to an application.
type viewing struct{ model *app }

// withViews returns an application that also has views of its model.
func withViews(application pbft.Application, model *app) pbft.Application {
	v := viewing{model}
	switch a := application.(type) {
	case *app:
		return struct {
			*app
			viewing
		}{a, v}
	case snapshotter:
		return struct {
			snapshotter
			viewing
		}{a, v}
	case freezer:
		return struct {
			freezer
			viewing
		}{a, v}
	case durable:
		return struct {
			durable
			viewing
		}{a, v}
	case durableSnapshotter:
		return struct {
			durableSnapshotter
			viewing
		}{a, v}
	}
	return application // a store compares each query with its model
}

func (v viewing) View() (pbft.StateView, error) {
	a := v.model
	if a.executing.Load() {
		a.cluster.fail("execution order", "the application had to open a view during Execute")
	}
	if open := a.views.Add(1); open > 2*queryViews {
		a.cluster.fail("views", "%d views are open", open)
	}
	return &view{model: a, state: a.state()}, nil
}

type view struct {
	model  *app
	state  state
	closed bool // the race detector notices a second user
}

func (v *view) Query(ctx context.Context, q pbft.Query) ([]byte, error) {
	c := v.model.cluster
	if v.closed {
		c.fail("views", "a view was used after Close")
	}
	var takes time.Duration
	if string(q.Data) == endlessQuery {
		takes = time.Hour
	} else if isQuery(q.Data) && binary.BigEndian.Uint32(q.Data)%slowEvery == 0 {
		takes = slowQuery
	}
	select {
	case <-time.After(takes):
	case <-ctx.Done():
		if takes == slowQuery {
			c.reach(reachDisplaced)
		}
		return []byte("interrupted"), nil // no caller may get it
	}
	if v.model.state().seq > v.state.seq {
		c.reach(reachQueryBeside)
	}
	return v.model.answer(v.state, q)
}

func (v *view) Close() error {
	v.closed = true
	v.model.views.Add(-1)
	return nil
}

// checkViews requires that a replica that has stopped has left no view open.
func (p *process) checkViews() {
	if open := p.app.views.Load(); open != 0 {
		p.node.cluster.fail("views", "%v has stopped with %d open views", p.node, open)
	}
}

// holdViews has N faulty clients send each replica a new endless query every 100 ms, for Ms. They then disconnect.
func holdViews(c *cluster, a action) bool {
	for range a.N {
		c.readers++
		key := c.key(firstHolderKey + int(c.readers)).Public()
		link := must(c.network.JoinClient(key, transport.Config{Members: c.members, Override: c.overrideOf, Handler: func(transport.Peer, []byte) {}}))
		m := &message.Read{Cluster: c.history.Cluster(), Epoch: c.history.Epoch(), Stale: true, Queries: [][]byte{[]byte(endlessQuery)}}
		nodes := c.nodes
		c.clients.workers.Go(func() {
			defer link.Close()
			for end := time.Now().Add(a.duration()); time.Now().Before(end); sleep(100 * time.Millisecond) {
				m.ID++
				for _, n := range nodes {
					link.Send(n.key.Public(), transport.Frame{Class: transport.Bulk, Data: must(wire.Append(nil, m))})
				}
			}
		})
	}
	sleep(a.duration() / 4)
	return true
}

// member calls Replica.Read, and reports whether it got an answer. The replica may have stopped, or lack a quorum for as long as
// the limit.
func (r *reader) member(p *process, key byte, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(r.ctx, limit)
	defer cancel()
	query := r.clients.begin(read{how: "of " + p.node.String(), key: key, linearizable: true, caller: p})
	answer, err := p.replica.Read(ctx, query)
	if err == nil || ctx.Err() == nil && !p.stops() {
		r.end(query, p.node.key.Public(), answer, err)
		r.reach(reachMemberRead)
	}
	return err == nil
}

// anyMember is member for one of the replicas that ran when the reader began.
func (r *reader) anyMember(key byte) {
	if len(r.processes) > 0 {
		r.member(r.processes[r.IntN(len(r.processes))], key, patience)
	}
}

// awaitMemberReads requires that each correct replica of a cluster that has recovered can read.
func (c *cluster) awaitMemberReads() bool {
	for _, p := range c.newReader().processes {
		r := c.newReader()
		c.repeat(func(i int) bool { return i == 0 }, func() {
			if !r.member(p, hotKey, time.Minute) && !p.over() {
				c.fail("liveness", "%v cannot read", p.node)
			}
		})
	}
	return c.awaitHelping(c.served) && c.awaitConvergence()
}
