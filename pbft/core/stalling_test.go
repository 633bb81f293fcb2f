package core_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// orderAhead has primary 0 order an opening of a new client every 50 ms, while the backups execute one block behind.
func (s *script) orderAhead(t *testing.T, blocks int) {
	for range blocks {
		s.loads++
		s.play(t, fmt.Sprintf("submit 0 invented%d", s.loads), "run in=50ms")
		for _, h := range s.hosts[1:] {
			for len(h.run) > 1 {
				h.core.Executed(h.now, h.apply(&h.run[0]))
				h.run = h.run[1:]
			}
		}
	}
}

// Spec T1: an opening is always decided and not executed. That restarts the timer of no request that depends on others,
// so the primary that omits the request is suspected after one timeout.
func TestUnexecutedOpeningsRestartNoTimer(t *testing.T) {
	for name, submit := range map[string]func(*script){
		"change": func(s *script) { s.play(t, "change 1,2,3 1,1,1,1,0") },
		"tick":   func(s *script) { s.submitTick(1, 1, 2, 3) },
	} {
		s := play(t, "new n=4 level=1 interval=64 byz=0", "epochs spare=1", "run in=1s", "busy 1,2,3", "mute *->0 REQUESTS")
		submit(s)

		s.orderAhead(t, 14)

		require.EqualValues(t, 1, s.hosts[1].core.Status().View, name)
	}
}

// Spec T1: a change waits for one older obligation, however many there are and however slowly the primary meets them.
func TestChangePassesOlderObligations(t *testing.T) {
	s := play(t, "new n=4 level=1 interval=64 byz=0", "epochs spare=1", "run in=1s", "mute *->0 REQUESTS", "submit 1 a b c d e f")
	s.play(t, "change 1 1,1,1,1,0", "mute 1->* REQUESTS", "run in=200ms")

	s.play(t, "submit 0 a", "run in=300ms", "submit 0 b", "run in=150ms", "expect 1 suspects=0!", "submit 0 c", "run in=100ms")

	s.play(t, "expect 1 suspects=1")
}

// Spec T1, F3: a faulty member submits one level request after another, and the primary lets each lapse just in time.
// The timer still comes to the request that the primary omits.
func TestLapsingRequestsDoNotKeepTheTimer(t *testing.T) {
	s := play(t, "new n=4 interval=64 byz=0", "mute 1->* REQUESTS", "mute 1->* STATUS")
	s.submitLevel(1, 1)
	s.play(t, "submit 1 x")
	for i := range uint64(4) {
		s.submitLevel(1, i+2)
		s.play(t, "run in=300ms", fmt.Sprintf("submit 0 a%d", i+1), "run")
	}

	s.play(t, "expect 1 suspects=1")
}

// Spec T1, F3: of several level requests, the timer runs for the one that lasts longest.
func TestLongestLevelRequestIsUrgent(t *testing.T) {
	s := play(t, "new n=4 interval=64 byz=0", "mute 1->* REQUESTS", "submit 1 a")
	for _, until := range []uint64{3, 100, 2} {
		s.submitLevel(1, until)
	}

	s.play(t, "submit 0 a", "run in=300ms", "submit 0 b", "run in=150ms", "expect 1 suspects=0!", "run in=100ms")

	s.play(t, "expect 1 suspects=1")
}

// Spec T3: view 1 decides a block, but not the request that replica 2 held on entering it. The timeout doubles.
func TestViewThatOmitsARequestIsNoProgress(t *testing.T) {
	for request, backoff := range map[string]int{"omitted": 1, "served": 0} {
		s := play(t, "new n=4 byz=0,3", "mute *->* REQUESTS", "submit 2 "+request, "byz 0 VIEW-CHANGE view=1", "byz 3 VIEW-CHANGE view=1", "run")
		s.play(t, "submit 1 served", "run", "expect 2 view=1! decided=1!")

		s.play(t, "byz 0 VIEW-CHANGE view=2", "byz 3 VIEW-CHANGE view=2", "run")

		require.Equal(t, backoff, s.hosts[2].core.Status().Backoff, request)
	}
}

// Spec G5: the primary proposes each block that ends the epoch well within a timeout, but not a window of them.
func TestFillerBlocksShareATimeout(t *testing.T) {
	s := play(t, "new n=4 level=1 interval=16 window=8 byz=0", "epochs spare=1", "run in=1s", "busy 0", "change 0 1,1,1,1,0", "run")
	s.play(t, "expect 1,2,3 executed=1!") // the primary has not executed the change, and so proposes no filler

	s.play(t, "load 0 every=200ms in=400ms", "expect 1,2,3 decided=3! suspects=0!", "load 0 every=200ms in=200ms")

	require.NotZero(t, s.hosts[1].core.Status().Stats.Suspects)
}

