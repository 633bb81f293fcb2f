package sim

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/caller"
	"github.com/twothirds-bft/twothirds/internal/store/forensics"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// oracle checks the invariants that Oracles lists for the correct replicas of a run.
type oracle struct {
	w              *World
	chain          map[message.Seq]message.Digest // decided blocks
	first          map[execution]*outcome         // outcome of the first execution of each block
	parents        map[message.Digest]parent      // parents of all proposed blocks, by chain digest
	learned        [64]learned                    // cache of the headers recently added to parents, by seq
	signed         forensics.Records              // all votes and headers that were sent; used only with more than f faulty replicas
	issued         map[message.Digest]bool        // requests that clients have signed
	executedAt     map[message.Digest]message.Seq // block in which a request was executed
	releasedBlocks map[message.Point]bool         // that correct replicas have released for execution
	orderedAt      map[requestKey]message.Seq     // first block that contains a request
	logged         map[requestKey]bool            // requests in the log of a correct replica
	numberAt       map[requestKey]message.Seq     // block in which a request number was executed
	rejected       map[requestKey]bool            // requests that their clients have given up after a rejection
	ownBusy        map[message.Digest]int         // operations that their own replica has rejected, and its process
	confirmed      map[confirmation]bool          // the levels that correct replicas have confirmed
	levelLogged    bool                           // a correct replica has logged a block that begins a level
	carried        map[message.Digest]carried     // by the requests of correct clients
	failed         map[*Op]bool                   // the operations that their clients have reported as never executed
	operationsSeen message.Seq                    // last block whose operations were checked
	acked          map[message.Digest]message.Seq // acknowledged requests, and the block of each
	epochs         []*epochModel
	references     []*reference // by process, like the next field
	received       []*received
	sessions       sessionModel
	versions       versionModel
	snapshots      map[execution]*snapshot // first snapshot of each checkpoint
	vouched        map[message.Digest]bool // roots of the snapshots that correct replicas have signed
	grace          clock.Duration          // see Scenario.grace
	lostViews      lostViews
	evidence       int
	ackedTop       message.Seq
	readTop        message.Seq    // highest place of a completed linearizable read
	challenges     []challenge    // of certified reads
	emptyState     message.Digest // the state before the first block, in runs with reads
	tableDigest    message.Digest // of the session table after the last executed block, in runs with changes of members
	released       message.Seq    // highest block that a replica has released for execution
}

// parent holds the predecessor of a block, and the view in which the block itself was first proposed.
type parent struct {
	at   message.Point
	view message.View
}

func newOracle(w *World) *oracle {
	o := &oracle{
		w: w, chain: map[message.Seq]message.Digest{}, first: map[execution]*outcome{},
		parents: map[message.Digest]parent{}, issued: map[message.Digest]bool{}, executedAt: map[message.Digest]message.Seq{},
		numberAt: map[requestKey]message.Seq{}, rejected: map[requestKey]bool{}, ownBusy: map[message.Digest]int{}, carried: map[message.Digest]carried{},
		acked: map[message.Digest]message.Seq{}, orderedAt: map[requestKey]message.Seq{}, logged: map[requestKey]bool{},
		failed: map[*Op]bool{}, releasedBlocks: map[message.Point]bool{}, confirmed: map[confirmation]bool{},
		sessions: newSessionModel(&w.sc), versions: versionModel{offers: map[message.SessionID]uint64{}}, epochs: newEpochModels(w), snapshots: map[execution]*snapshot{}, vouched: map[message.Digest]bool{}, grace: w.sc.grace(), lostViews: newLostViews(&w.sc),
	}
	for range w.sc.Replicas + len(w.sc.Twins) {
		o.references, o.received = append(o.references, newReference(w.root)), append(o.received, newReceived(o.epochs[0], w.sc.Replicas))
	}
	return o
}

// decided returns the last block that all available correct replicas have executed.
func (o *oracle) decided() int {
	low := -1
	for _, h := range o.w.hosts {
		if h.available() && (low < 0 || int(h.app.seq) < low) {
			low = int(h.app.seq)
		}
	}
	return low
}

// onIssued records a request that a client has signed, and checks that it has the operations that were submitted, and
// not executed by an earlier request.
func (o *oracle) onIssued(r *message.Request, digest message.Digest, x *call) {
	o.issued[digest] = true
	if x == nil {
		return
	}
	list, ok := parseOperations(r, o.w.validator.Limits().OpBytes)
	from := 0
	if x.postponed {
		from = len(x.effects)
	}
	if !ok || !slices.EqualFunc(list, x.operations[from:], func(data []byte, op *Op) bool { return bytes.Equal(data, op.Input) }) {
		o.w.fail("I3", fmt.Sprintf("a request does not contain the %d operations that were submitted", len(x.operations)-from))
		return
	}
	o.carried[digest] = carried{x, from}
}

