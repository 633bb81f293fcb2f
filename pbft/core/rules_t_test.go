package core_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec T1: replica 1 holds an opening that a newer opening of the same client has made void. That is no longer an
// obligation, so it does not suspect the primary.
func TestOvertakenRequestIsNoObligation(t *testing.T) {
	s := play(t, "new n=4", "mute 1->* REQUESTS", "submit 1 a", "run", "submit 0 a2", "run in=3s decided=1", "run in=3s",
		"expect 1 suspects=0! pending=0!")
	require.EqualValues(t, 0, s.hosts[1].core.Status().View)
}

// Spec T1: an accepted block that is not decided ends the view, even if no client waits for it.
func TestUndecidedBlockIsAnObligation(t *testing.T) {
	play(t, "new n=4 byz=0", "crash 0", "byz 0 propose on=root op=a", "byz 0 PREPARE at=a", "mute *->* COMMIT", "run in=400ms",
		"expect 1,2,3 suspects=0!", "run in=200ms", "expect 1,2,3 suspects=1 view=1")
}

// Spec T1: a block that a view change has abandoned is no obligation in the new view.
func TestAbandonedBlockIsNoObligation(t *testing.T) {
	play(t, "new n=4 byz=0", "crash 0", "mute *->* PREPARE", "byz 0 propose on=root op=a", "byz 0 PREPARE at=a", "run in=600ms",
		"expect 1,2,3 view=1! tip=0!", "unmute", "run in=20s", "expect 1,2,3 view=1! decided=0!")
}

// Spec T1: newer requests do not restart the timer.
func TestNewerRequestsDoNotRestartTheTimer(t *testing.T) {
	play(t, "new n=4 byz=0", "mute *->0 REQUESTS", "submit 1 x", "load 1 every=100ms in=400ms", "expect 1 suspects=0!",
		"submit 1 y", "run in=110ms", "expect 1 suspects=1!")
}

// Spec T1: decisions meet obligations, so an application that executes nothing for a long time causes no view change.
func TestSlowApplicationDeposesNobody(t *testing.T) {
	s := play(t, "new n=4 interval=4", "submit 0 a b")
	for range 40 {
		for _, h := range s.hosts {
			h.turn()
			h.sync()
			h.tick(h.deadline.Sub(h.now))
		}
		for i := range 16 {
			s.deliver(i/4, i%4, anything, false)
		}
	}
	s.play(t, "expect all decided=2 executed=0! suspects=0! view=0!", "run", "expect all executed=2")
}

// Spec T1: a client retries a decided but unexecuted request at all replicas, including some that never received it. It
// becomes no obligation there, and is not proposed again, even after a restart or a view change.
func TestClientsOfSlowApplicationsDeposeNobody(t *testing.T) {
	s := play(t, "new n=4", "busy all", "submit 0 a", "run in=100ms decided=1", "submit all a", "expect all pending=0!",
		"run in=5s", "expect all decided=1! executed=0! suspects=0! view=0!")
	s.play(t, "crash 1", "restart 1", "submit 1 a", "run in=1s", "expect 1 decided=1! executed=0! pending=0! suspects=0!",
		"crash 0", "submit 1 b", "run in=2s decided=2", "submit 1,2,3 a b", "run in=5s", "expect 1,2,3 decided=2! view=1!",
		"busy all", "run", "expect 1,2,3 executed=2!")
}

// Spec T1: the backups have executed a checkpoint before the primary, so only the primary's window is full. They excuse
// it only while they have blocks left to execute, because a faulty primary could make the same claim.
func TestSlowPrimaryHasItsOwnWindow(t *testing.T) {
	s := play(t, "new n=4 interval=2 window=2", "busy 0", "submit 0 a b", "run", "expect 1,2,3 stable=2!", "expect 0 decided=2! stable=0!",
		"busy 1,2,3", "submit 0 c d", "run", "expect 1,2,3 decided=4! executed=2!")
	s.play(t, "submit all e", "run in=5s", "expect all decided=4! suspects=0! view=0!")
	s.play(t, "busy 1,2,3", "run", "expect 1,2,3 executed=4!", "run in=400ms", "expect all suspects=0!",
		"run in=300ms", "expect 1,2,3 view=1")
}

