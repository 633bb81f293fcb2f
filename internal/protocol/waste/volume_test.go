package waste

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/flow"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const floodBytes = 60_000

// forwarded returns a valid frame with some requests of floodBytes each.
func (f *fixture) forwarded(count int, overdue bool) Frame {
	r := message.Request{Client: client, Session: message.SessionID{Seq: 1}, Number: 1, Awaited: 1, Sig: signature}
	r.Op = make([]byte, floodBytes-r.Size())
	return f.valid(&message.Requests{List: slices.Repeat([]message.Request{r}, count), Overdue: overdue}, 0)
}

// readFor returns how many copies of a frame are read in some time, if the member sends them as fast as it can.
func (f *fixture) readFor(d clock.Duration, frame Frame) (count int) {
	for end := f.now.Add(d); f.now.Before(end); count++ {
		f.pass(f.OnFrame(f.now, backup, frame) + clock.Millisecond)
	}
	return count
}

func TestValidFloodIsPaused(t *testing.T) {
	for overdue, perSecond := range map[bool]int{false: 18, true: 18 + 2*reportsPerFloor} {
		f := newFixture(t)
		frame := f.forwarded(1, overdue)
		f.readFor(clock.Second, frame) // the burst

		require.InDelta(t, 100*perSecond, f.readFor(100*clock.Second, frame), 100, "overdue: %v", overdue)
		require.Zero(t, f.MemberPause(f.now, 2))
	}
}

// dropFor returns how many requests are read in some time, of which the pool admits none. after is called with each.
func (f *fixture) dropFor(d clock.Duration, after func(message.Request)) (count int) {
	for end := f.now.Add(d); f.now.Before(end); count++ {
		frame := f.forwarded(1, false)
		r := &frame.Verified.Message().(*message.Requests).List[0]
		r.Number = uint64(count)
		f.OnFrame(f.now, backup, frame)
		f.OnDropped(f.now, frame.Verified, func(*message.Request) bool { return true })
		after(*r)
		f.pass(f.MemberPause(f.now, backup) + 100*clock.Millisecond)
	}
	return count
}

// A correct member is charged 24 times the size of a client's request, until that is decided (spec T9).
func TestDroppedRequestsCountLikeTheSendersCharge(t *testing.T) {
	f := newFixture(t)
	decide := func(r message.Request) {
		b := &message.Block{Header: message.Header{PayloadSize: uint32(r.Size())}, Payload: &message.Payload{Requests: []message.Request{r}}}
		f.OnDecided(f.now, b)
	}
	require.Equal(t, 1000, f.dropFor(100*clock.Second, decide), "the client has also sent them to the primary")

	f = newFixture(t)
	require.InDelta(t, 100*18/24, f.dropFor(100*clock.Second, func(message.Request) {}), 5)

	f = newFixture(t)
	require.InDelta(t, 100*18/24, f.dropFor(100*clock.Second, func(r message.Request) {
		r.Op = nil
		decide(r)
	}), 5, "shorter requests with the same keys")
}

func TestOnlyOwnBlocksRaiseTheAllowance(t *testing.T) {
	for view, paused := range map[message.View]bool{0: false, 2: true} {
		f := newFixture(t)
		decided := block(0, 5*floodBytes)
		decided.Header.View = view
		for range 100 {
			f.OnDecided(f.now, decided)
			f.OnFrame(f.now, backup, f.forwarded(10, false))
		}

		require.Equal(t, paused, f.MemberPause(f.now, backup) > 0, "blocks of view %d", view)
	}
}

// The member takes this backup for the primary, and forwards all that T9 allows, beside all its reports.
func TestForwardingMemberIsNeverPaused(t *testing.T) {
	for _, least := range []clock.Duration{20 * clock.Millisecond, floor, 10 * clock.Second} {
		for _, trip := range []clock.Duration{0, 50 * clock.Millisecond, 300 * clock.Millisecond, clock.Second, 5 * clock.Second} {
			f := newFixture(t)
			f.Ledger = New(Config{Self: 3, Floor: least, BlockBytes: floodBytes}, f.now, Standing{Members: f.door.Members()})
			request := f.forwarded(1, false)
			report := f.forwarded(1, true)
			charge := 0
			for range 1000 {
				for ; charge < flow.ColdLimit(trip); charge += floodBytes {
					require.Zero(t, f.OnFrame(f.now, backup, request), "floor %v, round trip %v", least, trip)
				}
				for range 3 {
					require.Zero(t, f.OnFrame(f.now, backup, report))
				}
				f.pass(least / 2)
				charge -= int(int64(flow.ColdLimit(trip)) * int64(least/2) / int64(flow.FlightTime(least, trip, 0)))
			}
		}
	}
}

// All that a member has forwarded in a minute arrives at once. An hour of silence saves no more than a link can hold.
func TestStalledLinkIsNotPaused(t *testing.T) {
	f := newFixture(t)
	frame := f.forwarded(10, false)

	f.pass(60 * clock.Second)
	require.Greater(t, f.untilPause(backup, frame)*10*floodBytes, 60<<20)

	f.pass(3600 * clock.Second)
	require.Less(t, f.untilPause(backup, frame)*10*floodBytes, linkBytes+4<<20)
}
