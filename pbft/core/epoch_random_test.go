package core_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

var epochSeeds = flag.Int("epoch-seeds", 0, "seeds of TestRandomChanges, instead of its default")

// Replicas crash in each round of a switch, and each number of their unsynced records survives. The cluster reaches the
// next epoch and orders a request there, and nobody contradicts itself (spec G7, G8).
func TestCrashBetweenAnyTwoWritesOfASwitch(t *testing.T) {
	runs := 0
	for _, victims := range []string{"0", "1", "all"} {
		for rounds, over := 0, false; !over; rounds += longtest.Pick(3, 1) {
			for keep, more := 0, true; more; keep++ {
				s := play(t, "new n=4 level=1 interval=2", "epochs", "change 0 0,1,1,1", "submit 1 a b c d e")
				for range rounds {
					over = !s.round()
				}
				s.play(t, "turn all")
				more = false
				for _, i := range s.list(victims) {
					more = more || keep < len(s.hosts[i].unsynced)
					s.hosts[i].crash(keep)
					s.hosts[i].boot(false)
				}
				s.converge(t, 1, "0,1,1,1")
				runs++
			}
		}
	}
	require.Greater(t, runs, 30)
}

// converge requires that all replicas that run reach at least an epoch, and then execute a new request. It submits a
// change while they are not there.
func (s *script) converge(t *testing.T, epoch message.Epoch, powers string) {
	all := func(ok func(*host) bool) func() bool {
		return func() bool {
			for _, h := range s.hosts {
				if h.core != nil && !ok(h) {
					return false
				}
			}
			return true
		}
	}
	last := s.names.request(s.world, "last")
	done := all(func(h *host) bool { return h.epochs.Epoch() >= epoch && !h.table.Admissible(&last) })
	for range 40 {
		for _, h := range s.hosts {
			if h.core != nil && h.epochs.Epoch() < epoch {
				h.core.Step(h.now, h.change(powers))
			} else if h.core != nil {
				h.submit("last")
			}
		}
		if s.runUntil(done, clock.Second) {
			return
		}
	}
	for _, h := range s.hosts {
		t.Log(h.epochs.Epoch(), h.status())
	}
	t.Fatal("the replicas do not converge")
}

// Power moves at random among six members while messages are lost, replicas crash, applications pause and one replica
// restores snapshots.
func TestRandomChanges(t *testing.T) {
	epochs, seeds := 0, max(*epochSeeds, longtest.Pick(4, 30))
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(uint64(seed), 36))
			s := play(t, "new n=4 level=1 interval=2", "epochs spare=2", "change 0 1,1,1,1,0,0", "run", "join 4,5 from=0")
			for range 250 {
				s.disturb(rnd)
			}
			clear(s.cut)
			newest := message.Epoch(0)
			for _, h := range s.hosts {
				h.busy = false
				if h.core == nil {
					h.boot(false)
				}
				newest = max(newest, h.epochs.Epoch())
			}
			s.converge(t, newest+1, "1,1,1,1,1,1")
			epochs += int(newest)
		})
	}
	require.Greater(t, epochs, 2*seeds)
}

// disturb takes one random step.
func (s *script) disturb(rnd *rand.Rand) {
	h := s.hosts[rnd.IntN(len(s.hosts))]
	switch k := rnd.IntN(100); {
	case h.core == nil && k < 50:
		h.boot(false)
	case h.core == nil:
	case k < 3:
		h.turn()
		h.crash(rnd.IntN(4))
	case k < 4 && !h.core.Newcomer():
		h.turn()
		h.stop()
	case k < 6:
		s.cut[h.id] = 1 + h.id
	case k < 8:
		h.busy = true
	case k < 13:
		clear(s.cut)
		for _, h := range s.hosts {
			h.busy = false
		}
	case k < 23:
		powers := strings.Split("1,1,1,2,0,0", ",")
		rnd.Shuffle(len(powers), func(i, j int) { powers[i], powers[j] = powers[j], powers[i] })
		h.core.Step(h.now, h.change(strings.Join(powers, ",")))
	case k < 28:
		s.loads++
		h.submit(fmt.Sprint("load", s.loads))
	case k < 36:
		s.deliver(rnd.IntN(len(s.hosts)), h.id, anything, true)
	case k < 39:
		s.hosts[3].restoreFrom(h)
	case k < 52:
		for _, h := range s.hosts {
			h.tick(150 * clock.Millisecond)
		}
	default:
		s.round()
		s.round()
	}
}

// restoreFrom restarts a replica from the stable state of another one that is ahead, if it knows that state's epoch.
func (h *host) restoreFrom(other *host) {
	stable := other.core.Status().Stable
	if h.core == nil || stable.Seq <= h.seq || other.epochs.Of(stable.Seq) > h.durableEpochs().Epoch() {
		return
	}
	if blocks := other.replay(stable); blocks != nil {
		h.crash(-1)
		h.saved = blocks
		h.boot(false)
	}
}
