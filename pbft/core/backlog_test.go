package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/flow"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// flooded is a primary whose pool has more full bundles of one client than any test proposes.
type flooded struct {
	*Core
	number uint64
}

func newFlooded(t *testing.T, kind message.RequestType) *flooded {
	f := &flooded{Core: rated(t, 4, 0)}
	f.flow.OnExecuted(f.now, 0, flow.Execution{Dispatched: f.now, HasOperations: true}) // a block can take no time
	for range 500 {
		f.add(kind)
	}
	return f
}

func (f *flooded) add(kind message.RequestType) *message.Request {
	f.number++
	ops := message.AppendBundle(nil, make([][]byte, message.BundleMax))
	r := &message.Request{Type: kind, Session: message.SessionID{Seq: 1}, Number: f.number, Op: ops}
	f.pool.add(r, ownLink, false, f.now)
	return r
}

// order proposes and decides what the limits allow, and returns the backlog.
func (f *flooded) order() (backlog int) {
	f.propose()
	for s := f.decided.Seq + 1; s <= f.top; s++ {
		n := f.ownBlock(s)
		n.dispatched = f.now
		f.markDecided(n)
		f.decided, f.held = n.point, s
	}
	for s := f.applied + 1; s <= f.top; s++ {
		backlog += totalWork(f.ownBlock(s).payload.Requests)
	}
	return backlog
}

// execute reports all decided blocks as executed, after some time.
func (f *flooded) execute(after clock.Duration) {
	f.now = f.now.Add(after)
	for f.applied < f.decided.Seq {
		f.applied++
		f.flow.OnExecuted(f.now, f.timing.flightTime(), f.ownBlock(f.applied).execution())
	}
}

// The backlog of operations or queries grows while execution keeps up, shrinks when it does not, and starts anew after
// a pause (spec B5).
func TestBacklogFollowsExecution(t *testing.T) {
	for _, kind := range []message.RequestType{message.RequestBundle, message.RequestQuery} {
		f := newFlooded(t, kind)
		require.Equal(t, 2048, f.order())
		f.execute(msec)
		require.Equal(t, 8192, f.order())
		f.execute(2 * f.flow.BacklogTime(f.timing.flightTime()))
		require.Equal(t, 4096, f.order())
		f.execute(msec)
		f.execute(60 * clock.Second)
		require.Equal(t, 2048, f.order())
		f.execute(60 * clock.Second)
		require.Equal(t, 2*message.BundleMax, f.order())
	}
}

// Cheap operations do not raise the limit beyond what the backups accept, because the next ones may be expensive (spec B5).
func TestBacklogHasAMaximum(t *testing.T) {
	f := newFlooded(t, message.RequestBundle)
	for range 3 {
		f.order()
		f.execute(msec)
	}
	most := flow.BacklogMax(f.timing.flightTime())
	backlog := f.order()
	require.GreaterOrEqual(t, backlog, most)
	require.Less(t, backlog-f.ownBlock(f.top).work, most)
}

// Few but long operations fill a backup's backlog too (spec B5).
func TestBytesCountTowardsTheBacklogOfABackup(t *testing.T) {
	c := rated(t, 4, 0)
	long := []message.Request{{Session: message.SessionID{Seq: 1}, Number: 1, Op: make([]byte, 1000*bytesPerOperation)}}
	for !c.backlogFull(c.top+1) && c.top < 100 {
		c.appendBlock(long)
	}
	require.EqualValues(t, flow.BacklogMax(c.timing.flightTime())/1000, c.top)
}

// Overdue requests pass a full backlog, but a member cannot make it grow with them (spec B5).
func TestOverdueRequestsAddLittleBacklog(t *testing.T) {
	f := newFlooded(t, message.RequestBundle)
	f.order()
	for range 20 {
		f.noteOverdue(3, f.add(message.RequestBundle))
		f.order()
	}
	require.EqualValues(t, 8, f.top)
}

// Only a weak quorum that answers pings can hold the primary back (spec B5).
func TestOneMemberCannotFeignABacklog(t *testing.T) {
	f := newFlooded(t, message.RequestBundle)
	f.peers[1].status.Behind = true
	require.True(t, flowAllows(f.Core))
	f.peers[2].status.Behind = true
	require.False(t, flowAllows(f.Core))
	f.execute(60 * clock.Second)
	require.True(t, flowAllows(f.Core))
}

// Below the budget's level, a STATUS has no flag that release 0.4 would refuse (spec B5, F1).
func TestBehindWaitsForItsLevel(t *testing.T) {
	f := newFlooded(t, message.RequestBundle)
	f.order()
	f.dispatched = f.top
	f.now = f.now.Add(60 * clock.Second)
	require.False(t, f.statusMessage().Behind)
}