// Spec T1: the primary is not suspected while the window is full, even if this replica has pulled those blocks and not
// accepted them.
func TestPulledBlocksFillTheWindow(t *testing.T) {
	play(t, "new n=4 interval=4", "busy all", "mute 0->3 BODY", "submit 0 a b c d e f g h", "run in=2s", "expect all decided=8!", "expect 3 tip=0!",
		"submit 3 x", "run in=5s", "expect all suspects=0! view=0! decided=8!")
}

// Spec T1: the primary has executed a newer opening of a client, which ended the session of its request. Backups that
// have yet to execute that opening do not suspect it.
func TestRequestsOfAnEndedSessionAreNoObligation(t *testing.T) {
	s := play(t, "new n=4", "submit 0 a", "run", "expect all executed=1!", "busy 1,2,3", "submit 0 a2", "run", "expect 0 executed=2!", "expect 1,2,3 decided=2! executed=1!")
	for i := range 4 {
		s.operate(i, "a", message.SessionID{Seq: 1}, 1)
	}
	s.play(t, "run in=5s", "expect all suspects=0! view=0! decided=2!", "busy 1,2,3", "run in=1s", "expect all executed=2! pending=0! suspects=0!")
}

// Spec T1, T8: a stale opening ends no session and does not excuse the primary. Otherwise a primary could censor a
// client by ordering its old opening repeatedly.
func TestOldOpeningsExcuseNobody(t *testing.T) {
	for _, filler := range []string{"b", "a"} {
		s := play(t, "new n=4 interval=64 byz=0 term=2s overstay=0", "byz 0 propose on=root op=b", "byz 0 propose on=b op=a", "byz 0 PREPARE at=a", "run", "expect 1,2,3 executed=2!",
			"busy 1,2,3", "mute *->0 REQUESTS")
		for i := 1; i < 4; i++ {
			s.operate(i, "a", message.SessionID{Seq: 2}, 1)
		}
		for i, last := 0, "a"; i < 30; i++ {
			next := filler + strings.Repeat("'", i+1)
			s.play(t, fmt.Sprintf("byz 0 propose on=%s op=%s", last, filler), "byz 0 PREPARE at="+next, "run in=110ms")
			last = next
			for _, h := range s.hosts[1:] { // the backups stay one block behind
				if len(h.run) > 1 {
					h.core.Executed(h.now, h.apply(&h.run[0]))
					h.run = h.run[1:]
				}
			}
		}
		require.NotZero(t, s.hosts[1].core.Status().View, filler)
	}
}

// Spec T10: only the primary's application is slow. The primary proposes operations of a session whose opening it has
// decided but not executed, and the client's next opening too, so it keeps its view.
func TestSlowPrimaryServesNewSessions(t *testing.T) {
	s := play(t, "new n=4", "busy 0", "submit 0 a", "run in=1s decided=1", "expect 1,2,3 executed=1")
	s.operate(1, "a", message.SessionID{Seq: 1}, 1)
	s.play(t, "run in=100ms decided=2", "expect 0 executed=0! pending=0!", "submit 1 a2", "run in=100ms decided=3")
	s.operate(1, "a2", message.SessionID{Seq: 3}, 1)
	s.play(t, "run in=100ms decided=4", "run in=5s", "expect all suspects=0! view=0! decided=4!", "busy 0", "run", "expect all executed=4")
}

// Spec T10: such an operation is also proposed if it reaches the primary before the opening is decided there, or if a
// view change abandons its block.
func TestEarlyOperations(t *testing.T) {
	s := play(t, "new n=4", "busy 0", "busy 1", "mute 2,3->0 COMMIT", "submit 0 a", "run", "expect 2 executed=1", "expect 0 decided=0!")
	s.operate(0, "a", message.SessionID{Seq: 1}, 1)
	s.play(t, "unmute", "run in=2s decided=2", "expect all view=0! suspects=0!", "expect 0,1 executed=0!")

	s = play(t, "new n=4", "busy 1", "submit 0 a", "run in=1s decided=1", "mute 0->2,3", "mute 1->2,3 BLOCKS")
	for i := range 4 {
		s.operate(i, "a", message.SessionID{Seq: 1}, 1)
	}
	s.play(t, "run in=100ms", "expect 1 tip=2! decided=1!", "crash 0", "run in=3s who=1,2,3 decided=2", "expect 1 executed=0! pending=0! view=1!", "busy 1", "run", "expect 1 executed=2")
}

