package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// It takes a weak quorum of slow answers to lengthen the timeouts of pulls, and only for a while (spec N9).
func TestSlowAnswersDelayPulls(t *testing.T) {
	c := dispersing(t, 1)
	answer := func(i int) {
		c.notePullTime(i, c.now.Add(-rateTrip-300*msec), &message.Blocks{Blocks: []message.BlockData{{Raw: make([]byte, rateBlock)}}})
	}
	usual := c.timing.repeatInterval()
	answer(2)
	answer(3)
	require.Equal(t, usual, c.pullInterval(0))

	answer(4)
	require.Equal(t, usual+c.timing.timeout()/2, c.pullInterval(0), "the view may depend on this pull")
	c.decided.Seq = 1
	require.Equal(t, usual+600*msec, c.pullInterval(0))

	c.now = c.now.Add(pullSampleLifetime + 1)
	c.updateGrace()
	require.Equal(t, usual, c.pullInterval(0))
}

// A former primary keeps only the oldest request of its clients, and those that are overdue (spec T10).
func TestFormerPrimaryShedsItsBacklog(t *testing.T) {
	const requests = 40
	for self, want := range map[int]int{0: 2, 2: requests} {
		c := rated(t, 4, self)
		addObligations(c, 1, requests, rateBlock-200)
		each(c.pool.byAge, func(x *pending) { x.direct = true })
		oldest := c.pool.oldest()
		newest := c.pool.byAge.Back().Value.(*pending)
		c.noteOverdue(3, &newest.req)

		c.enter(&message.NewView{View: 1})

		require.Equal(t, want, c.pool.live)
		require.Same(t, oldest, c.pool.oldest())
		require.Same(t, newest, c.pool.items[newest.key])
	}
}

// A primary sheds nothing if it leads the next view too, nor what members have forwarded (spec T10).
func TestPrimaryKeepsWhatClientsWillNotResend(t *testing.T) {
	const requests = 40
	for view, direct := range map[message.View]bool{1: false, 4: true} {
		c := rated(t, 4, 0)
		addObligations(c, 1, requests, rateBlock-200)
		each(c.pool.byAge, func(x *pending) { x.direct = direct })

		c.enter(&message.NewView{View: view})

		require.Equal(t, requests, c.pool.live, "view %d", view)
	}
}

// A former primary keeps its oldest request however long that is, and has yet to report it to its successor (spec T10).
func TestFormerPrimaryKeepsItsOldestRequest(t *testing.T) {
	c := rated(t, 4, 0)
	addObligations(c, 1, 2, 2*flightBytesCold)
	each(c.pool.byAge, func(x *pending) { x.direct = true })
	c.reminder.reported = true

	c.enter(&message.NewView{View: 1})

	require.Equal(t, 1, c.pool.live)
	require.False(t, c.reminder.reported)
}
