package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// reference is a small model of one correct replica. It tracks the contents of the replica's disk, and determines what
// the rules allow the replica to write and send next (I20, and I7 across restarts). It never looks into the core.
type reference struct {
	state         core.HardState
	prepare       *message.PrepareCert // highest prepare certificate written
	newView       *message.NewView
	change        *message.ViewChange
	checkpoints   map[message.CheckpointBody]bool // CHECKPOINTs written
	topCheckpoint message.Seq                     // the highest of them in this epoch
	blocks        map[message.Digest]bool         // written blocks, by chain digest
	votedView     message.View                    // highest view in which a vote was sent
	lastPrepare   message.Prepare                 // the last one sent
	mute          bool                            // the replica has crashed in its view, and may send no PREPARE there (R2)
	changeView    message.View                    // highest view for which a VIEW-CHANGE was sent
	provenDecided message.Seq                     // a written certificate proves that blocks up to this one are decided
	again         uint64                          // recovery generation of the last stable checkpoint or download (spec C6)
	root          message.Point                   // of the epoch of the hard state
	logged        message.Epoch                   // newest epoch whose certificate is written
	earlier       *reference                      // the model as it was at the end of the previous epoch, or nil
}

func newReference(root message.Point) *reference {
	return &reference{
		root: root, state: core.HardState{Base: root, Tip: root, Low: root},
		checkpoints: map[message.CheckpointBody]bool{}, blocks: map[message.Digest]bool{root.Chain: true},
	}
}

// checkWrite applies a durable record to the model. It returns a violation, or "".
func (b *reference) checkWrite(o *oracle, r *core.Record) string {
	switch r.Kind {
	case core.RecordBlock:
		b.blocks[r.Parent.Extend(r.Block.Header.Digest())] = true
	case core.RecordPrepare:
		b.prepare = r.Message.(*message.PrepareCert)
	case core.RecordCommit:
		b.provenDecided = max(b.provenDecided, r.Message.(*message.CommitCert).Seq)
	case core.RecordStable:
		m := r.Message.(*message.CheckpointCert)
		b.provenDecided, b.again = max(b.provenDecided, m.Seq), m.Again()
	case core.RecordNewView:
		b.newView = r.Message.(*message.NewView)
		if b.change != nil && b.change.View > b.newView.View {
			return fmt.Sprintf("enters view %d after it asked for view %d (V1)", b.newView.View, b.change.View)
		}
	case core.RecordCheckpoint:
		m := r.Message.(*message.Checkpoint)
		b.checkpoints[m.CheckpointBody], b.topCheckpoint = true, max(b.topCheckpoint, m.Seq)
		if m.Seq+2*message.Seq(o.w.sc.Interval) <= b.topCheckpoint {
			return fmt.Sprintf("logs a CHECKPOINT for block %d, which may displace the one for block %d (R7)", m.Seq, b.topCheckpoint)
		}
	case core.RecordChange:
		b.change = r.Message.(*message.ViewChange)
		if got, want := b.change.Rank, b.rank(); got != want {
			return fmt.Sprintf("reports %v in a VIEW-CHANGE, but its highest certificate is %v (V2)", got, want)
		}
	case core.RecordEpochs:
		b.logged = r.Epochs.Epoch()
	case core.RecordState:
		if r.State.Epoch > b.logged {
			return fmt.Sprintf("writes a hard state of epoch %d before its certificate (G7)", r.State.Epoch)
		}
		if r.State.Epoch > b.state.Epoch {
			b.beginEpoch(o.epochs[r.State.Epoch])
		}
		old := b.state
		b.state = *r.State
		if s := r.State; s.Stopped && b.lastPrepare.Seq > 0 && b.lastPrepare.View == s.View && !o.onChain(s.Tip, b.lastPrepare.Point()) {
			return fmt.Sprintf("shuts down gracefully with tip %v, although it sent a PREPARE for %v (R2)", s.Tip, b.lastPrepare.Point())
		}
		return b.checkState(o, &old)
	}
	return ""
}

// beginEpoch forgets the votes of earlier epochs (G8).
func (b *reference) beginEpoch(e *epochModel) {
	old := *b
	*b = reference{
		state: e.firstState(old.state.Low), root: e.root, logged: old.logged, earlier: &old,
		checkpoints: old.checkpoints, blocks: old.blocks, provenDecided: old.provenDecided, again: old.again,
	}
}

func (b *reference) rank() message.Rank {
	if b.prepare == nil {
		return message.Rank{Epoch: b.state.Epoch}
	}
	return b.prepare.Rank()
}