// Spec T10: a faulty replica fills the slow primary's list with requests of sessions that nobody has opened. A request
// whose opening is decided is still admitted.
func TestJunkTakesNoRoomFromNewSessions(t *testing.T) {
	s := play(t, "new n=4 byz=3", "busy 0", "submit 0 a", "run", "expect 1 executed=1", "expect 0 decided=1 executed=0!")
	var junk []message.Request
	for n := range uint64(300) {
		junk = append(junk, s.operation("z", message.SessionID{Seq: 9}, n+1))
	}
	s.receive(3, 0, &message.Requests{List: junk})
	s.operate(0, "a", message.SessionID{Seq: 1}, 1)
	s.play(t, "run", "expect 1 executed=2 view=0!")
}

// Spec T9: a client has used up its share of the primary's pool. The primary still admits four overdue requests from
// each member, and proposes them first.
func TestOverdueRequestsGoFirst(t *testing.T) {
	s := play(t, "new n=4 interval=16 requests=2", "submit 0 a", "run", "crash 3")
	h, id := s.hosts[0], message.SessionID{Seq: 1}
	pass := func(from int, number uint64, overdue bool) {
		r := s.operation("a", id, number)
		v, err := s.door.Verify(message.ReplicaID(from), &message.Requests{List: []message.Request{r}, Overdue: overdue})
		require.NoError(t, err)
		h.core.Step(h.now, v)
	}
	for number := uint64(1); number <= 3; number++ {
		pass(1, number, false)
	}
	require.Equal(t, 2, h.core.Footprint().Requests, "the third has no room")
	for number := uint64(3); number <= 9; number++ {
		pass(1, number, true)
	}
	pass(1, 2, true)
	pass(2, 10, true)
	require.Equal(t, 2+4+1, h.core.Footprint().Requests)
	f := h.core.Footprint()
	require.NoError(t, f.Within(s.cfg, 4))
	var order []uint64
	h.turn()
	for _, m := range s.links[0][1] {
		if b, ok := m.(*message.Body); ok {
			for i := range b.Payload.Requests {
				order = append(order, b.Payload.Requests[i].Number)
			}
		}
	}
	require.Equal(t, []uint64{3, 4, 5, 6, 10, 1, 2}, order)
	s.play(t, "run", "expect 0,1,2 view=0!")
	pass(1, 11, true)
	require.Equal(t, 1, h.core.Footprint().Requests, "those that were decided are none any more")

	_, err := s.door.VerifyClient(s.operation("a", id, 1).Client, &message.Requests{List: []message.Request{s.operation("a", id, 1)}, Overdue: true})
	require.ErrorIs(t, err, message.ErrSender, "a client waits for nobody")
}

// Spec T1: the primary is not suspected for a request while the window is full and waits for a checkpoint.
func TestNoObligationWithoutRoom(t *testing.T) {
	play(t, "new n=4 interval=2", "mute *->* CHECKPOINT", "submit 1 a b c d e", "run in=5s", "expect all decided=4! suspects=0! view=0!", "unmute",
		"run in=1s decided=5")
}

// Spec T8: execution is slower than agreement, so the window is full again and again. A primary that omits one client's
// request is still replaced.
func TestFullWindowsDoNotHideACensor(t *testing.T) {
	s := play(t, "new n=4 interval=1 term=2s overstay=0")
	s.play(t, "mute *->0 REQUESTS")
	s.play(t, "submit 1 x")

	for i := range 8 {
		s.play(t, fmt.Sprintf("submit 0 a%d b%d c%d", i+1, i+1, i+1))
		s.play(t, "busy all")
		s.play(t, "run in=400ms")
		s.play(t, "busy all")
		s.play(t, "run in=10ms")
	}

	s.play(t, "expect 1,2,3 view=1! decided=25!")
}

