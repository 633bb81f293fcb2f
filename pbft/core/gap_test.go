package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec V4: replica 3 has the body of its view's base, but not the block below, where a later view decides another block.
// It logs the base before it notices the conflict and drops the base from its local chain. All members are correct, so
// the replica must keep running, and must no longer claim to hold a block 2.
func TestALoggedBaseAboveAGapIsAbandoned(t *testing.T) {
	s := play(t, "new n=4 window=2")
	missed := func(_, to int, m message.Message) bool {
		switch m := m.(type) {
		case *message.NewView:
			return (to == 3) != (m.View == 1) // replica 3 sees only view 1, and the others skip it
		case *message.ViewChange:
			return m.Signer == 1 && m.View == 2 // view 2 does not learn of the PC
		case *message.Leave:
			return len(m.Changes) > 0
		}
		return false
	}

	// Only replica 1 gets a PC for blocks 1 and 2, and replica 3 misses block 1.
	s.mute = append(s.mute, missed)
	s.play(t, "lose 0->3 PRE-PREPARE", "lose 0->3 BODY", "mute *->3 BLOCKS", "mute 1,2,3->0,2,3 PREPARE")
	s.play(t, "submit 0 a b", "run")
	s.play(t, "expect 1 certified=2!", "expect 0,2,3 certified=0!")

	// Replica 3 enters view 1 at block 2.
	s.play(t, "crash 0", "restart 0", "run")
	s.play(t, "expect 1,3 view=1!", "expect 3 tip=2! decided=0!")

	// The others decide another block 1 in view 2.
	s.play(t, "submit 2 c", "run in=10s who=0,1,2 view=2")
	s.mute = append(s.mute[:0], missed)
	s.play(t, "mute *->3 BLOCKS", "mute *->2 REQUESTS", "run in=1s who=0,1,2 decided=1")
	s.play(t, "expect 0,1,2 decided=1!")

	s.mute = append(s.mute[:0], missed)
	s.play(t, "mute *->2 REQUESTS", "run in=2s who=3 decided=1")
	s.play(t, "expect 3 view=1! decided=1!")
	require.EqualValues(t, 1, s.hosts[3].core.Marks().Held, "the next block 2 would count as logged")

	s.play(t, "unmute", "submit 2 d", "run in=10s who=0,1,2,3 executed=2 view=2")
}