// checkState returns a violation in the transition from the old hard state to the new one, or "".
func (b *reference) checkState(o *oracle, old *core.HardState) string {
	s := &b.state
	switch {
	case s.View < old.View:
		return fmt.Sprintf("goes back from view %d to %d (I7)", old.View, s.View)
	case s.Low.Seq < old.Low.Seq:
		return fmt.Sprintf("moves its stable checkpoint back from %v to %v (C1)", old.Low, s.Low)
	case s.View > old.View:
		b.mute = false
		return b.checkEntry()
	case s.Base != old.Base:
		return fmt.Sprintf("changes its base in view %d (N2)", s.View)
	case !o.onChain(s.Tip, old.Tip):
		return fmt.Sprintf("moves its tip from %v to %v, which does not extend it (N2)", old.Tip, s.Tip)
	case old.Commit.Seq > 0 && !o.onChain(s.Commit, old.Commit):
		return fmt.Sprintf("moves its last COMMIT from %v to %v, which does not extend it (N4)", old.Commit, s.Commit)
	}
	return ""
}

func (b *reference) checkEntry() string {
	nv := b.newView
	if nv == nil || nv.View != b.state.View {
		return fmt.Sprintf("enters view %d without its NEW-VIEW (V4)", b.state.View)
	}
	if nv.Cert != nil && nv.Cert.Point() != b.state.Base || nv.Cert == nil && b.state.Base != b.root {
		return fmt.Sprintf("enters view %d with base %v, which its NEW-VIEW does not justify (V4)", b.state.View, b.state.Base)
	}
	return ""
}

// checkSend compares a signed message that the replica sends with its durable state (N7). It returns a violation, or
// "". A PREPARE need not wait until the block that it votes for is durable.
func (b *reference) checkSend(o *oracle, m message.Signed) string {
	s := &b.state
	switch e := epochOf(m); {
	case m.Kind() == message.KindSnapshot: // it depends on no hard state
	case e > s.Epoch:
		return "sends a vote before the first hard state of its epoch is durable (G7)"
	case e < s.Epoch:
		return b.earlier.checkSend(o, m) // it has waited for the same sync as the switch
	}
	switch m := m.(type) {
	case *message.Prepare:
		b.votedView, b.lastPrepare = max(b.votedView, m.View), *m
		switch {
		case m.View > s.View:
			return "votes in a view before it has durably entered that view (N7)"
		case m.View < s.View:
			return "" // a retransmission, which the ledger compares with the original
		case m.Base != s.Base.Seq:
			return "votes with a base other than that of its view (N2)"
		case b.mute:
			return "sends a PREPARE in a view in which it crashed (R2)"
		}
		return o.checkProposal(m)
	case *message.Commit:
		b.votedView = max(b.votedView, m.View)
		switch p := b.prepare; {
		case m.View < s.View:
			return ""
		case p == nil || p.View < m.View:
			return "sends a COMMIT without a durable certificate from its view (N4)"
		case p.View == m.View && (p.Seq < m.Seq || !o.onChain(p.Point(), m.Point())):
			return "sends a COMMIT for a block that its highest certificate does not cover (N4)"
		case m.Seq > s.Low.Seq && !b.blocks[m.Chain]:
			return "sends a COMMIT for a block that it does not hold durably (N4)"
		}
	case *message.ViewChange:
		b.changeView = max(b.changeView, m.View)
		if b.change == nil || b.change.View < m.View {
			return "sends a VIEW-CHANGE that is not durable (N7)"
		}
	case *message.NewView:
		b.votedView = max(b.votedView, m.View)
		if b.newView == nil || b.newView.View < m.View {
			return "sends a NEW-VIEW that is not durable (N7)"
		}
	case *message.Checkpoint:
		if !b.checkpoints[m.CheckpointBody] {
			return "sends a CHECKPOINT that is not durable (N7)"
		}
		switch by, mistake := o.cameTo(&m.CheckpointBody); {
		case !slices.Contains(by, int(m.Signer)):
			return "signs a state that its execution did not produce (C1)"
		case mistake > 0 && m.Again() > 0:
			return "signs a wrong state in the new recovery generation (C6)"
		}
	}
	return ""
}

// onDurable checks a record that a replica has written.
func (o *oracle) onDurable(h *host, r *core.Record) {
	if h.faulty {
		return
	}
	if what := o.references[h.at].checkWrite(o, r); what != "" {
		o.w.fail("I20", fmt.Sprintf("replica %d (incarnation %d) %s", h.at, h.starts, what))
	}
	e := o.epochs[epochOf(r.Message)]
	switch m := r.Message.(type) {
	case *message.CommitCert:
		e.viewHistory.onCommitCert(o, h, m)
	case *message.NewView:
		e.viewHistory.onNewView(o, h, m, e.root)
	case *message.PrepareCert:
		e.viewHistory.onPrepareCert(o, h, m)
	case *message.CheckpointCert:
		o.onStable(h, m)
	}
}