// Spec T1: the primary omits an operation of client a, and orders one of client b with a's session and number. That
// does not meet the obligation.
func TestAnothersNumberMeetsNothing(t *testing.T) {
	s := play(t, "new n=4 interval=64 byz=0", "crash 0", "byz 0 propose on=root op=a", "byz 0 PREPARE at=a", "byz 0 propose on=a op=b", "byz 0 PREPARE at=b",
		"run", "expect 1,2,3 executed=2")
	for i, last := 0, "b"; i < 4; i++ {
		for to := 1; to < 4; to++ {
			s.operate(to, "a", message.SessionID{Seq: 1}, 1)
		}
		s.play(t, "run in=10ms", "byz 0 propose session=1 op=b on="+last)
		last = "b" + strings.Repeat("'", i+1)
		s.play(t, "byz 0 PREPARE at="+last, "run in=190ms")
	}
	s.play(t, "expect 1,2,3 pending=1!")
	s.play(t, "run in=400ms")
	s.play(t, "expect 1,2,3 suspects=1 view=1")
}

// Spec T1: the others decided the older of two requests long ago. The timer for the newer one starts only when this
// replica has caught up.
func TestWhoCatchesUpJudgesFromThen(t *testing.T) {
	play(t, "new n=4 byz=0", "mute *->0 REQUESTS", "mute 1->2,3 REQUESTS", "mute 0,2,3->1 COMMIT,BLOCKS", "submit 1 x", "submit 1 y", "submit 0 x",
		"run in=2s", "expect 2,3 decided=1", "expect 1 decided=0! suspects=0!", "unmute", "mute *->0 REQUESTS", "mute 1->2,3 REQUESTS",
		"run in=1s who=1 decided=1", "run in=450ms", "expect 1 suspects=0!", "run in=60ms", "expect 1 suspects=1!")
}

// Spec T9: a request is forwarded to the primary on arrival and in each new view, and to all members after each half
// timeout, even during a view change.
func TestRequestsAreForwardedAgain(t *testing.T) {
	s := play(t, "new n=7", "crash 0", "crash 1", "mute *->2 REQUESTS")
	s.play(t, "submit 4 x")
	s.play(t, "run in=3s who=2,3,4,5,6 view=2")
	toPrimary, toAll := map[message.ReplicaID]int{}, 0
	for _, o := range s.hosts[4].sent {
		if o.Msg.Kind() != message.KindRequests {
			continue
		}
		if o.All {
			toAll++
		} else if !o.Msg.(*message.Requests).Overdue {
			toPrimary[o.To]++
		}
	}
	require.GreaterOrEqual(t, toAll, 3)
	require.Equal(t, 1, toPrimary[0], "on arrival")
	require.Equal(t, 1, toPrimary[2], "on entry of view 2")
}

// Spec T10, D1: a full pool rejects a client's request as busy.
func TestFullPoolIsBusy(t *testing.T) {
	cfg := core.Config{Interval: 4, PoolRequests: 2}
	w := newWorld(cfg, 1, 1, 1, 1)
	for _, name := range []string{"a", "b", "c"} {
		w.hosts[1].submit(name)
	}
	o := w.hosts[1].core.Output()
	require.Len(t, o.Busy, 1)
	require.Equal(t, w.names.request(w, "c").Client, o.Busy[0].Client)
	require.Equal(t, 2, w.hosts[1].core.Status().Pending)
}

// Spec T10: in a backlogged pool, each client is admitted up to an equal share. The first client cannot lock the others
// out.
func TestRoomIsShared(t *testing.T) {
	s := play(t, "new n=4 interval=16 requests=4096", "submit 0 a b c", "run", "mute 1->*")
	busy := func(client string, seq message.Seq, from, to uint64) int {
		for i := from; i <= to; i++ {
			s.operate(1, client, message.SessionID{Seq: seq}, i)
		}
		return len(s.hosts[1].core.Output().Busy)
	}
	require.Zero(t, busy("a", 1, 1, 1000))
	require.Equal(t, 600-512, busy("b", 2, 1, 600), "half is taken")
	require.Equal(t, 24, busy("a", 1, 1001, 1024))
	require.Equal(t, 600-342, busy("c", 3, 1, 600), "a third")
	require.Zero(t, busy("b", 2, 1, 512), "what is known needs no room")
}

