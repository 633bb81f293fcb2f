package core_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// bulkBlock returns a block of 31,744 operations and 636 KiB. Only their sum exceeds the largest backlog of 32,000.
func (r *lone) bulkBlock(parent block) block {
	bundle := r.script.operation("a", message.SessionID{Seq: 1}, 1)
	bundle.Type = message.RequestBundle
	bundle.Op = message.AppendBundle(nil, slices.Repeat([][]byte{make([]byte, 16)}, message.BundleMax))
	require.NoError(r.t, r.w.door.SignRequest(r.w.names.signers[bundle.Client], &bundle))
	body := r.block(0, parent, "bulk").body
	requests := slices.Repeat([]message.Request{bundle}, 124)
	body.Raw = message.AppendBatch(nil, requests)
	body.Header.SetPayload(body.Raw)
	r.w.names.learn(parent.Chain, &body.Header, requests)
	return block{message.Point{Seq: parent.Seq + 1, Chain: parent.Chain.Extend(body.Header.Digest())}, body}
}

// Spec B5: a backup's backlog outlasts a restart and a view change, and ends with its execution. One block never fills it.
func TestBackupKeepsItsBacklogUntilItIsExecuted(t *testing.T) {
	for name, interrupt := range map[string]func(r *lone, tip block){
		"a restart": func(r *lone, _ block) {
			r.stop()
			r.startAgain()
		},
		"a crash": func(r *lone, _ block) {
			r.crash(0)
			r.startAgain()
		},
		"a view change": func(r *lone, tip block) { r.enterWithBase(1, tip) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newLone(t, 4, 3)
			r.busy = true
			a := r.bulkBlock(r.root())
			b := r.block(0, a, "b")
			r.commitBlocks(a, b)
			require.Equal(t, b.Point, r.progress().Tip)
			r.decideBlocks(a, b)

			interrupt(r, b)
			state := r.progress()
			c := r.block(state.View, b, "c")
			r.receiveBodies(c)
			r.receive(int(state.View), prepareFor(state.View, state.Base.Seq, c))
			r.finishTurn()
			require.Equal(t, b.Point, r.progress().Tip)

			r.busy = false
			r.finishTurn()
			require.Equal(t, c.Point, r.progress().Tip)
		})
	}
}
