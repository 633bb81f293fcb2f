package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/flow"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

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
	addObligations(c, 1, 2, 2*flow.ColdBytes)
	each(c.pool.byAge, func(x *pending) { x.direct = true })
	c.reminder.reported = true

	c.enter(&message.NewView{View: 1})

	require.Equal(t, 1, c.pool.live)
	require.False(t, c.reminder.reported)
}

// A former primary keeps a small backlog, which its clients would not send again at once (spec T10).
func TestFormerPrimaryKeepsASmallBacklog(t *testing.T) {
	c := rated(t, 4, 0)
	addObligations(c, 1, 3, 0)

	c.enter(&message.NewView{View: 1})

	require.Equal(t, 3, c.pool.live)
}
