package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/flow"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/pool"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// flooded is a primary whose pool has more full bundles of one client than any test proposes.
type flooded struct {
	*proposer

	kind message.RequestType
}

func newFlooded(t *testing.T, kind message.RequestType) *flooded {
	f := &flooded{proposer: newProposer(t, 4, message.ReadLevel), kind: kind}
	f.flow.OnExecuted(f.env.Now, 0, flow.Execution{Dispatched: f.env.Now, HasOperations: true}) // a block can take no time
	for range 500 {
		f.submit(f.bundle())
	}
	return f
}

// bundle returns the client's next full bundle.
func (f *flooded) bundle() message.Request {
	r := f.operation(0, 0)
	r.Type, r.Op = f.kind, message.AppendBundle(nil, make([][]byte, message.BundleMax))
	return r
}

// order proposes and decides what the limits allow, and returns the backlog.
func (f *flooded) order() (backlog int) {
	f.propose()
	f.decideProposed()
	for s := f.env.Applied() + 1; s <= f.env.Top(); s++ {
		backlog += pool.Work(f.env.Block(s))
	}
	return backlog
}

// The backlog of operations or queries grows while execution keeps up, shrinks when it does not, and starts anew after
// a pause (spec B5).
func TestBacklogFollowsExecution(t *testing.T) {
	for _, kind := range []message.RequestType{message.RequestBundle, message.RequestQuery} {
		f := newFlooded(t, kind)
		require.Equal(t, 2048, f.order())
		f.execute(clock.Millisecond)
		require.Equal(t, 8192, f.order())
		f.execute(2 * f.flow.BacklogTime(f.peers.FlightTime()))
		require.Equal(t, 4096, f.order())
		f.execute(clock.Millisecond)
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
		f.execute(clock.Millisecond)
	}
	most := flow.BacklogMax(f.peers.FlightTime())
	backlog := f.order()
	require.GreaterOrEqual(t, backlog, most)
	require.Less(t, backlog-pool.Work(f.env.Block(f.env.Top())), most)
}

// Few but long operations fill a backup's backlog too (spec B5).
func TestBytesCountTowardsTheBacklogOfABackup(t *testing.T) {
	c := newProposer(t, 4, 0)
	long := c.operation(0, 1000*bytesPerOperation)

	for !c.backlogFull(c.env.Top()+1) && c.proposedBlocks() < 100 {
		c.host.ProposeWhole(long)
	}

	require.Equal(t, flow.BacklogMax(c.peers.FlightTime())/1000, c.proposedBlocks())
}

// Overdue requests pass a full backlog, but a member cannot make it grow with them (spec B5).
func TestOverdueRequestsAddLittleBacklog(t *testing.T) {
	f := newFlooded(t, message.RequestBundle)
	f.order()
	for range 20 {
		f.reportOverdue(3, f.bundle())
		f.order()
	}
	require.Equal(t, 8, f.proposedBlocks())
}

// Only a weak quorum that answers pings can hold the primary back (spec B5).
func TestOneMemberCannotFeignABacklog(t *testing.T) {
	f := newFlooded(t, message.RequestBundle)
	f.peers.OnStatus(1, &message.Status{Behind: true})
	require.True(t, f.flowAllows())

	f.peers.OnStatus(2, &message.Status{Behind: true})
	require.False(t, f.flowAllows())

	f.execute(60 * clock.Second)
	require.True(t, f.flowAllows())
}

// A STATUS says that the executor is behind, at any feature level (spec B5).
func TestBacklogIsReported(t *testing.T) {
	f := newFlooded(t, message.RequestBundle)
	f.order()

	f.wait(60 * clock.Second)

	require.True(t, f.statusMessage().Behind)
}
