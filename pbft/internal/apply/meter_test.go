package apply

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

func TestMeterDividesTheTimeOfABlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, client := meter{clock: clock.System()}, message.PublicKey{1}
		m.beginBlock([]message.Request{
			{Type: message.RequestBundle, Client: client, Number: 1, Op: message.AppendBundle(nil, make([][]byte, 3))},
			{Type: message.RequestOperation, Client: client, Number: 2},
		})

		m.onRequest(&client, 2)
		time.Sleep(100 * time.Nanosecond)
		m.onRequest(&client, 1) // out of order, so this time counts for all
		time.Sleep(20 * time.Nanosecond)
		m.onRequest(nil, 0)
		time.Sleep(20 * time.Nanosecond)

		require.Equal(t, []time.Duration{30, 110}, m.endBlock(nil).Requests)
	})
}

func TestOnlyAFewReadingsOfMembersAreFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		members := parttest.NewNode(t).Config(new(parttest.Tape), nil).Members
		reading := message.Request{Type: message.RequestOperation, Client: members.At(0).Key, Op: readings.Reading{}.Op()}
		requests := slices.Repeat([]message.Request{reading}, upkeepMax+2)
		requests[0].Client = message.PublicKey{1}
		m := meter{clock: clock.System()}

		m.beginBlock(requests)
		time.Sleep(upkeepMax + 2)

		require.Equal(t, []time.Duration{0: 1, upkeepMax + 1: 1}, m.endBlock(members).Requests)
	})
}

func TestRepeatedRequestsAndSkippedQueriesAreNotCharged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := meter{clock: clock.System()}
		m.beginBlock(make([]message.Request, 3))
		time.Sleep(30 * time.Nanosecond)

		m.onOutcomes([]session.Outcome{{Verdict: session.Duplicate}, {Verdict: session.Query}, {Verdict: session.Query}})
		m.start(2)
		time.Sleep(100 * time.Nanosecond)

		require.Equal(t, []time.Duration{0, -1, 110}, m.endBlock(nil).Requests)
	})
}
