package virtual

import (
	"fmt"
	"math"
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

	blind     bool // its transport cannot tell whether a frame is arriving
	tricklers int  // backups that begin their answers and never finish them
}

func (a absence) String() string {
	return fmt.Sprintf("%d members, %d blocks of %d KB, %d kbit/s", a.members, a.blocks, a.blockBytes/1000, a.kilobits)
}

// The load before and during an absence. Blocks are small until the primary has warmed up, so the absence begins after that.
const (
	absenceRequest = 62_500 // bytes
	absenceRound   = 250 * time.Millisecond
	absenceBegins  = 4 * time.Second
)

func (a absence) ends() time.Duration { return absenceBegins + time.Duration(a.blocks)*absenceRound }

// world returns a cluster whose last member will be cut off, with a load of the given length. The primary takes each round of
// requests at once, so that they fill one block.
func (a absence) world(t *testing.T, length time.Duration) (w *world, late *replica) {
	load := &benchmarks.Load{Clients: a.blockBytes / absenceRequest, Outstanding: 1, Payload: absenceRequest, For: length}
	w, err := newWorld(Config{Replicas: a.members, Signed: true, Seed: 1, Delay: 20 * time.Millisecond, Term: time.Hour}, load)
	require.NoError(t, err)
	require.NoError(t, w.connect(t.Context()))
	late = w.replicas[a.members-1]
	w.after(absenceBegins, func() { late.failing = benchmarks.Isolation })
	w.replicas[0].dawdle = func(v message.Verified) time.Duration {
		if v.Message().Kind() != message.KindRequests {
			return 0
		}
		return absenceRound - w.since(w.now)%absenceRound
	}
	return w, late
}

// miss returns an idle cluster whose last member has missed the blocks.
func (a absence) miss(t *testing.T) (w *world, missedBytes int) {
	w, late := a.world(t, a.ends())
	require.NoError(t, w.drive(t.Context()))
	w.rest(time.Second)
	return w, int(w.replicas[0].app.ops-late.app.ops) * absenceRequest
}

// impair installs the blind transport and the tricklers.
func (a absence) impair(w *world, late *replica) {
	arriving := late.arriving
	late.arriving = func(from message.ReplicaID) bool {
		trickles := from > 0 && int(from) <= a.tricklers
		return !a.blind && (trickles || arriving(from))
	}
	for _, r := range w.replicas[1 : 1+a.tricklers] {
		r.tamper = func(_ *replica, p *packet) *packet {
			if p.msg.Kind() == message.KindBlocks {
				return nil
			}
			return p
		}
	}
}

func (a absence) requireAtMost(t *testing.T, most float64) {
	t.Helper()
	cost := a.cost(t, most+0.1)
	t.Logf("%v: %.2f times the link's time", a, cost)
	require.LessOrEqual(t, cost, most, "%v", a)
}

// cost returns the time of catching up as a multiple of the time that the link needs for each block once. It gives up at limit.
func (a absence) cost(t *testing.T, limit float64) float64 {
	w, missedBytes := a.miss(t)
	late := w.replicas[a.members-1]
	late.failing, late.in.perSecond = "", a.kilobits*1000/8
	a.impair(w, late)
	needed := float64(missedBytes) / float64(late.in.perSecond)
	began := w.now
	w.play(func() bool { return late.app.ops == w.replicas[0].app.ops }, time.Duration(limit*needed*float64(time.Second)))
	return w.now.Sub(began).Seconds() / needed
}

// Answers wait behind each other on these links, and few of them are pulled twice (spec N9).
func TestCatchUpCostsWhatTheLinkNeeds(t *testing.T) {
	longtest.Slow(t)
	rates := longtest.Pick([]int{500, 2000}, []int{500, 2000, 4000, 10_000})
	for _, members := range []int{4, 7} {
		for _, kilobits := range rates {
			most := 1.5
			if kilobits < 2000 {
				most = 2
			}
			absence{members: members, blocks: 25, blockBytes: 1_000_000, kilobits: kilobits}.requireAtMost(t, most)
		}
	}
}

// Spec N9: f members that never finish their answers keep neither their ranges nor the pull window.
func TestTricklersDoNotStallCatchingUp(t *testing.T) {
	longtest.Slow(t)
	absence{members: 4, blocks: 48, blockBytes: 250_000, kilobits: 2000, tricklers: 1}.requireAtMost(t, 1.5)
	absence{members: 7, blocks: 48, blockBytes: 250_000, kilobits: 2000, tricklers: 2}.requireAtMost(t, 1.5)
}

// Spec N9: the range of a member that never answers does not wait until the others have nothing more to send. Under load,
// they always have. The link has a third to spare, so it needs twice the time of the absence.
func TestTricklersDoNotStallCatchingUpUnderLoad(t *testing.T) {
	longtest.Slow(t)
	const needed = 20 * time.Second
	for _, a := range []absence{
		{members: 4, tricklers: 1},
		{members: 4, tricklers: 1, blind: true},
		{members: 7, tricklers: 2},
	} {
		a.blocks, a.blockBytes, a.kilobits = 40, 250_000, 12_000
		end := a.ends() + needed*3/2
		w, late := a.world(t, end)
		w.after(a.ends(), func() {
			late.failing, late.in.perSecond = "", a.kilobits*1000/8
			a.impair(w, late)
		})
		behind := math.MaxInt
		w.after(end, func() { behind = int(w.replicas[0].app.ops-late.app.ops) * absenceRequest })

		require.NoError(t, w.drive(t.Context()))

		require.LessOrEqual(t, behind, 3*a.blockBytes, "%v", a)
	}
}

// Spec N9: with the grace alone, a replica catches up within these figures.
func TestCatchUpWithABlindTransport(t *testing.T) {
	longtest.Slow(t)
	absence{members: 4, blocks: 25, blockBytes: 1_000_000, kilobits: 4000, blind: true}.requireAtMost(t, 3.24)
	absence{members: 7, blocks: 48, blockBytes: 250_000, kilobits: 2000, blind: true}.requireAtMost(t, 1.66)
}

// Spec N9: ordinary pulls of a few blocks pause once a weak quorum is answering, and do not go on to all members.
func TestShortGapOnANarrowLink(t *testing.T) {
	longtest.Slow(t)
	absence{members: 7, blocks: 3, blockBytes: 1_000_000, kilobits: 2000}.requireAtMost(t, 4)
}
