package core_test

import (
	"testing"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// fill offers a replica's core filler blocks up to a block.
func (h *host) fill(through message.Seq) {
	filler := transfer.Filler(h.signer.Public())
	h.w.check(h.w.door.SignRequest(h.signer, &filler))
	h.core.Fill(through, &filler)
}

// Spec C8: an idle primary proposes filler blocks up to the block that is asked for, a window at a time. They are
// decided in its view and make checkpoints stable.
func TestIdlePrimaryFills(t *testing.T) {
	s := play(t, "new n=4 interval=4 window=2")
	primary := s.hosts[0]

	primary.fill(9)
	s.play(t, "expect 0 tip=2!")
	for range 8 {
		s.play(t, "run")
		primary.fill(9)
	}

	s.play(t, "run in=5s", "expect all tip=9! executed=9! stable=8! target=0! pending=0! suspects=0!")
}

// Spec C8: requests come before filler blocks.
func TestFillerWaitsForRequests(t *testing.T) {
	s := play(t, "new n=4", "submit 0 a")

	s.hosts[0].fill(4)

	s.play(t, "expect 0 tip=0!", "run", "expect all decided=1!")
}

// Spec C8, R2: only the primary of the entered view proposes filler blocks, and not after it has resigned.
func TestOnlyThePrimaryFills(t *testing.T) {
	s := play(t, "new n=4", "stop 0", "restart 0")

	s.hosts[0].fill(4)
	s.hosts[2].fill(4)

	s.play(t, "expect all tip=0!")
}

// Spec C8, V5: filler blocks that a view change abandons are no obligation of the next primary.
func TestAbandonedFillerIsNotPending(t *testing.T) {
	s := play(t, "new n=4", "submit 0 a", "run", "mute 1,2,3->* PREPARE")
	s.hosts[0].fill(4)

	s.play(t, "run", "expect all tip=4! decided=1!", "crash 0", "restart 0", "run", "unmute", "run in=10s")

	s.play(t, "expect all view=1! target=1! pending=0!")
}
