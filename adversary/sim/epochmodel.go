package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/adversary/checker"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// epochModel is what the invariants know about one epoch. Its members come from the scenario and its end from the
// executed blocks, so neither depends on the engine's code.
type epochModel struct {
	Change
	powers

	number   message.Epoch
	root     message.Point    // known once a correct replica has the certificate that begins the epoch
	checker  *checker.Checker // likewise
	listed   message.Digest   // of its members; likewise
	changed  message.Seq      // the block whose change has taken effect, or 0
	end      message.Seq      // its last block, or 0 while no change has been executed
	next     []message.Member // the members that this change names
	ending   message.StepID   // its place in a plan, if it has one
	votedTop message.Seq      // highest block for which a correct replica has sent a PREPARE

	ledgers     []*ledger   // by process
	prepares    votesByView // of primaries only
	commits     votesByView
	viewHistory viewHistory
	lostViews   map[message.View]bool
	fullTerms   map[message.View]bool // views that have lasted for their term
}

func newEpochModels(w *World) (list []*epochModel) {
	for i, c := range w.sc.epochs() {
		c.Voters = set(slices.Clone(c.Voters))
		e := &epochModel{
			Change: c, powers: w.sc.powers(c.Voters), number: message.Epoch(i),
			prepares: votesByView{}, commits: votesByView{}, viewHistory: newViewHistory(), lostViews: map[message.View]bool{}, fullTerms: map[message.View]bool{},
		}
		for range w.sc.Replicas + len(w.sc.Twins) {
			e.ledgers = append(e.ledgers, newLedger())
		}
		list = append(list, e)
	}
	list[0].root, list[0].checker = w.root, newCertChecker(w.genesis, w.verifier.Verifier)
	list[0].listed = w.validator.Members().Digest()
	return list
}

func (e *epochModel) votes(id message.ReplicaID) bool { return slices.Contains(e.Voters, int(id)) }

// primary returns the primary of a view (spec V7).
func (e *epochModel) primary(v message.View) message.ReplicaID {
	return message.ReplicaID(e.Voters[uint64(v)%uint64(len(e.Voters))])
}

// high returns the last block of the window above a stable checkpoint (spec G5).
func (e *epochModel) high(low message.Seq, interval int) message.Seq {
	high := low + 2*message.Seq(interval)
	if e.end > 0 {
		return min(high, e.end)
	}
	return high
}

// epochAt returns the epoch that contains the block at seq.
func (o *oracle) epochAt(seq message.Seq) *epochModel {
	return o.epochs[slices.IndexFunc(o.epochs, func(e *epochModel) bool { return e.end == 0 || seq <= e.end })]
}

// epochOf returns the epoch that a vote or a certificate names, or 0 for any other message. It reads the fields itself,
// because the invariants must not depend on how the product assigns messages to epochs.
func epochOf(m message.Message) message.Epoch {
	switch m := m.(type) {
	case *message.Prepare:
		return m.Epoch
	case *message.Commit:
		return m.Epoch
	case *message.Suspect:
		return m.Epoch
	case *message.Leave:
		return m.Epoch
	case *message.ViewChange:
		return m.Epoch
	case *message.NewView:
		return m.Epoch
	case *message.Checkpoint:
		return m.Epoch
	case *message.Snapshot:
		return m.Epoch
	case *message.PrepareCert:
		return m.Epoch
	case *message.CommitCert:
		return m.Epoch
	case *message.CheckpointCert:
		return m.Epoch
	}
	return 0
}

// onChange applies a change request of a block. The first one of an epoch at level 1 ends it, at the second checkpoint
// from its block on (spec G3, G5).
func (o *oracle) onChange(seq message.Seq, r *message.Request) {
	e := o.epochAt(seq)
	c, err := message.ParseChange(r.Op)
	if err != nil || r.Number != uint64(e.number)+1 || e.checker.Change(r.Op) != nil {
		o.w.fail("G3", fmt.Sprintf("block %d of epoch %d has a change that is not valid there", seq, e.number))
		return
	}
	o.w.Sometimes(changeIgnored, e.end > 0)
	if e.end > 0 || o.sessions.level < message.ChangeLevel {
		return
	}
	o.endEpoch(e, seq, c)
}

// endEpoch records that a change has taken effect in block seq.
func (o *oracle) endEpoch(e *epochModel, seq message.Seq, c *message.Change) {
	interval := message.Seq(o.w.sc.Interval)
	e.changed, e.end, e.next = seq, ((seq-1)/interval+2)*interval, c.To
	if top := max(e.votedTop, o.released); top > e.end {
		o.w.fail("G5", fmt.Sprintf("epoch %d ends at block %d, but a correct replica has accepted block %d in it", e.number, e.end, top))
	}
}

// endBlock passes the model of the session table to the next members after the last block of an epoch (spec G12).
func (o *oracle) endBlock(seq message.Seq) {
	if o.epochAt(seq).end != seq {
		return
	}
	l := &o.sessions
	for i := range l.list {
		s := &l.list[i]
		if !s.member {
			delete(o.versions.offers, s.id)
		}
		s.member = o.memberAt(seq+1, s.client) >= 0
	}
	l.ticked = nil
}

