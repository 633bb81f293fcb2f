package core_test

import (
	"testing"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// withholdBlocks has primary 0 decide two blocks whose bodies do not reach one replica. It then resigns, and votes no
// more.
func withholdBlocks(t *testing.T, victim string) *script {
	s := play(t, "new n=4 term=6s", "run in=1s")
	s.play(t, "mute *->"+victim+" BODY,BLOCKS")
	s.play(t, "submit 0 a b", "run")
	s.play(t, "mute 0->* PREPARE,COMMIT")
	s.play(t, "retire 0", "run")
	s.play(t, "relay 1,2,3 c")
	return s
}

// Spec T1: a view does not time out while its primary or a needed backup pulls the inherited blocks.
func TestViewWaitsForInheritedBlocks(t *testing.T) {
	for _, victim := range []string{"1", "2"} {
		s := withholdBlocks(t, victim)

		s.play(t, "run in=3s")
		s.play(t, "unmute", "run in=1s")

		s.play(t, "expect 1,2,3 view=1! suspects=0! decided=3")
	}
}

// Spec T11: the backups' own clients do not wait for a starved successor. Its record then protects the next primary.
func TestStarvedSuccessorCostsOneView(t *testing.T) {
	s := withholdBlocks(t, "1")

	s.play(t, "submit 0,2,3 d", "run in=1500ms")
	s.play(t, "expect 2,3 target=1! suspects=0!")

	s.play(t, "run in=5s")
	s.play(t, "expect 2,3 view=2! target=2!")
}

// Spec T1, T8: the term bounds that wait.
func TestWaitForInheritedBlocksEndsWithTheTerm(t *testing.T) {
	s := withholdBlocks(t, "2")

	s.play(t, "run in=7s")

	s.play(t, "expect 1,2,3 target=2")
}

// Spec T1: nobody waits for a voter that has crashed.
func TestNoWaitForASilentVoter(t *testing.T) {
	s := withholdBlocks(t, "2")

	s.play(t, "crash 2", "run in=1500ms")

	s.play(t, "expect 1,3 target=2")
}

// Spec T1: nobody waits for a primary that lacks the base because its application hangs.
func TestNoWaitForAFullWindow(t *testing.T) {
	s := play(t, "new n=4 interval=2", "run in=1s")
	s.play(t, "busy 1")
	s.play(t, "load 0 every=50ms in=400ms")
	s.play(t, "retire 0", "run")
	s.play(t, "expect 2,3 view=1!")

	s.play(t, "submit 2,3 a", "run in=1500ms")

	s.play(t, "expect 2,3 view=2! decided=9")
}

// returnWithoutBlocks has the last of n replicas return in view 1. It gets no blocks.
func returnWithoutBlocks(t *testing.T, n, last string) *script {
	s := play(t, "new term=30s n="+n, "run in=1s")
	s.play(t, "crash "+last)
	s.play(t, "submit 0 a b", "run in=1s")
	s.play(t, "crash 0", "restart 0", "run in=1s")
	s.play(t, "mute *->"+last+" BODY,BLOCKS", "restart "+last, "run in=1s")
	s.play(t, "expect all view=1!")
	return s
}

// Spec T1: if no voter is mute, a new view would not help, so the view waits for a needed backup that catches up.
func TestViewWaitsForANeededLatecomer(t *testing.T) {
	s := returnWithoutBlocks(t, "4", "3")

	s.play(t, "crash 0")
	s.play(t, "submit 1,2 c", "run in=3s")

	s.play(t, "expect 1,2 target=1! decided=2!")
}

// Spec T1, R2: a member that catches up does not delay the view change that restores a mute voter, even if that voter
// was the last primary.
func TestNoWaitForALatecomerBesideAMuteVoter(t *testing.T) {
	for _, backup := range []string{"0", "2"} {
		s := returnWithoutBlocks(t, "4", "3")

		s.play(t, "crash "+backup, "restart "+backup)
		s.play(t, "submit 0,1,2 c", "run in=1s")

		s.play(t, "expect 0,1,2 view=2! decided=3")
	}
}

// Spec T1: a member that catches up is no excuse for a primary that proposes nothing.
func TestLatecomerDoesNotShieldAStuckPrimary(t *testing.T) {
	s := returnWithoutBlocks(t, "7", "6")

	s.play(t, "mute 1->* PRE-PREPARE,BODY,PREPARE,BLOCKS")
	s.play(t, "submit 0,2,3,4,5 c", "run in=1s")

	s.play(t, "expect 0,2,3,4,5 view=2! decided=3")
}

// claimMute has a replica say in each status that it is mute.
func (s *script) claimMute(id int) {
	s.mute = append(s.mute, func(from, _ int, m message.Message) bool {
		if status, ok := m.(*message.Status); ok && from == id {
			status.Mute = true
		}
		return false
	})
}

// Spec T1: a primary that has withheld blocks cannot end its successor's view by claiming to be mute.
func TestLastPrimaryGainsNothingByClaimingToBeMute(t *testing.T) {
	s := withholdBlocks(t, "2")

	s.claimMute(0)
	s.play(t, "run in=3s")

	s.play(t, "expect 1,2,3 view=1! suspects=0!")
}

// Spec T1: if another member is mute, either that is true or the last primary has withheld nothing. A false report of
// missing blocks then delays no view change.
func TestAnotherMuteVoterEndsTheWait(t *testing.T) {
	s := withholdBlocks(t, "2")

	s.claimMute(3)
	s.play(t, "run in=1500ms")

	s.play(t, "expect 1,2,3 target=2")
}

// hideCertificate leaves replica 3 as the only one with a PC, whose block does not reach the next primary. Primary 0
// crashes, so the NEW-VIEW needs that block.
func hideCertificate(t *testing.T) *script {
	s := play(t, "new n=4 term=10s", "run in=1s")
	s.play(t, "mute *->1 BODY,BLOCKS,PREPARE")
	s.play(t, "mute 3->2 PREPARE,BLOCKS")
	s.play(t, "submit 0 a", "run")
	s.play(t, "crash 0", "run in=1s target=1 who=1,2,3")
	return s
}

// Spec V6, T8: the NEW-VIEW timer waits for a primary that pulls blocks, at the expense of its term.
func TestNewViewBorrowsFromTheTerm(t *testing.T) {
	s := hideCertificate(t)

	s.play(t, "run in=4s")
	s.play(t, "expect 1,2,3 view=0! target=1!")

	s.play(t, "unmute", "load 2 every=500ms in=5s")
	s.play(t, "expect 1,2,3 view=1!")

	s.play(t, "load 2 every=500ms in=3s")
	s.play(t, "expect 1,2,3 view=2! slow=0!")
}

// Spec V6: that wait ends within the term, and takes nothing from the next one.
func TestWaitForANewViewIsBounded(t *testing.T) {
	s := hideCertificate(t)

	s.play(t, "run in=10s view=2 who=2,3")
	s.play(t, "unmute", "load 2 every=1s in=9s")

	s.play(t, "expect 1,2,3 target=2!")
}
