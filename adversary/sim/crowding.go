package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file has the floods that compete with clients for the request pool and for the space in blocks (spec T10).

// FloodKind says which requests a Flood sends.
type FloodKind string

// The kinds of floods.
const (
	FloodOpenings   FloodKind = "openings"   // each key opens one session after another
	FloodOperations FloodKind = "operations" // each key opens a session and then sends operations
	FloodEarly      FloodKind = "early"      // operations in sessions that a later block might open
	FloodOwn        FloodKind = "own"        // like operations, but Replica submits them under its own key
	FloodCostly     FloodKind = "costly"     // like operations, but in full bundles, each of which uses up the budget of its block
	FloodBundles    FloodKind = "bundles"    // like operations, but in bundles
	FloodQueries    FloodKind = "queries"    // like bundles, but of ordered queries
	FloodReads      FloodKind = "reads"      // READs with many queries, which are not ordered
	FloodComplaints FloodKind = "complaints" // false complaints about the primary (spec T13)
	FloodNumbers    FloodKind = "numbers"    // like operations, but with numbers that cross the session's window in large steps
)

// crowd sends the next request of a flood that has a Kind.
func (f *flood) crowd() {
	w := f.w
	h, signer := w.hosts[f.Replica], f.ring.Signer(firstFloodKey+int(f.sent)%f.Keys)
	if f.Kind == FloodOwn {
		signer = h.signer
	}
	if f.Kind == FloodReads {
		h.onGreedyRead(signer.Public(), f.sent)
		return
	}
	if f.Kind == FloodComplaints {
		f.complain(signer.Public())
		return
	}
	r := f.crowdingRequest(signer.Public())
	w.issue(signer, &r)
	m := (&message.Requests{List: []message.Request{r}, Overdue: f.Overdue})
	switch {
	case h.core == nil:
	case f.Forwarded:
		liar := w.hosts[w.sc.Byzantine[0].Replica]
		liar.putOnLinks(h.id, &packet{from: liar.id, msg: m})
	case f.Kind == FloodOwn:
		h.submit(m)
	default:
		h.onClientRequests(r.Client, m)
	}
}

func (f *flood) crowdingRequest(key message.PublicKey) message.Request {
	sessions := &f.w.oracle.sessions
	r := message.Request{Client: key, Number: f.sent, Op: make([]byte, max(f.Bytes, 1))}
	switch f.Kind {
	case FloodOpenings:
		return message.Request{Type: message.RequestOpen, Client: key, Number: f.sent}
	case FloodEarly:
		r.Session.Seq, r.Awaited = sessions.seq+message.Seq(f.w.sc.Interval/2), r.Number
		return r
	}
	i := slices.IndexFunc(sessions.list, func(s liveSession) bool { return s.client == key })
	if i < 0 {
		return message.Request{Type: message.RequestOpen, Client: key, Number: 1}
	}
	if f.Kind == FloodNumbers {
		return f.skipping(&sessions.list[i])
	}
	r.Session, r.Awaited = sessions.list[i].id, f.sent-min(f.sent-1, f.w.sc.sessionWindow()/2)
	switch f.Kind {
	case FloodBundles:
		r.Type, r.Op = message.RequestBundle, message.AppendBundle(nil, f.w.greedyList(r.Op))
	case FloodQueries:
		r.Type, r.Op = message.RequestQuery, message.AppendBundle(nil, f.w.greedyList(wideMask))
	case FloodCostly:
		fit := (f.w.validator.Limits().OpBytes - message.BundleSize(nil)) / (4 + costBytes)
		ops := slices.Repeat([][]byte{cost{written: sharedBytes}.operation()}, min(fit, message.BundleMax))
		r.Type, r.Op = message.RequestBundle, message.AppendBundle(nil, ops)
	}
	return r
}

// flood checks the keys of a Flood that depend on its kind.
func (c *checks) flood(f *Flood) {
	c.times("a flood", f.From, f.To)
	c.replicas("a flood", []int{f.Replica})
	c.must(slices.Contains([]FloodKind{"", FloodOpenings, FloodOperations, FloodEarly, FloodOwn, FloodCostly, FloodBundles, FloodQueries, FloodReads, FloodComplaints, FloodNumbers}, f.Kind),
		"unknown kind of flood %q; use openings, operations, early, own, costly, bundles, queries, reads, complaints or numbers", f.Kind)
	c.must(f.Audience == "" || f.Kind == FloodComplaints && slices.Contains([]string{"all", "backups", "primary"}, f.Audience),
		"a flood has the audience %q; only complaints have one, which is all, backups or primary", f.Audience)
	c.must(f.Kind != FloodComplaints || !f.Forwarded, "members forward no complaints; remove forwarded")
	c.must(f.Kind != FloodReads && f.Kind != FloodQueries || c.s.Reads, "a flood of queries or reads needs replicas that answer them; set reads")
	c.must(f.Kind != FloodReads || !f.Forwarded, "members forward no reads; remove forwarded")
	c.must(f.Kind != "" || f.Replica == 0 && f.Bytes == 0 && !f.Forwarded, "replica, bytes and forwarded need a kind of flood")
	c.must(!f.Forwarded || len(c.s.Byzantine) > 0, "only a Byzantine replica forwards a flood; add one or remove forwarded")
	c.must(f.Forwarded || !f.Overdue, "only a member can report a request as overdue; set forwarded or remove overdue")
	c.must(f.Bytes <= new(c.s.Genesis()).Limits().OpBytes, "a flood has operations of %d bytes; raise op_bytes", f.Bytes)
}

// onBusy records the operations of its own that a replica rejects. The caller takes "busy" to mean that the operation
// is never executed.
func (o *oracle) onBusy(h *host, list []message.Request) {
	for i := range list {
		if r := &list[i]; r.Client == h.signer.Public() && r.Type == message.RequestOperation {
			o.ownBusy[r.Digest(o.w.validator.Cluster())] = h.at
		}
	}
}

// checkNotBusy checks that an executed request is none that onBusy has recorded.
func (o *oracle) checkNotBusy(request message.Digest, seq message.Seq) {
	if at, ok := o.ownBusy[request]; ok {
		o.w.fail("T1", fmt.Sprintf("block %d executes an operation of replica %d, which that replica has rejected as busy", seq, at))
	}
}

// crowd adds a short and dense flood of one kind, mostly at the first primary.
func (g *gen) crowd() {
	f := Flood{
		Kind: oneOf(g.src, "kind", FloodOpenings, FloodOperations, FloodEarly, FloodOwn), Replica: oneOf(g.src, "target", 0, g.replica()),
		Keys: 1 << g.draw("keys", 6), Bytes: int(g.draw("bytes", opBytesLeast)), Every: clock.Millisecond << g.draw("every", 3), From: g.time() / 8,
	}
	f.To = f.From + 40*f.Every
	g.s.Floods = append(g.s.Floods, f)
}

// forwardFloods has a Byzantine replica forward some of the floods.
func (g *gen) forwardFloods() {
	for i := range g.s.Floods {
		f := &g.s.Floods[i]
		open := f.Kind != "" && f.Kind != FloodOwn && f.Kind != FloodReads && f.Kind != FloodComplaints && f.Bytes != floodedBytes
		if open && len(g.s.Byzantine) > 0 && g.s.Byzantine[0].Replica != f.Replica {
			f.Forwarded = chance(g.src, "forwarded", 50)
			f.Overdue = f.Forwarded && chance(g.src, "overdue", 50)
		}
	}
}