// checkMembersCovered checks that the digest of the session table changes in a block that executes a change or ends an
// epoch. This shows if nothing else in the block affects the table (spec G4).
func (o *oracle) checkMembersCovered(h *host, seq message.Seq) {
	if len(o.w.sc.Changes) == 0 {
		return
	}
	o.checkEnd(h, seq)
	e, before := o.epochAt(seq), o.tableDigest
	if o.tableDigest = h.app.Table().Digest(); o.tableDigest == before && (seq == e.changed || seq == e.end) {
		o.w.fail("G4", fmt.Sprintf("block %d changes the members in the session table of replica %d, but not the table's digest", seq, h.at))
	}
}

// memberAt returns the replica that has a key and is a member at a block, or -1.
func (o *oracle) memberAt(seq message.Seq, key message.PublicKey) int {
	r := slices.IndexFunc(o.w.hosts, func(h *host) bool { return h.signer.Public() == key })
	if r < 0 || !o.epochAt(seq).lists(r) {
		return -1
	}
	return r
}

// onAdvanced checks the certificate with which a correct replica begins an epoch. All replicas must have one history of
// members, which is the one that the executed blocks determine (G6).
func (o *oracle) onAdvanced(h *host) {
	cert := h.validator.Epochs().Cert(h.epoch() - 1)
	old := o.epochs[h.epoch()-1]
	if at := cert.Stable.Point(); at.Seq != old.end || at.Chain != o.chain[at.Seq] || !slices.Equal(cert.Members, old.next) {
		o.w.fail("G6", fmt.Sprintf("replica %d ends epoch %d at %v with members %v, but the log ends it at block %d with members %v", h.at, old.number, at, cert.Members, old.end, old.next))
		return
	}
	next, err := old.checker.Next(message.AppendEpochCerts(nil, *cert))
	if err != nil {
		o.w.fail("I4", fmt.Sprintf("replica %d holds an invalid certificate of epoch %d: %v", h.at, old.number, err))
	}
	e := o.epochs[h.epoch()]
	e.root, e.checker, e.listed = cert.Stable.Point(), next, cert.Stable.Members
	o.received[h.at].beginEpoch(h, e)
}

// checkEpoch returns a violation if a replica may not sign a message in the epoch that it names, or "".
func (e *epochModel) checkEpoch(h *host, m message.Signed) (oracle, what string) {
	if !e.votes(h.id) {
		return "G2", fmt.Sprintf("signs in epoch %d, in which it is no voter", e.number)
	}
	switch m := m.(type) {
	case *message.Prepare:
		e.votedTop = max(e.votedTop, m.Seq)
		if m.Seq <= e.root.Seq || e.end > 0 && m.Seq > e.end {
			return "G5", fmt.Sprintf("votes outside epoch %d, which begins after block %d and ends at block %d", e.number, e.root.Seq, e.end)
		}
	case *message.Checkpoint:
		if m.Seq <= e.root.Seq {
			return "G9", fmt.Sprintf("signs a checkpoint at or below the root of epoch %d", e.number)
		}
		if (m.Members != e.listed) != (m.Seq == e.end) {
			return "G6", fmt.Sprintf("signs a checkpoint with the wrong members for epoch %d, which ends at block %d", e.number, e.end)
		}
	}
	return "", ""
}

// firstState returns the hard state with which a replica begins the epoch (spec G7).
func (e *epochModel) firstState(low message.Point) core.HardState {
	return core.HardState{Epoch: e.number, Base: e.root, Tip: e.root, Low: low}
}

// restored returns the part of a log that counts in the epoch (spec G8).
func (e *epochModel) restored(log *core.Restored) *core.Restored {
	r := *log
	if r.State.Epoch < e.number {
		r.State, r.Bootstrap = e.firstState(r.State.Low), true
	}
	if r.Prepare != nil && r.Prepare.Epoch != e.number {
		r.Prepare = nil
	}
	if r.Commit != nil && r.Commit.Epoch != e.number {
		r.Commit = nil
	}
	if r.Change != nil && r.Change.Epoch != e.number {
		r.Change = nil
	}
	return &r
}

// output returns the part of an output that the core of this epoch has made. The first output after a switch begins
// with what the previous core has left.
func (e *epochModel) output(out *core.Output) *core.Output {
	first := slices.IndexFunc(out.Persist, func(r core.Record) bool { return r.Epochs != nil && r.Epochs.Epoch() == e.number })
	if first < 0 {
		return out
	}
	own := *out
	own.Persist, own.Serve, own.Evidence = out.Persist[first:], nil, nil
	own.Sign = slices.DeleteFunc(slices.Clone(out.Sign), func(m message.Signed) bool { return epochOf(m) != e.number })
	own.Send = slices.DeleteFunc(slices.Clone(out.Send), func(s core.Outgoing) bool {
		return s.Msg.Kind() == message.KindBlocks || s.Msg.Kind() == message.KindRequests // they name no epoch
	})
	return &own
}

// beginEpoch forgets everything but the pending requests, like the core (spec G7, G8).
func (x *received) beginEpoch(h *host, e *epochModel) {
	requests := x.requests
	x.requests = pendingRequests{}
	x.reset(h, e, &core.Restored{State: e.firstState(x.state.Low), Bootstrap: true})
	x.requests = requests
	x.requests.list = slices.DeleteFunc(requests.list, func(r pendingRequest) bool { return r.bound })
	x.requests.excused = true
	x.requests.forwarding = forwarding{lastCheck: h.now()}
}
