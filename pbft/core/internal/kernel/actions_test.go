package kernel_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func newBackup(t *testing.T) *parttest.Replica {
	t.Helper()
	return parttest.Start(t, parttest.Options{N: 4, Self: 3})
}

// haltedBackup returns a backup that has decided block 1, and has halted at a fork before it could execute that block.
func haltedBackup(t *testing.T) *parttest.Replica {
	t.Helper()
	r := newBackup(t)
	r.Decide(parttest.Operation(1, 1, 0))
	r.Receive(0, r.Cert(message.Point{Seq: 1, Chain: message.Digest{0xff}}))
	require.True(t, r.Halted())
	r.Kernel.Drain()
	return r
}

func newcomerBackup(t *testing.T) *parttest.Replica {
	t.Helper()
	r := newBackup(t)
	restored := kernel.Assemble(nil, r.Root)
	restored.Newcomer = true
	restartFrom(r, restored)
	require.True(t, r.Newcomer())
	return r
}

func keepNothing(*message.Blocks, message.Point) bool { return false }

// Spec R2, V4: a newcomer or a halted replica leaves no view, takes no pulled block, and has no output at the end of a turn.
func TestKernelActsOnlyWhileItParticipates(t *testing.T) {
	for name, start := range map[string]func(*testing.T) *parttest.Replica{"halted": haltedBackup, "newcomer": newcomerBackup} {
		r := start(t)
		answer, end := r.Chain(r.Decided(), 1, 0)

		r.Actions.Leave(1, nil)
		r.Actions.Pulled(r.Verified(0, answer), keepNothing)
		out := r.Turn()

		require.Zero(t, r.Target(), name)
		require.Nil(t, r.Find(end.Chain), name)
		require.Equal(t, kernel.Output{Fault: r.Fault()}, out, name)
	}
}

// Spec N9: only BLOCKS answers a pull.
func TestPulledIgnoresOtherKinds(t *testing.T) {
	r := newBackup(t)
	body, p := r.Body(r.Root, parttest.Operation(1, 1, 0))

	bodies := r.Actions.Pulled(r.Verified(0, body), keepNothing)

	require.Zero(t, bodies)
	require.Nil(t, r.Find(p.Chain))
}

// Spec G8: an answer that was verified before the switch to another epoch does not count after it.
func TestPulledIgnoresAnEarlierEpoch(t *testing.T) {
	r := newBackup(t)
	answer, end := r.Chain(r.Root, 1, 0)
	verified := r.Verified(0, answer)
	next, err := message.NewMembers(1, r.Members.List())
	require.NoError(t, err)
	r.Members = next
	restartFrom(r, kernel.Assemble(nil, r.Root))

	bodies := r.Actions.Pulled(verified, keepNothing)

	require.Zero(t, bodies)
	require.Nil(t, r.Find(end.Chain))
}

// actingPolicy breaks the contract of kernel.Policy by calling an action from a notice.
type actingPolicy struct {
	parttest.Silent

	actions kernel.Actions
}

func (p actingPolicy) Accepted(*kernel.Block) { p.actions.Leave(1, nil) }

// A policy that acts from within a notice has a bug, and stops the replica before the action finds a rule half done.
func TestActionWithinANoticePanics(t *testing.T) {
	r := newBackup(t)
	r.Hook.Policy = actingPolicy{actions: r.Actions}
	defer func() {
		require.Contains(t, recover(), "the policy acts while the kernel is calling it")
		require.Zero(t, r.Target())
	}()

	r.Follow(1)
}

// Spec D2: a replica sends no copy to itself.
func TestCopiesGoOnlyToPeers(t *testing.T) {
	r := newBackup(t)
	m := &message.Blocks{From: r.Root}

	r.Post.SendCopy(r.Self, m)
	r.Post.SendCopy(1, m)

	require.Equal(t, []kernel.Outgoing{{To: 1, Msg: m, Copy: true}}, r.Kernel.Drain().Send)
}

// Spec N6, X2: a block is old if a weak quorum is a whole window ahead. Only the STATUS of a peer in the same epoch counts.
func TestWhichStatusMakesABlockOld(t *testing.T) {
	for name, tc := range map[string]struct {
		from  int
		epoch message.Epoch
		short message.Seq // of a window
		old   bool
	}{
		"a peer's":         {from: 2, old: true},
		"its own":          {from: 3},
		"of another epoch": {from: 2, epoch: 1},
		"within a window":  {from: 2, short: 1},
	} {
		r := newBackup(t)
		r.Receive(1, &message.Status{Decided: 1000 * r.Interval})

		r.Receive(tc.from, &message.Status{Epoch: tc.epoch, Decided: 1 + 2*r.Interval - tc.short})
		r.Decide(parttest.Operation(1, 1, 0))

		require.Equal(t, tc.old, r.Turn().Execute[0].Old, name)
	}
}
