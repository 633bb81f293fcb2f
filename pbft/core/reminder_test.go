package core_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// takeReports returns the requests that a replica has sent as overdue since the last call, such as "x to 0" or "x to
// all".
func (h *host) takeReports() (list []string) {
	for _, o := range h.sent {
		m, ok := o.Msg.(*message.Requests)
		if !ok || !m.Overdue {
			continue
		}
		to := fmt.Sprint(o.To)
		if o.All {
			to = "all"
		}
		for i := range m.List {
			list = append(list, h.w.names.clients[m.List[i].Client]+" to "+to)
		}
	}
	h.sent = nil
	return list
}

// Spec T9: while blocks are decided, the oldest request goes to the primary alone, once in each half timeout.
func TestOldestRequestBecomesOverdue(t *testing.T) {
	s := play(t, "new n=4")
	s.play(t, "mute 1->* REQUESTS")
	s.play(t, "submit 1 x y")

	s.play(t, "load 0 every=80ms in=240ms")
	require.Empty(t, s.hosts[1].takeReports())

	s.play(t, "load 0 every=80ms in=320ms")
	require.Equal(t, []string{"x to 0", "x to 0"}, s.hosts[1].takeReports())
}

// Spec T9: the half timeout counts from when a request becomes the oldest.
func TestNextRequestGetsItsOwnHalfTimeout(t *testing.T) {
	s := play(t, "new n=4")
	s.play(t, "mute 1->* REQUESTS")
	s.play(t, "submit 1 x y")
	s.play(t, "run in=200ms")

	s.play(t, "submit 0 x")
	s.play(t, "run in=240ms")
	require.Empty(t, s.hosts[1].takeReports())

	s.play(t, "run in=20ms")
	require.Equal(t, []string{"y to all"}, s.hosts[1].takeReports(), "nothing is in flight or was decided")
}

// Spec T9: a block in flight makes witnesses unnecessary, until the replica suspects the primary. The primary needs no
// report of a request in that block.
func TestBlockInFlightDefersTheBroadcast(t *testing.T) {
	for proposed, want := range map[string][]string{"a": {"x to 0"}, "x": nil} {
		r := newLone(t, 4, 1)
		r.submit("x")
		r.receiveProposal(r.block(0, r.root(), proposed))

		r.letPass(490 * clock.Millisecond)
		require.Equal(t, want, r.takeReports())

		r.letPass(300 * clock.Millisecond)
		require.Contains(t, r.takeReports(), "x to all")
	}
}

// Spec T9, T8: a replica that suspects an overstaying primary broadcasts its request, although blocks are decided.
func TestOverstayingPrimaryGetsWitnesses(t *testing.T) {
	s := play(t, "new n=4 term=2s overstay=0,2,3")
	s.play(t, "mute *->0 REQUESTS")
	s.play(t, "relay 1 x")

	s.play(t, "load 0 every=100ms in=2900ms")
	s.play(t, "expect 2,3 pending=0!")

	s.play(t, "load 0 every=100ms in=400ms")
	s.play(t, "expect 2,3 pending=1!")
}

// Spec T9: a request that has outlasted a view is broadcast, although blocks are decided.
func TestInheritedRequestGetsWitnesses(t *testing.T) {
	s := play(t, "new n=4 byz=0,3")
	s.play(t, "mute 2->* REQUESTS")
	s.play(t, "submit 2 x")
	s.forceView(t, "1")

	s.play(t, "load 1 every=100ms in=300ms")

	require.Equal(t, []string{"x to all"}, s.hosts[2].takeReports())
}

// Spec T9: requests that were lost with the oldest one are forwarded again with it.
func TestLostRequestsFollowTheOverdueOne(t *testing.T) {
	s := play(t, "new n=4")
	s.play(t, "lose 1->0 REQUESTS")
	s.play(t, "submit 1 x y z")

	s.play(t, "run in=240ms")
	s.play(t, "expect all decided=0!")

	s.play(t, "run in=20ms")
	s.play(t, "expect all decided=3!")
}
