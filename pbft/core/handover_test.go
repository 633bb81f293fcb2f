package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
)

func (h *host) retire() { h.core.Retire(h.now) }

func (h *host) causes() (list []core.Cause) {
	for _, l := range h.core.Left() {
		list = append(list, l.Cause)
	}
	return list
}

// Spec V8: a primary that retires has the block in flight decided, and passes a later request on to its successor. No
// time passes until then, so no timer has helped.
func TestPrimaryHandsOver(t *testing.T) {
	s := play(t, "new n=4", "submit 0 a", "turn 0", "retire 0", "submit 0 b")
	require.False(t, s.hosts[0].core.Retired())
	s.play(t, "run", "expect all view=1! decided=2 suspects=0!", "run in=20ms")
	require.True(t, s.hosts[0].core.Retired())
	require.Equal(t, []core.Cause{core.CauseHandover}, s.hosts[0].causes())
	s.play(t, "stop 0", "restart 0", "submit 1 c", "run in=1s", "expect all view=1! decided=3 suspects=0!")
}

// Spec V8: a block that the primary cannot commit delays the resignation by one retransmission interval, and is carried over.
func TestHandoverCarriesBlocksOver(t *testing.T) {
	s := play(t, "new n=4", "mute *->* COMMIT", "mute *->0 PREPARE", "submit 0 a", "run", "retire 0", "run")
	s.play(t, "expect all target=0!", "run in=130ms", "expect all view=1! decided=0!")
	require.False(t, s.hosts[0].core.Retired())
	s.play(t, "unmute", "run in=130ms", "expect all view=1! decided=1 suspects=0!")
	require.True(t, s.hosts[0].core.Retired())
}

// Spec V8: the former primary goes on voting until the others can do without it, which replica 3 cannot while it lags.
func TestHandoverWaitsForALaggingMember(t *testing.T) {
	s := play(t, "new n=4", "mute *->3 PRE-PREPARE,BODY,BLOCKS", "submit 0 a", "run", "retire 0", "run in=200ms", "expect all view=1!")
	require.False(t, s.hosts[0].core.Retired())
	s.play(t, "unmute", "run in=200ms")
	require.True(t, s.hosts[0].core.Retired())
}

// Spec V8: a backup has nothing to hand over, and neither has a primary without which there is no quorum.
func TestNothingToHandOver(t *testing.T) {
	s := play(t, "new n=4", "retire 2", "run", "crash 3", "run in=1s", "retire 0", "run", "expect 0,1,2 target=0!")
	require.True(t, s.hosts[0].core.Retired())
	require.True(t, s.hosts[2].core.Retired())
}

// Spec V8: a replica that is more than an interval behind declines its turn.
func TestLaggingReplicaDeclinesItsTurn(t *testing.T) {
	s := play(t, "new n=4 interval=2", "stop 1", "submit 0 a b c d e f", "run", "mute *->1 BLOCKS", "restart 1", "run in=300ms",
		"retire 0", "submit 0 g", "run", "expect 0,2,3 view=2! decided=7 suspects=0!")
	require.Equal(t, core.CauseBehind, s.hosts[1].causes()[1])
}

// Spec V8: one member that claims to be far ahead cannot make a primary decline.
func TestOneClaimDoesNotMakeAPrimaryDecline(t *testing.T) {
	play(t, "new n=4 byz=3", "byz 3 STATUS decided=1000", "run", "retire 0", "run", "expect 0,1,2 view=1!")
}

// Spec V8: the claim of a silent member is no reason to decline. Replicas 1 and 2 lag, replica 0 is skipped because it
// is down, and replica 3 withholds its votes and declines every turn. If 1 and 2 declined too, no view would wait for a
// timer.
func TestClaimOfASilentMemberSpinsNoViews(t *testing.T) {
	s := play(t, "new n=4 interval=2")
	s.play(t, "mute *->1,2 COMMIT,BLOCKS,CHECKPOINT")
	s.play(t, "mute 1,2->1,2 STATUS")
	s.play(t, "submit 0 a b c d")
	s.play(t, "run in=300ms")
	s.play(t, "unmute")
	s.play(t, "mute *->1,2 COMMIT,BLOCKS,CHECKPOINT")
	s.play(t, "retire 0")
	s.play(t, "run")
	s.play(t, "expect all target=3!")

	s.play(t, "stop 0")
	s.play(t, "retire 3")
	s.play(t, "run in=20s")
	require.Less(t, int(s.hosts[1].core.Status().Target), 40, "more than one view in a timeout floor")

	s.play(t, "unmute")
	s.play(t, "run in=1s")
	s.play(t, "expect 1,2,3 decided=4")
}