// recordParent records the parent of a block, from its header.
func (o *oracle) recordParent(below message.Digest, h *message.Header) {
	last := &o.learned[h.Seq%message.Seq(len(o.learned))]
	if last.parent == below && last.header == *h {
		return // each replica writes the same block to its log
	}
	*last = learned{below, *h}
	chain := below.Extend(h.Digest())
	o.parents[chain] = parent{message.Point{Seq: h.Seq - 1, Chain: below}, h.View}
	if o.w.sc.Beyond {
		o.signed = append(o.signed, core.Record{Parent: below, Block: &message.Block{Header: *h}})
	}
}

// learned is a header and its parent.
type learned struct {
	parent message.Digest
	header message.Header
}

// recordSent records the headers that a faulty replica sends. With more than f faulty replicas it also records the
// signed messages.
func (o *oracle) recordSent(m message.Message) {
	switch m := m.(type) {
	case *message.PrePrepare:
		o.recordParent(m.Parent, &m.Header)
	case *message.Body:
		o.recordParent(m.Parent, &m.Header)
	case *message.Blocks:
		below := m.From.Chain
		for i := range m.Blocks {
			h := &m.Blocks[i].Header
			o.recordParent(below, h)
			below = below.Extend(h.Digest())
		}
	}
	o.keepSigned(m)
}

// onChain reports whether the chain of p contains q.
func (o *oracle) onChain(p, q message.Point) bool {
	for p.Seq > q.Seq {
		up, ok := o.parents[p.Chain]
		if !ok {
			return false
		}
		p = up.at
	}
	return p == q
}

// onOutput checks the output of a correct core.
func (o *oracle) onOutput(h *host, out *core.Output) {
	for i := range out.Persist {
		r := &out.Persist[i]
		switch r.Kind {
		case core.RecordBlock:
			o.recordParent(r.Parent, &r.Block.Header)
			o.onBlockLogged(h, r)
		case core.RecordEvidence:
			o.onEvidence(h, r.Evidence)
		case core.RecordState:
			if r.State.View > h.view && r.State.Epoch == h.epoch() {
				h.view = r.State.View
				h.markViewEntry(r.State)
				h.announceView(o.w.clients...)
				o.w.emit(Event{Kind: EventEnter, Replica: h.at, Epoch: h.epoch(), View: h.view, Point: r.State.Base})
			}
		case core.RecordChange:
			h.checkBlame()
			h.announceView(o.w.clients...)
			o.w.emit(Event{Kind: EventLeave, Replica: h.at, View: r.Message.(*message.ViewChange).View})
		}
		switch r.Kind {
		case core.RecordPrepare, core.RecordCommit, core.RecordStable, core.RecordNewView:
			if err := o.w.recheck(r.Message); err != nil {
				o.w.fail("I4", fmt.Sprintf("replica %d holds an invalid %v: %v", h.at, r.Message.Kind(), err))
			}
		}
	}
	o.onBusy(h, out.Busy)
	o.checkReactions(h, out)
}

// onDecided checks decided blocks when they are released for execution. A decision that a crash undoes before its
// release was never observable.
func (o *oracle) onDecided(h *host, list []core.Decided) {
	if len(list) > 0 {
		last := &list[len(list)-1]
		o.checkCommitQuorum(h, last.Point)
		if !last.Old || h.needsCertificate() {
			o.checkDurable(h, last.Point)
		}
	}
	for i := range list {
		d := &list[i]
		if old, ok := o.chain[d.Point.Seq]; ok && old != d.Point.Chain {
			o.w.fail("I1", fmt.Sprintf("replica %d decides %v, but another correct replica decided %v", h.at, d.Point, old))
		}
		if e := o.epochAt(d.Point.Seq); d.Block.Header.Epoch != e.number {
			o.w.fail("G5", fmt.Sprintf("replica %d decides %v in epoch %d, but that block belongs to epoch %d", h.at, d.Point, d.Block.Header.Epoch, e.number))
		}
		if d.Old {
			o.checkOld(h, d.Point.Seq)
		}
		o.chain[d.Point.Seq] = d.Point.Chain
		if o.w.watched() {
			o.w.emit(Event{Kind: EventDecide, Replica: h.at, Point: d.Point})
		}
	}
}

func (o *oracle) onEvidence(h *host, e *message.Evidence) {
	o.evidence++
	o.w.Sometimes(evidenceKept, true)
	o.w.emit(Event{Kind: EventEvidence, Replica: h.at, Peer: int(e.Culprit), Note: fmt.Sprint("evidence ", e.Kind)})
	culprit, err := h.validator.Evidence(e)
	if err == nil {
		err = o.w.recheckEvidence(e)
	}
	if err != nil {
		o.w.fail("I17", fmt.Sprintf("replica %d stores invalid evidence %d against member %d: %v", h.at, e.Kind, e.Culprit, err))
	} else if !o.w.hosts[culprit].faulty {
		o.w.fail("I17", fmt.Sprintf("evidence %d convicts correct replica %d", e.Kind, culprit))
	}
}

