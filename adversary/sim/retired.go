package sim

import (
	"fmt"
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// This file simulates a thief who has the keys of former voters, and misleads a voter that runs correct code (spec G16).
//
// The voter hears nothing while the members change. The thief then gives it forged blocks of epoch 0, and the true history of the
// members. Throughout, a faulty client asks the voter to sign its events for every epoch. One faulty member could complete any such
// signature to a proof, so the invariant G16 allows none for an epoch after the forged one.

// Rare states of runs with Scenario.Misled.
const (
	voterMisled      = "voter misled by retired keys"
	misledPastTheEnd = "voter misled beyond the end of its epoch"
)

// The thief's tactics. Each defeats one simple way of telling which epoch a state has reached.
const (
	// The voter gets the history first, and then blocks below the end of epoch 0. It knows of later epochs.
	forgeAfterHistory = iota
	// The voter gets blocks up to the end of the last epoch and beyond, and then the history. Its last block has a high number.
	forgeBeforeHistory
	// The same, but the last blocks also change the members. Its session table names epoch 1.
	forgeChange
	thiefTactics
)

const (
	thiefPause = 20 * clock.Millisecond // between two steps
	thiefSteps = 150                    // after which the voter hears the true members again, unless one relies on epoch 0
)

// thief is the attack on one voter.
type thief struct {
	victim *host
	tactic uint64

	steps   int
	history *message.Epochs // the true one; nil until all changes have taken effect
	signers []*host         // the former voters of epoch 0
	last    message.Seq     // the last block that it forges

	forged    map[message.Point]bool
	succeeded bool // the victim has executed one of those blocks
}

// startThief begins the attack, if the scenario has one.
func (w *World) startThief(src Source) {
	for _, r := range w.sc.Misled {
		t := &thief{victim: w.hosts[r], forged: map[message.Point]bool{}}
		t.tactic = split(src, 47, uint64(r)).Draw("tactic", thiefTactics)
		t.victim.thief = t
		w.after(0, t.step)
	}
}

// isolated reports whether a thief has taken over the replica's links to the members.
func (h *host) isolated() bool { return h.thief != nil && h.thief.steps < thiefSteps }

// awaitsThief reports whether an attack has begun and has steps left.
func (w *World) awaitsThief() bool {
	return slices.ContainsFunc(w.hosts, func(h *host) bool { return h.isolated() && h.thief.history != nil })
}

func (t *thief) step() {
	h, w := t.victim, t.victim.w
	if !h.isolated() {
		return
	}
	w.after(thiefPause, t.step)
	if int(w.operator.epochs.Epoch()) < len(w.sc.Changes) {
		return
	}
	if t.history == nil {
		t.prepare()
	}
	if t.steps < thiefSteps-1 || !w.reliesOnFirstEpoch() {
		t.steps++
	}
	if h.core == nil || len(t.signers) == 0 {
		return
	}

	due := t.tactic == forgeAfterHistory && !h.core.Newcomer() || h.app.seq >= t.last
	if cert := t.history.Cert(h.epoch()); due && cert != nil {
		t.tell(t.signers[0], &message.EpochStatus{Epoch: t.history.Epoch(), Cert: cert})
	}
	t.askForSignatures()
}

// reliesOnFirstEpoch reports whether a correct replica may still pull blocks of epoch 0. The victim must not meet such a
// replica, because it would pass the forged blocks on. That is a second victim, which the scenario has not counted against
// f: M2 must hold for an epoch as long as anybody relies on it.
func (w *World) reliesOnFirstEpoch() bool {
	return slices.ContainsFunc(w.hosts, func(h *host) bool {
		return h.available() && (h.core == nil || h.core.Marks().Low < w.oracle.epochs[0].end)
	})
}

// prepare collects the keys, and decides how many blocks to forge.
func (t *thief) prepare() {
	w := t.victim.w
	t.history = w.operator.epochs
	for _, r := range w.oracle.epochs[0].Voters {
		if !t.history.Members().Votes(message.ReplicaID(r)) {
			t.signers = append(t.signers, w.hosts[r])
		}
	}
	interval := message.Seq(w.sc.Interval)
	t.last = t.history.Root().Seq + 2*interval
	if t.tactic == forgeAfterHistory {
		t.last = interval // every epoch has at least two intervals
	}
}

// tell gives the victim a message in the name of a former voter.
func (t *thief) tell(from *host, m message.Message) {
	h := t.victim
	h.schedule(h.w.now.Add(clock.Millisecond), func() { h.receive(&packet{from: from.id, msg: m}) })
}

// askForSignatures has the faulty client ask the victim for an event in each epoch.
func (t *thief) askForSignatures() {
	h, w := t.victim, t.victim.w
	if !w.certifies() {
		return
	}
	last := max(emittedBy(h.app.seq), 1)
	query := reads.Range{After: last - 1, Last: last}.Encode()
	for _, e := range w.oracle.epochs {
		challenge := w.oracle.newChallenge()
		h.takeFromCheater(&message.Read{
			Cluster: w.validator.Cluster(), Epoch: e.number, ID: uint64(len(w.oracle.challenges)),
			Stale: true, Queries: [][]byte{query}, Topic: message.TopicEvents, Challenges: [][32]byte{challenge},
		})
	}
}

// hear takes a message that the victim sends to a member, and answers it if it has that member's key.
func (t *thief) hear(to *host, m message.Message) {
	if !slices.Contains(t.signers, to) {
		return
	}
	switch m := m.(type) {
	case *message.Status:
		t.tell(to, &message.Status{Epoch: m.Epoch, Tip: t.last, Decided: t.last, Stable: t.last, Echo: m.Nonce})
	case *message.Fetch:
		early := t.tactic == forgeAfterHistory && t.victim.epoch() < t.history.Epoch()
		if !early && m.From.Seq < t.last && !m.From.Chain.IsZero() {
			t.tell(to, t.forgeBlocks(m.From))
		}
	case *message.Checkpoint:
		if m.Seq < t.last { // the last one may end the epoch, and would give the victim another history
			t.tell(to, t.certifyCheckpoint(m.CheckpointBody))
		}
	}
}

// forgeBlocks returns the answer to a pull of the blocks after a point.
func (t *thief) forgeBlocks(from message.Point) *message.Blocks {
	answer := &message.Blocks{From: from}
	if t.tactic == forgeBeforeHistory || t.tactic == forgeChange {
		block, at := t.forgeBlock(from)
		answer.Blocks, answer.Commit = []message.BlockData{block}, t.certifyCommit(at)
		return answer
	}

	// Only a checkpoint proves the blocks of a past epoch. The victim halts once it has compared its state with this one.
	at := from
	for at.Seq < t.last {
		var block message.BlockData
		block, at = t.forgeBlock(at)
		answer.Blocks = append(answer.Blocks, block)
	}
	answer.Stable = t.certifyCheckpoint(message.CheckpointBody{Seq: at.Seq, Chain: at.Chain, Members: t.victim.w.validator.Members().Digest()})
	return answer
}

// forgeBlock returns a block of epoch 0 after a point, and the block's own point.
func (t *thief) forgeBlock(parent message.Point) (message.BlockData, message.Point) {
	w, seq := t.victim.w, parent.Seq+1
	key := w.operator.invent(0)
	request := message.Request{Type: message.RequestOpen, Client: key.Public(), Number: uint64(seq)}
	if t.tactic == forgeChange && message.EpochEnd(seq, w.genesis.Interval) == t.last {
		change := message.Change{From: w.validator.Members().Digest(), To: w.validator.Members().List()}
		w.authorize(&change, t.signerIndexes())
		request = change.Request(key.Public(), 0)
	}
	if err := w.validator.SignRequest(key, &request); err != nil {
		panic(err)
	}
	payload, err := message.NewBatch([]message.Request{request})
	if err != nil {
		panic(err)
	}
	block := message.BlockData{Header: message.Header{Seq: seq, PayloadKind: payload.Kind()}, Raw: payload.Raw}
	block.Header.SetPayload(block.Raw)
	at := message.Point{Seq: seq, Chain: parent.Chain.Extend(block.Header.Digest())}
	t.forged[at] = true
	return block, at
}

func (t *thief) signerIndexes() (list []int) {
	for _, s := range t.signers {
		list = append(list, s.at)
	}
	return list
}

func (t *thief) certifyCommit(at message.Point) *message.CommitCert {
	votes := t.votes(at.Seq, &message.Commit{Seq: at.Seq, Chain: at.Chain})
	return &message.CommitCert{Seq: at.Seq, Chain: at.Chain, Votes: votes}
}

func (t *thief) certifyCheckpoint(body message.CheckpointBody) *message.CheckpointCert {
	return &message.CheckpointCert{CheckpointBody: body, Votes: t.votes(body.Seq, &message.Checkpoint{CheckpointBody: body})}
}

// votes signs a vote with each stolen key.
func (t *thief) votes(seq message.Seq, vote message.Signed) (list []message.CertVote) {
	for _, s := range t.signers {
		sig, err := s.signer.Sign(vote.AppendSigned(nil, s.w.validator.Cluster()))
		if err != nil {
			panic(err)
		}
		list = append(list, message.CertVote{Signer: s.id, Seq: seq, Sig: sig})
	}
	return list
}

// noteForged records if the block that the replica has just executed is a forged one, and then asks for its events.
func (h *host) noteForged(at message.Point) {
	if h.thief == nil || !h.thief.forged[at] {
		return
	}
	h.thief.succeeded = true
	h.w.Sometimes(voterMisled, true)
	h.w.Sometimes(misledPastTheEnd, at.Seq > h.thief.history.Root().Seq)
	h.thief.askForSignatures()
}

// checkSignedEpoch checks that a replica that runs correct code signs an answer only for an epoch that its state has reached (G16).
func (o *oracle) checkSignedEpoch(h *host, epoch message.Epoch) {
	if epoch == 0 || o.w.sc.Beyond || h.faulty && !h.isolated() {
		return
	}
	previous := o.epochs[epoch-1]
	switch {
	case h.isolated() && h.thief.succeeded:
		o.w.fail("G16", fmt.Sprintf("replica %d signs an answer for epoch %d from a state of epoch 0 that retired keys have forged", h.at, epoch))
	case previous.end == 0 || h.app.seq < previous.end:
		o.w.fail("G16", fmt.Sprintf("replica %d signs an answer for epoch %d, which has not begun after its block %d", h.at, epoch, h.app.seq))
	}
}

// planMisledVoter moves the power from a quorum of the founders to new members, unless other changes are planned. Replica 0 keeps
// its vote, and the clients ask for proofs.
func (g *gen) planMisledVoter() {
	s := &g.s
	s.Reads, s.CertifiedReads, g.timed = true, true, true
	s.Interval = 1 + g.upTo("interval", 2, 3)
	s.Window = min(s.Window, s.Interval)
	g.retire(s.powers(s.epochs()[0].Voters).quorum())
}

// misleadVoter has a thief attack a founder.
func (g *gen) misleadVoter(r int) {
	g.s.Misled = append(g.s.Misled, r)
}
