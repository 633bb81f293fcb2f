package core_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// lone is the only running replica of a cluster. The test signs for all other members, so it decides exactly which
// messages arrive. The replica produces output only when the test calls finishTurn.
type lone struct {
	*host
	t      *testing.T
	script *script
}

func newLone(t *testing.T, members, self int) *lone {
	s := play(t, fmt.Sprint("new n=", members))
	for _, h := range s.hosts {
		h.corrupt, h.wrong = h.id != self, true
	}
	return &lone{s.hosts[self], t, s}
}

// A block is a named block that the replica may not know yet.
type block struct {
	message.Point
	body *message.Body
}

func (r *lone) root() block { return block{Point: r.w.root} }

func (r *lone) block(view message.View, parent block, name string) block {
	list := r.script.forgeBlock(view, args{pairs: map[string]string{"on": r.w.digest(parent.Chain), "op": name}})
	return block{list[0].(*message.PrePrepare).Point(), list[1].(*message.Body)}
}

// sign signs m with the key of a member, and returns the signature.
func (r *lone) sign(member int, m message.Signed) []byte {
	_, err := r.w.door.Sign(r.w.hosts[member].signer, message.ReplicaID(member), m)
	require.NoError(r.t, err)
	_, sig := m.Author()
	return sig
}

// receive gives the replica a message from a member, who signs it first.
func (r *lone) receive(from int, m message.Message) {
	if m, ok := m.(message.Signed); ok {
		r.sign(from, m)
	}
	r.script.receive(from, r.id, m)
}

// receiveBodies gives the replica blocks from the primaries of their views, without the PREPAREs that sign them.
func (r *lone) receiveBodies(blocks ...block) {
	for _, b := range blocks {
		r.receive(int(b.body.Header.View)%len(r.w.hosts), b.body)
	}
}

// receiveProposal gives the replica a block and its primary's PREPARE, in a view whose base is the root.
func (r *lone) receiveProposal(b block) {
	view := b.body.Header.View
	r.receiveBodies(b)
	r.receive(int(view)%len(r.w.hosts), prepareFor(view, 0, b))
}

// finishTurn lets the replica sign, write, send and execute until it has nothing left to do.
func (r *lone) finishTurn() {
	for busy := true; busy; {
		busy = r.turn() || r.sync() || r.execute()
	}
}

func (r *lone) progress() core.Status { return r.core.Status() }

// votedFor returns the points of the PREPAREs or COMMITs that the replica has sent.
func (r *lone) votedFor(k message.Kind) (points []message.Point) {
	for _, m := range r.sentKind(k) {
		points = append(points, pointOf(m.(message.Signed)))
	}
	return points
}

func prepareFor(view message.View, base message.Seq, b block) *message.Prepare {
	return &message.Prepare{View: view, Base: base, Seq: b.Seq, Chain: b.Chain}
}

func commitFor(view message.View, b block) *message.Commit {
	return &message.Commit{View: view, Seq: b.Seq, Chain: b.Chain}
}

func (r *lone) votes(m message.Signed, seq message.Seq, signers []int) (list []message.CertVote) {
	for _, i := range signers {
		list = append(list, message.CertVote{Signer: message.ReplicaID(i), Seq: seq, Sig: r.sign(i, m)})
	}
	return list
}

func (r *lone) prepareCert(view message.View, b block, signers ...int) *message.PrepareCert {
	return &message.PrepareCert{View: view, Seq: b.Seq, Chain: b.Chain, Votes: r.votes(prepareFor(view, 0, b), b.Seq, signers)}
}

func (r *lone) commitCert(view message.View, b block, signers ...int) *message.CommitCert {
	return &message.CommitCert{View: view, Seq: b.Seq, Chain: b.Chain, Votes: r.votes(commitFor(view, b), b.Seq, signers)}
}

// viewChange returns a member's VIEW-CHANGE that reports a PC, or the root if pc is nil.
func (r *lone) viewChange(member int, view message.View, pc *message.PrepareCert) *message.ViewChange {
	m := &message.ViewChange{View: view, Chain: r.w.root.Chain}
	if pc != nil {
		m.Rank, m.Chain = pc.Rank(), pc.Chain
	}
	r.sign(member, m)
	return m
}

// newView returns a NEW-VIEW in which all signers report pc.
func (r *lone) newView(view message.View, pc *message.PrepareCert, signers ...int) *message.NewView {
	m := &message.NewView{View: view, Cert: pc}
	for _, i := range signers {
		m.Changes = append(m.Changes, *r.viewChange(i, view, pc))
	}
	return m
}

// leaveWith returns a LEAVE with the SUSPECTs of view 0 by the signers.
func (r *lone) leaveWith(signers ...int) *message.Leave {
	m := &message.Leave{View: 1, Suspects: make([]message.Suspect, len(signers))}
	for k, i := range signers {
		r.sign(i, &m.Suspects[k])
	}
	return m
}