// onExecuted checks the execution of a block: blocks are executed without gaps and lead to equal states, and each
// request was signed by a client and is executed only once.
func (o *oracle) onExecuted(h *host, d *core.Decided, state message.Digest, replies []message.Reply) {
	if want := h.app.seq; d.Point.Seq != want {
		o.w.fail("I2", fmt.Sprintf("replica %d executes block %d when block %d is due", h.at, d.Point.Seq, want))
	}
	o.checkOutcome(h, state)
	for i := range replies {
		r := &replies[i]
		o.w.Sometimes(fillerExecuted, isFiller(&d.Block.Payload.Requests[i]))
		if !o.issued[r.Request] && !o.w.corruptKeys[d.Block.Payload.Requests[i].Client] {
			o.w.fail("I3", fmt.Sprintf("replica %d executes a request in block %d that no client sent", h.at, d.Point.Seq))
		}
	}
	o.onReplies(h, d, replies)
	o.checkOperations(h, d, replies)
	for _, r := range h.app.fresh {
		if old, ok := o.executedAt[r]; ok && old != d.Point.Seq {
			o.w.fail("I3", fmt.Sprintf("replica %d executes a request in block %d that was already executed in block %d", h.at, d.Point.Seq, old))
		}
		o.executedAt[r] = d.Point.Seq
		o.checkNotBusy(r, d.Point.Seq)
	}
}

// onSnapshot checks that equal states have equal snapshots (I9).
func (o *oracle) onSnapshot(h *host, s *snapshot) {
	old := o.snapshots[execution{s.point.Seq, s.mistake}]
	if old == nil {
		o.snapshots[execution{s.point.Seq, s.mistake}] = s
	} else if !bytes.Equal(old.app, s.app) {
		o.w.fail("I9", fmt.Sprintf("replica %d writes a different snapshot of block %d than another replica; Snapshot must be deterministic%s", h.at, s.point.Seq, h.app.freezeHint()))
	} else if !bytes.Equal(old.Table, s.Table) {
		o.w.fail("I9", fmt.Sprintf("replica %d has a different session table after block %d than another replica", h.at, s.point.Seq))
	}
}

// onAcked checks that an acknowledged request is in the block that the reply names (I10).
func (o *oracle) onAcked(x *caller.Call, r *message.Reply) {
	if _, ok := o.chain[r.Seq]; !ok {
		o.w.fail("I10", fmt.Sprintf("a client accepted a reply from block %d, which no correct replica decided", r.Seq))
	}
	if x.Request().Type != message.RequestOpen {
		if o.executedAt[x.Digest()] != r.Seq {
			o.w.fail("I10", fmt.Sprintf("a client accepted a reply from block %d, but its request was executed in block %d", r.Seq, o.executedAt[x.Digest()]))
		}
	}
	o.acked[x.Digest()] = r.Seq
	o.ackedTop = max(o.ackedTop, r.Seq)
}

// atEnd checks that all correct replicas have executed every acknowledged request (I10).
func (o *oracle) atEnd() {
	for _, h := range o.w.hosts {
		if !h.available() {
			continue
		}
		for _, seq := range o.acked { // order: any violation will do
			if h.app.seq < seq {
				o.w.fail("I10", fmt.Sprintf("replica %d ends at block %d, but a client accepted a reply from block %d", h.at, h.app.seq, seq))
			}
		}
	}
}

// onSent checks a message that a correct replica sends, once for all receivers (I5, I20).
func (o *oracle) onSent(h *host, out *core.Outgoing) {
	x, e := o.received[h.at], o.epochs[epochOf(out.Msg)]
	if e == x.epoch {
		x.repeats.onSent(out)
	}
	if h.diverged && out.Msg.Kind() == message.KindCheckpoint {
		return // its state is wrong, but the replica cannot know that
	}
	o.keepSigned(out.Msg)
	switch m := out.Msg.(type) {
	case *message.PrePrepare:
		o.recordParent(m.Parent, &m.Header)
	case message.Signed:
		if id, _ := m.Author(); id == h.id {
			if e == x.epoch {
				x.onSent(h, m)
			}
			if oracle, what := e.checkEpoch(h, m); what != "" {
				o.w.fail(oracle, fmt.Sprintf("replica %d (incarnation %d) %s: %v", h.at, h.starts, what, Describe(m)))
			}
			if what := o.references[h.at].checkSend(o, m); what != "" {
				o.w.fail("I20", fmt.Sprintf("replica %d (incarnation %d) %s: %v", h.at, h.starts, what, Describe(m)))
			}
			if what := o.checkHeld(h, m); what != "" {
				o.w.fail("R2", fmt.Sprintf("replica %d (incarnation %d) %s: %v", h.at, h.starts, what, Describe(m)))
			}
			if what := e.ledgers[h.at].add(o, m); what != "" {
				o.w.fail("I5", fmt.Sprintf("replica %d (incarnation %d) %s: %v", h.at, h.starts, what, Describe(m)))
			}
		}
	}
}

// checkEvidenceKept returns a violation if an output reports evidence without writing it to the log, or "" (R1, E1).
func checkEvidenceKept(out *core.Output) string {
	for _, e := range out.Evidence {
		if !slices.ContainsFunc(out.Persist, func(r core.Record) bool { return r.Evidence == e }) {
			return fmt.Sprintf("reports evidence against replica %d but does not write it to its log (R1)", e.Culprit)
		}
	}
	return ""
}
