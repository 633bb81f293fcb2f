package core_test

import (
	"fmt"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// blocksAbove returns a chain of blocks of view 0.
func (r *lone) blocksAbove(parent block, length int) (chain []block) {
	for range length {
		parent = r.block(0, parent, fmt.Sprint("block", parent.Seq+1))
		chain = append(chain, parent)
	}
	return chain
}

// pointAt returns a block of which only a point exists, for votes that name no real block.
func pointAt(seq message.Seq, chain message.Digest) block {
	return block{Seq: seq, Chain: chain}
}

// parsed returns a block in the form that the log and the executor have.
func (r *lone) parsed(b block) message.Block {
	payload, err := message.ParseBatch(b.body.Raw)
	require.NoError(r.t, err)
	return message.Block{Header: b.body.Header, Payload: payload}
}

// receiveHeadersOf gives the replica the headers of blocks of view 0.
func (r *lone) receiveHeadersOf(blocks ...block) {
	for _, b := range blocks {
		r.receive(0, &message.PrePrepare{Parent: b.body.Parent, Header: b.body.Header})
	}
}

// receiveFromEach gives the replica the same PREPARE or COMMIT from several members.
func (r *lone) receiveFromEach(vote message.Message, members ...int) {
	for _, i := range members {
		r.receive(i, vote)
	}
}

// enterWithBase makes the replica enter a view whose base is the root, or was prepared in view 0.
func (r *lone) enterWithBase(view message.View, base block) {
	var others []int
	for i := range r.w.hosts {
		if i != r.id {
			others = append(others, i)
		}
	}
	var pc *message.PrepareCert
	if base != r.root() {
		pc = r.prepareCert(0, base, others...)
	}
	r.receive(int(view)%len(r.w.hosts), r.newView(view, pc, others...))
	require.Equal(r.t, view, r.progress().View)
}

// checkpointAfter returns the certificate of members 0, 1 and 2 for the state after a chain that begins at the root.
func (r *lone) checkpointAfter(chain ...block) *message.CheckpointCert {
	app := host{table: session.New(r.w.sessions)}
	m := &message.Checkpoint{}
	for _, b := range chain {
		e := app.apply(&core.Decided{Block: r.parsed(b), Point: b.Point})
		m.CheckpointBody = message.CheckpointBody{Seq: b.Seq, Chain: b.Chain, State: e.State, Clients: e.Clients, Members: r.w.cfg.Members.Digest()}
	}
	return &message.CheckpointCert{CheckpointBody: m.CheckpointBody, Votes: r.votes(m, m.Seq, []int{0, 1, 2})}
}

// requireValidCommitCerts checks that peers would accept each CC in the replica's log.
func (r *lone) requireValidCommitCerts() {
	for _, record := range r.written(core.RecordCommit) {
		_, err := r.w.door.Verify(0, record.Message)
		require.NoError(r.t, err)
	}
}
