package pool

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// submit gives the pool an operation of the replica itself.
func submit(p *fixture) *pending {
	r := operationOf(0, 1, 0)
	r.Client = p.Members.At(p.Self).Key
	return p.add(r, ownLink, true, p.Now)
}

// untilComplaint returns when the replica complains, or 0 if it does not within a minute. So many peers keep sending statuses.
func untilComplaint(p *fixture, heard int) clock.Duration {
	for waited := clock.Duration(0); waited < 60*clock.Second; waited += msec {
		for i := range heard {
			p.peers.OnStatus(i, new(message.Status))
		}
		if p.Complain() {
			return waited
		}
		p.Now = p.Now.Add(msec)
	}
	return 0
}

// Spec T13: the first allowance is a timeout, and a floor of lateness follows. A block that only this replica has is no excuse.
func TestMemberComplainsOfItsOldestRequest(t *testing.T) {
	for _, block := range []message.Seq{0, 1} {
		p := newPool(t, 4, 3)
		x := submit(p)
		if block > 0 {
			x.block = block
			p.dequeue(x)
		}

		require.Equal(t, 2*p.Floor+msec, untilComplaint(p, 2))
		toAll, _ := takeRequests(p)
		require.Equal(t, 1, toAll)
	}
}

func TestCutOffMemberDoesNotComplain(t *testing.T) {
	p := newPool(t, 4, 3)
	submit(p)

	require.Zero(t, untilComplaint(p, 1))
}

func TestLateNewViewRaisesNoAllowance(t *testing.T) {
	p := newPool(t, 4, 3)
	submit(p)
	p.Now = p.Now.Add(100 * msec)
	p.Restart(true)
	p.Now = p.Now.Add(400 * msec)
	p.Restart(false)
	p.OnEntered(false)

	require.InDelta(t, 200*msec+p.Floor/8+p.Floor, untilComplaint(p, 2), float64(2*msec))
}
