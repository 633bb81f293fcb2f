package pool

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
		p := newPool(t, 4, self)
		addObligations(p, 1, requests, largeBytes-200)
		each(p.byAge, func(x *pending) { x.direct = true })
		oldest := p.oldest()
		newest := p.byAge.Back().Value.(*pending)
		p.noteOverdue(3, &newest.req)

		p.replica.Enter(1)

		require.Equal(t, want, p.live)
		require.Same(t, oldest, p.oldest())
		require.Same(t, newest, p.items[newest.key])
	}
}

// A primary sheds nothing if it leads the next view too, nor what members have forwarded (spec T10).
func TestPrimaryKeepsWhatClientsWillNotResend(t *testing.T) {
	const requests = 40
	for view, direct := range map[message.View]bool{1: false, 4: true} {
		p := newPool(t, 4, 0)
		addObligations(p, 1, requests, largeBytes-200)
		each(p.byAge, func(x *pending) { x.direct = direct })

		if p.Primary(view) == p.Self {
			p.replica.EnterAsPrimary(view)
		} else {
			p.replica.Enter(view)
		}

		require.Equal(t, requests, p.live, "view %d", view)
	}
}

// A former primary keeps its oldest request however long that is, and has yet to report it to its successor (spec T10).
func TestFormerPrimaryKeepsItsOldestRequest(t *testing.T) {
	p := newPool(t, 4, 0)
	addObligations(p, 1, 2, 2*flow.ColdBytes)
	each(p.byAge, func(x *pending) { x.direct = true })
	p.reminder.reported = true

	p.replica.Enter(1)

	require.Equal(t, 1, p.live)
	require.False(t, p.reminder.reported)
}

// A former primary keeps a small backlog, which its clients would not send again at once (spec T10).
func TestFormerPrimaryKeepsASmallBacklog(t *testing.T) {
	p := newPool(t, 4, 0)
	addObligations(p, 1, 3, 0)

	p.replica.Enter(1)

	require.Equal(t, 3, p.live)
}
