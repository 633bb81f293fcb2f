package pool

import (
	"sort"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
)

// backlogLimit returns how many pending requests put a lone source over its share, if they must be ordered within some time.
func backlogLimit(p *fixture, within clock.Duration) int {
	p.Floor = 4 * within
	return sort.Search(p.live, func(count int) bool { return p.overShare(usage{count: count}) })
}

// Spec T10: the limit on pending requests follows the recent rate of decisions, and is never below 1,024.
func TestPaceLimitsWhatIsPending(t *testing.T) {
	p := newPool(t, 4, 0)
	addObligations(p, 1, 6000, 0)
	require.Equal(t, admittedMin, backlogLimit(p, clock.Second), "an idle cluster admits a few")

	for range 100 {
		p.Now = p.Now.Add(100 * msec)
		p.pace.Note(p.Now, 1000) // 10,000 requests a second
	}

	require.InDelta(t, 10_000, p.pace.Within(clock.Second), 10)
	require.InDelta(t, 5_000, backlogLimit(p, 500*msec), 10)
	require.Equal(t, admittedMin, backlogLimit(p, 100*msec))
}
