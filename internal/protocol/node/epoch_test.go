package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/node"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// changing returns a cluster whose members can change, and in which member 0 decides alone.
func changing() *message.Genesis {
	g := genesis(9, 1, 1)
	g.Level = message.ChangeLevel
	return g
}

// change has member 0 execute a change of members, and the filler blocks up to the end of the epoch (spec G5). Its next
// turn ends the epoch.
func (r *replica) change(powers ...uint64) {
	c := message.Change{From: r.door.Members().Digest(), To: genesis(powers...).Members}
	require.NoError(r.t, c.Sign(r.door.Cluster(), 0, ring.Signer(0)))
	r.receive(0, r.signed(0, c.Request(ring.Signer(0).Public(), r.door.Epochs().Epoch())))
	r.decide(node.Input{})
	for r.Core().Status().Applied < r.Core().End() {
		r.decide(node.Input{})
	}
	r.events = nil
}

// removal returns the validator of epoch 2, in which member 2 has been removed.
func removal(t *testing.T) *message.Door {
	r := start(t, changing(), 0)
	r.change(9, 1, 0)
	r.turn(node.Input{})
	r.change(9, 1)
	r.turn(node.Input{})
	return r.door
}

// A list of avoided members that was valid in an earlier epoch does not prevent a start (spec V10).
func TestAvoidOfAnEarlierEpoch(t *testing.T) {
	history := removal(t).Epochs()
	removed, unknown := []message.ReplicaID{2}, []message.ReplicaID{3}

	require.ErrorContains(t, node.CheckAvoid(history.Members(), removed), "replica 2 is not a member in epoch 2")
	require.NoError(t, node.CheckAvoidAtStart(history, removed))
	require.ErrorContains(t, node.CheckAvoidAtStart(history, unknown), "replica 3 is not a member in epoch 2")
}

// The node gives the driver the certificate, and begins the next epoch in the same turn (spec G6, G7).
func TestEpochEnds(t *testing.T) {
	r := start(t, changing(), 0)
	r.change(9, 1, 0)

	r.turn(node.Input{})

	r.saw("switched")
	require.EqualValues(t, 1, r.Core().Members().Epoch())
}

func TestEpochStaysWithoutAdvance(t *testing.T) {
	r := start(t, changing(), 0, func(cfg *node.Config, _ *core.Restored) { cfg.Advance = nil })
	r.change(9, 1, 0)

	r.turn(node.Input{})

	r.saw()
	require.NotNil(t, r.Core().Ended())
}

func TestAdvanceErrorEndsTheTurn(t *testing.T) {
	r := start(t, changing(), 0)
	r.change(9, 1, 0)
	_, _, err := r.Output(r.now) // signs the last CHECKPOINT
	require.NoError(t, err)
	r.broken = errBroken

	_, _, err = r.Output(r.now)

	require.ErrorIs(t, err, errBroken)
	r.saw()
}

// A lagging replica switches between the messages that were verified before and after it got the certificate (spec G7).
// A statement that was verified before is not heard afterwards, because its sender may have been removed.
func TestEpochSwitchesBeforeItsFirstMessage(t *testing.T) {
	r := start(t, changing(), 1)
	status, statement := r.verified(0, &message.Status{}), r.verified(2, r.support(2))
	r.door = removal(t)

	r.Step(r.now, status)
	r.saw(message.KindStatus)
	r.receive(0, &message.Status{Epoch: 2})
	r.saw("switched", message.KindStatus)
	r.Step(r.now, statement)
	r.saw(message.KindRequests)
}

// A removed replica logs the history that proves its removal, and sends nothing more (spec G7).
func TestRemovedReplicaHalts(t *testing.T) {
	r := start(t, changing(), 2)
	r.turn(node.Input{})
	r.receive(0, &message.Status{Nonce: 1})
	r.door = removal(t)

	out, more, err := r.Output(r.now)

	require.NoError(t, err)
	require.False(t, more)
	require.Equal(t, core.Output{Persist: []core.Record{{Kind: core.RecordEpochs, Epochs: r.door.Epochs()}}, Fault: core.ErrRemoved}, out)
	r.saw(message.KindStatus)
}
