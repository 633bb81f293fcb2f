package virtual

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// absence is a member that has missed some blocks, and returns to an idle cluster over a narrow link.
type absence struct {
	members, blocks int
	blockBytes      int
	kilobits        int // per second, toward that member
}

func (a absence) String() string {
	return fmt.Sprintf("%d members, %d blocks of %d KB, %d kbit/s", a.members, a.blocks, a.blockBytes/1000, a.kilobits)
}

// miss returns a cluster whose last member has missed the blocks. The primary takes each round of requests at once, so that they
// fill one block.
func (a absence) miss(t *testing.T, seed uint64) (w *world, missedBytes int) {
	const requestBytes, round = 62_500, 250 * time.Millisecond
	load := &benchmarks.Load{Clients: a.blockBytes / requestBytes, Outstanding: 1, Payload: requestBytes, For: time.Duration(a.blocks) * round}
	w, err := newWorld(Config{Replicas: a.members, Signed: true, Seed: seed, Delay: 20 * time.Millisecond, Term: time.Hour}, load)
	require.NoError(t, err)
	require.NoError(t, w.connect(t.Context()))
	w.replicas[a.members-1].failing = benchmarks.Isolation
	w.replicas[0].dawdle = func(v message.Verified) time.Duration {
		if v.Message().Kind() != message.KindRequests {
			return 0
		}
		return round - w.since(w.now)%round
	}
	require.NoError(t, w.drive(t.Context()))
	w.rest(time.Second)
	return w, w.delivered * requestBytes
}

// cost returns the time of catching up as a multiple of the time that the link needs for each block once. It gives up at limit.
func (a absence) cost(t *testing.T, seed uint64, limit float64) float64 {
	w, missedBytes := a.miss(t, seed)
	late := w.replicas[a.members-1]
	late.failing, late.in.perSecond = "", a.kilobits*1000/8
	needed := float64(missedBytes) / float64(late.in.perSecond)
	began := w.now
	w.play(func() bool { return late.app.ops == w.replicas[0].app.ops }, time.Duration(limit*needed*float64(time.Second)))
	return w.now.Sub(began).Seconds() / needed
}

// Answers wait behind each other on these links, and few of them are pulled twice (spec N9).
func TestCatchUpCostsWhatTheLinkNeeds(t *testing.T) {
	longtest.Slow(t)
	const most = 1.5
	for _, a := range []absence{
		{members: 4, blocks: 48, blockBytes: 250_000, kilobits: 4000},
		{members: 7, blocks: 48, blockBytes: 250_000, kilobits: 4000},
	} {
		require.Less(t, a.cost(t, 1, most+0.1), most, "%v", a)
	}
}