// Spec V9: the turn of a member that is down, cannot hear, or is a learner costs no timeout.
func TestSilentMemberIsSkipped(t *testing.T) {
	for name, fault := range map[string][]string{
		"down": {"crash 1"}, "deaf": {"mute *->1 STATUS", "mute *->1 VIEW-CHANGE", "mute *->1 LEAVE"}, "learner": {"crash 1", "wipe 1", "learn 1", "restart 1"},
	} {
		t.Run(name, func(t *testing.T) {
			s := play(t, "new n=7")
			s.play(t, fault...)
			s.play(t, "run in=1s", "retire 0", "submit 2 a", "run", "expect 0,2,3,4,5,6 view=2! decided=1")
			require.Equal(t, core.CauseDown, s.hosts[3].causes()[1])
		})
	}
}

// Spec V9: a primary and its successor that crash together cost one timeout, and not two.
func TestTwoCrashesCostOneTimeout(t *testing.T) {
	play(t, "new n=7", "run in=1s", "crash 0", "crash 1", "submit 2 a", "submit 3 a", "submit 4 a", "run in=600ms", "expect 2,3,4,5,6 view=2! decided=1")
}

// Spec V9: a replica that wrongly takes the next primary for down only sends a SUSPECT, and enters its view with the
// others.
func TestOneWrongBeliefEndsNoView(t *testing.T) {
	play(t, "new n=4", "mute 1->3 STATUS", "mute 1->3 VIEW-CHANGE", "run in=1s", "retire 0", "submit 2 a", "run in=5s",
		"expect all view=1! decided=1", "expect 3 suspects=1!")
}

// Spec V9: a member that answers pings gets a whole timeout for its NEW-VIEW.
func TestAnsweringMemberIsNotSkipped(t *testing.T) {
	play(t, "new n=4", "run in=1s", "mute 1->* VIEW-CHANGE", "mute 1->* NEW-VIEW", "retire 0", "run in=400ms", "expect 0,2,3 target=1! suspects=0!")
}

// Spec V9: a replica that gets no pongs at all blames nobody, so lost pongs cannot make the views spin.
func TestSilenceOfAllSkipsNobody(t *testing.T) {
	play(t, "new n=4", "mute *->* STATUS", "run in=1s", "mute 1->* VIEW-CHANGE", "mute 1->* NEW-VIEW", "crash 0", "restart 0", "run in=400ms",
		"expect 2,3 target=1! suspects=0!")
}

// Spec V9: each epoch begins in view 0, whose primary may have been down for long. That costs no timeout either.
func TestSilentFirstPrimaryOfAnEpochIsSkipped(t *testing.T) {
	s := changing(t, 0, "crash 0", "submit 1,2,3 a", "run in=3s", "change 1 2,2,2,2", "run", "expect 1,2,3 epoch=1! view=0!")
	s.play(t, "submit 1,2,3 b", "run", "expect 1,2,3 view=1! decided=9")
	require.Equal(t, []core.Cause{core.CauseDown}, s.hosts[2].causes())
}

// Spec V8, T8: a primary keeps its last blocks from its two successors, and resigns before they have caught up. That
// does not cancel their terms.
func TestStarvedSuccessorDoesNotDecline(t *testing.T) {
	s := play(t, "new n=7 interval=4")
	s.play(t, "run in=1s")
	s.play(t, "mute 0->1,2 PRE-PREPARE,BODY")
	s.play(t, "mute *->1,2 BLOCKS")
	s.play(t, "submit 0 a b c d e f")
	s.play(t, "run in=600ms")

	s.play(t, "unmute")
	s.play(t, "retire 0")
	s.play(t, "submit 3 g")
	s.play(t, "run in=400ms")

	s.play(t, "expect all view=1! decided=7! backoff=0!")
}

// Spec V8: a replica declines its turn for a lag that dates from a time when it was cut off.
func TestReplicaThatWasCutOffDeclines(t *testing.T) {
	s := play(t, "new n=4 interval=2")
	s.play(t, "run in=1s")
	s.play(t, "cut 0,2,3|1")
	s.play(t, "submit 0 a b c d e f")
	s.play(t, "run in=1s")
	s.play(t, "mute *->1 BLOCKS")
	s.play(t, "heal")
	s.play(t, "run in=600ms")

	s.play(t, "retire 0")
	s.play(t, "run")

	s.play(t, "expect 0,2,3 view=2!")
}

// Spec V8: a replica declines its turn for a lag that has lasted for a whole view.
func TestReplicaThatLagsForAWholeViewDeclines(t *testing.T) {
	s := play(t, "new n=4 interval=2")
	s.play(t, "run in=1s")
	s.play(t, "mute *->2 PRE-PREPARE,BODY,BLOCKS")
	s.play(t, "submit 0 a b c d e f")
	s.play(t, "run in=300ms")
	s.play(t, "retire 0")
	s.play(t, "run in=300ms")

	s.play(t, "retire 1")
	s.play(t, "run")

	s.play(t, "expect 0,1,3 view=3!")
}