// Spec T10: the primary serves clients round-robin, so one with many requests does not delay one with few. The test
// uses operations, because a client has at most one pending opening.
func TestTurnsOverClients(t *testing.T) {
	s := play(t, "new n=4 interval=16 window=1", "submit 0 a b", "run", "submit 0 z", "turn 0")
	for i := range 5 {
		s.operate(0, "a", message.SessionID{Seq: 1}, uint64(i+1))
	}
	s.operate(0, "b", message.SessionID{Seq: 2}, 1)
	s.play(t, "run", "expect all decided=9")
	blocks := s.hosts[1].written(core.RecordBlock)
	require.Equal(t, "b", s.names.clients[blocks[4].Block.Payload.Requests[0].Client], "a's first, then b's")
}

// Spec T10: the round-robin order is the order in which the clients arrived, so proposals are deterministic.
func TestTurnsGoInOrder(t *testing.T) {
	for range 20 { // the order of a small map is sometimes the right one by chance
		s := play(t, "new n=4 interval=16 batch=16", "submit 0 a b c d e f g h", "turn 0")
		require.Equal(t, "a+b+c+d+e+f+g+h", s.digest(s.hosts[0].core.Status().Tip.Chain))
	}
}

// Spec T9: the primary sends its resignation only to replica 1 and fails. Replica 1 restarts in the middle of the view
// change, and a request that it receives then is still decided.
func TestRequestsOutsideAnyView(t *testing.T) {
	s := play(t, "new n=4", "crash 0", "restart 0", "mute 0->2,3", "mute 1->2,3", "run", "crash 0", "expect 1 target=1! view=0!", "expect 2,3 target=0!",
		"crash 1", "restart 1", "mute 1->* LEAVE", "submit 1 x")
	s.play(t, "unmute", "mute 1->* LEAVE", "run in=10s", "expect 1,2,3 decided=1")
}

// Spec T1: a client sends the primary a newer opening than it sends the backups. The older opening ceases to be an
// obligation, or else two messages could depose a correct primary.
func TestClientOfTwoNoncesDeposesNobody(t *testing.T) {
	play(t, "new n=4", "submit 0 a2", "submit 1,2,3 a", "run in=3s", "expect all decided=1 view=0!")
}

// Spec T9: a faulty replica forwards a request to only one backup, which passes it on to all. Otherwise that backup
// would suspect every primary, and form a weak quorum with the faulty replica.
func TestLoneRequestBecomesCommon(t *testing.T) {
	s := play(t, "new n=4 byz=3", "mute 3->*")
	r := s.names.request(s.world, "a")
	s.receive(3, 1, &message.Requests{List: []message.Request{r}})
	s.play(t, "run in=1s who=0,1,2 decided=1", "expect 0,1,2 view=0!")
}

// Spec T2: round trips are measured even if they are longer than the time between two pings.
func TestRoundTripsLongerThanAPing(t *testing.T) {
	s := play(t, "new n=4", "drop *->*")
	for range 6 {
		s.play(t, "tick 0", "turn 0", "sync 0", "drop *->*")
	}
	for from := 1; from < 4; from++ {
		s.receive(from, 0, &message.Status{Echo: 3})
	}
	s.play(t, "tick 0")
	require.Greater(t, s.hosts[0].core.Status().Timeout, 500*clock.Millisecond)
}

// Spec T2, T5: a pong that waited while this process was paused does not count as a long round trip.
func TestOwnPauseIsNoRoundTrip(t *testing.T) {
	s := play(t, "new n=4", "run in=1s", "tick 0", "turn 0", "sync 0", "deliver 0->*", "turn 1,2,3", "sync 1,2,3")
	before := s.hosts[0].core.Status().Timeout
	h := s.hosts[0]
	h.now = h.now.Add(2 * clock.Second) // nobody ticks it meanwhile
	s.play(t, "deliver *->0", "tick 0", "turn 0", "tick 0")
	require.Equal(t, before, h.core.Status().Timeout)
}