// onBoot checks that a restarted replica remembers the view in which it voted and the view for which it asked (I7).
func (o *oracle) onBoot(h *host, r *core.Restored) {
	if h.faulty {
		return
	}
	e := o.epochs[h.epoch()]
	o.received[h.at].joining = newJoining(r.Newcomer)
	r = e.restored(r)
	b := o.references[h.at]
	if !r.Bootstrap && !r.State.Stopped && len(e.Voters)+len(e.Observers) > 1 {
		b.mute, b.lastPrepare = true, message.Prepare{}
	}
	o.received[h.at].reset(h, e, r)
	h.volumes = newVolumes(h)
	o.lostViews.onRestart(o.w.elapsed())
	asked := message.View(0)
	if r.Change != nil {
		asked = r.Change.View
	}
	if b.state.Epoch == e.number && (r.State.View < b.votedView || max(asked, r.State.View) < b.changeView) {
		o.w.fail("I7", fmt.Sprintf("replica %d restarts in view %d with target view %d, although it voted in view %d and asked for view %d",
			h.at, r.State.View, asked, b.votedView, b.changeView))
	}
}

// onStable checks that f+1 correct replicas computed the state of a stable checkpoint (I8).
func (o *oracle) onStable(h *host, m *message.CheckpointCert) {
	o.w.emit(Event{Kind: EventStable, Replica: h.at, Point: m.Point()})
	by, mistake := o.cameTo(&m.CheckpointBody)
	if e := o.epochs[m.Epoch]; e.powerOf(by) < e.weak() {
		o.w.fail("I8", fmt.Sprintf("replica %d holds a stable checkpoint %v for a state that only %d correct replicas computed", h.at, m.Point(), len(by)))
	}
	if mistake > 0 && m.Again() > 0 {
		o.w.fail("I8", fmt.Sprintf("replica %d holds a stable checkpoint %v for a wrong state after the application was fixed (C6)", h.at, m.Point()))
	}
}

// cameTo returns the correct processes that reached the state of a checkpoint by executing its block, and the Mistake
// that affects that state.
func (o *oracle) cameTo(b *message.CheckpointBody) (by []int, mistake int) {
	for mistake := range len(o.w.sc.Mistakes) + 1 {
		if e := o.first[execution{b.Seq, mistake}]; e != nil && e.state == b.State {
			return e.by, mistake
		}
	}
	return nil, 0
}

// viewHistory records what was decided in each view and the base of each view. It checks that decisions survive view
// changes (I6): everything certified after a decision must extend it.
type viewHistory struct {
	commits map[message.View]message.Point // highest commit certificate of each view
	bases   map[message.View]message.Point // from the NEW-VIEWs that correct replicas accepted
}

func newViewHistory() viewHistory {
	return viewHistory{commits: map[message.View]message.Point{}, bases: map[message.View]message.Point{}}
}

func (c *viewHistory) onCommitCert(o *oracle, h *host, m *message.CommitCert) {
	if m.Seq <= c.commits[m.View].Seq {
		return
	}
	c.commits[m.View] = m.Point()
	for v, base := range c.bases { // order: any violation will do
		if v > m.View && !o.onChain(base, m.Point()) {
			o.w.fail("I6", fmt.Sprintf("replica %d holds %v as decided in view %d, but view %d began at %v, which does not extend it", h.at, m.Point(), m.View, v, base))
		}
	}
}

func (c *viewHistory) onNewView(o *oracle, h *host, m *message.NewView, base message.Point) {
	if m.Cert != nil {
		base = m.Cert.Point()
	}
	c.bases[m.View] = base
	c.checkExtends(o, h, m.View, base, "began at")
}

func (c *viewHistory) onPrepareCert(o *oracle, h *host, m *message.PrepareCert) {
	c.checkExtends(o, h, m.View, m.Point(), "certified")
}

// checkExtends compares a point with the highest decision of earlier views. Lower decisions are on the same chain,
// unless agreement is already violated.
func (c *viewHistory) checkExtends(o *oracle, h *host, view message.View, p message.Point, what string) {
	var d message.Point
	for v, m := range c.commits { // order: a maximum
		if v < view && m.Seq > d.Seq {
			d = m
		}
	}
	if d.Seq > 0 && !o.onChain(p, d) {
		o.w.fail("I6", fmt.Sprintf("replica %d: view %d %s %v, which does not extend the earlier decision %v", h.at, view, what, p, d))
	}
}