// Spec G5: requests wait for the primary's links. It proposes as many as its limit allows and fills the rest of the
// window, so that slow links do not cost it the view.
func TestBusyPrimaryFillsTheWindow(t *testing.T) {
	s := play(t, "new n=4 level=1 interval=16 window=8 bytes=1", "epochs spare=1", "run in=1s", "change 0 1,1,1,1,0", "turn 0", "busy 0", "run")

	s.play(t, "busy 0", "execute 0", "submit 0 a b c", "turn 0")

	s.play(t, "expect 0 decided=1! tip=9!")
}

// Spec T1: the primary claims that it has no stable checkpoint, so that its window ends at each block that it proposes.
// The backups always have a block to execute, and still suspect it after one timeout.
func TestFeignedFullWindowExcusesNothing(t *testing.T) {
	s := play(t, "new n=4 interval=16 byz=0", "load 0 blocks=33 every=1s in=1s", "expect all stable=32!", "busy 1,2,3", "mute 0->* STATUS", "mute *->0 REQUESTS")
	s.play(t, "submit 1,2,3 x")

	for range 7 {
		for to := 1; to < 4; to++ {
			s.receive(0, to, &message.Status{Echo: 1})
		}
		s.orderAhead(t, 1)
		s.play(t, "run in=70ms")
	}

	s.play(t, "expect 1,2,3 view=1")
}

// Spec T1: each view ends sooner than half of replica 2's timeout. It still broadcasts its request, so that the others
// hold it too when they enter the next view.
func TestRequestSpreadsAcrossShortViews(t *testing.T) {
	s := play(t, "new n=4 byz=0,3 floor=8s cap=8s", "mute *->* REQUESTS", "submit 2 x", "run in=3s")

	s.play(t, "byz 0 VIEW-CHANGE view=1", "byz 3 VIEW-CHANGE view=1", "run in=1100ms", "expect 2 view=1!")

	require.True(t, slices.ContainsFunc(s.hosts[2].sent, func(o core.Outgoing) bool {
		m, ok := o.Msg.(*message.Requests)
		return ok && o.All && m.Overdue
	}))
}

// Spec T1, F3: the primary's own level request lasts longest, and so is the urgent one. Ordering an opening with the
// same key and number does not meet it, or the primary could take every turn from the requests of correct members.
func TestOpeningDoesNotMeetTheUrgentRequest(t *testing.T) {
	s := play(t, "new n=4 interval=64 byz=0", "mute 1->* REQUESTS", "submit 1 a b c d")
	s.submitLevel(1, 100)
	key := s.hosts[0].signer

	for i, older := range "abc" {
		var list []message.Request
		for member := range s.hosts {
			list = append(list, s.statement(member, message.Statement{Kind: message.StatementConfirms, Level: 1, Number: uint64(101 + i)}))
		}
		decoy := message.LevelRequest(key.Public(), list)
		opening := message.Request{Type: message.RequestOpen, Client: decoy.Client, Number: decoy.Number}
		s.check(s.door.SignRequest(key, &decoy))
		s.check(s.door.SignRequest(key, &opening))
		s.receive(0, 1, &message.Requests{List: []message.Request{decoy}})
		s.hosts[0].core.Fill(s.hosts[0].core.Status().Decided.Seq+1, &opening)
		s.play(t, "run", "submit 0 "+string(older), "run in=300ms")
	}

	require.NotZero(t, s.hosts[1].core.Status().Stats.Suspects)
}

// Spec T3: a request that times out while blocks are decided may have been waiting for the primary's link, so the next
// primary gets twice the time. One that follows a silent primary does not.
func TestOvertakenRequestRaisesTheBackoff(t *testing.T) {
	for blocks, factor := range map[int]int{0: 1, 4: 2} {
		s := play(t, "new n=4 interval=64 byz=0")
		s.play(t, "submit 0 first", "run in=1s")
		before := s.hosts[2].core.Status().Timeout
		s.play(t, "mute *->0 REQUESTS", "submit 1,2,3 omitted")

		s.orderAhead(t, blocks)
		s.play(t, "run in=1s")

		after := s.hosts[2].core.Status()
		require.EqualValues(t, 1, after.View)
		require.EqualValues(t, factor, after.Timeout/before)
	}
}
