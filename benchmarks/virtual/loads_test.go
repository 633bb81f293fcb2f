package virtual

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/benchmarks/regions"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

var (
	loadSeeds  = flag.String("loads", longtest.Pick("1", "1..8,3195"), "seeds of TestRandomLoads, such as 7 or 1..20,35")
	wholeLoads = flag.Bool("whole", false, "end no run of TestRandomLoads early")
	network    = flag.Uint64("network", 0, "run the loads of TestRandomLoads with another seed for the network, such as 1 or 2")
	scoreFile  = flag.String("scores", "", "write the score of each load to this file, and let loads miss their targets")
)

const (
	recoveryTime = 30 * time.Second
	// slowdownMax leaves out the loads that take longer to simulate than to run.
	slowdownMax = 1
	// affordable is the estimated processor time, in seconds, after which a run that has recovered ends early.
	affordable = 2
)

// trial is a random load with one disturbance.
type trial struct {
	shape

	seed uint64 // of the network's delays and the times of the operations
	load benchmarks.Load
}

// drawTrial returns the trial of a seed. Another network has the same cluster, load and disturbance, but other timing.
// Quantities that span orders of magnitude are drawn uniformly in the logarithm.
func drawTrial(seed, network uint64) *trial {
	rng := rand.New(rand.NewPCG(seed, 3))
	between := func(low, high float64) float64 { return low * math.Pow(high/low, rng.Float64()) }
	integer := func(low, high float64) int { return int(math.Round(between(low, high))) }
	x := &trial{seed: seed + network*1_000_000}
	for x.replicas == 0 || x.slowdown(x.load.Rate) > slowdownMax {
		x.shape = shape{
			replicas: 4 + rng.IntN(13),
			megabits: integer(4, 1000),
			delay:    time.Duration(integer(1, 101)-1) * time.Millisecond,
			clients:  integer(1, 1000),
			payload:  integer(64, 64<<10),
		}
		x.load = benchmarks.Load{Clients: x.clients, Payload: x.payload, Seed: x.seed}
		x.load.Rate = math.Round(10*between(0.3, 10)*x.capacity()) / 10
	}
	// The applications hand their clients between 3 s and a minute of work, as far as memory allows.
	operations := min(between(3, 60)*x.capacity(), (256<<20)/float64(x.payload+256))
	x.load.Outstanding = int(math.Ceil(operations / float64(x.clients)))

	faults := []string{"outage", "outage", "burst", "burst", "primary-down", "f-down", "killed-primary", "killed-backup"}
	switch x.load.Fault = faults[rng.IntN(len(faults))]; x.load.Fault {
	case "outage":
		x.load.FaultFor = time.Duration(integer(1, 60)) * time.Second
	case "burst", "killed-primary", "killed-backup":
		x.load.FaultFor = time.Duration(integer(1, 10)) * time.Second
	}
	start := max(3*x.fairRound(), min(x.affordableTime()/2, recoveryTime))
	x.load.FaultAt = start.Round(time.Second) + x.window()
	return x
}

func (x *trial) affordableTime() time.Duration { return seconds(affordable / x.slowdown(x.load.Rate)) }

// window returns the length of a measurement. It has four fair rounds, and so many operations that those in flight at
// its end hardly count. It lasts ten seconds if that is cheap, because narrow links decide few blocks in four.
func (x *trial) window() time.Duration {
	cheap := min(x.affordableTime()/3, 10*time.Second)
	return max(4*x.fairRound(), cheap, seconds(300/min(x.load.Rate, x.capacity()))).Round(time.Second)
}

func (x *trial) config() Config {
	cfg := Config{Replicas: x.replicas, Signed: true, Bandwidth: x.megabits * megabit, Seed: x.seed}
	if x.delay > 0 {
		cfg.Regions = regions.Config{Map: x.delay.String()}
	}
	return cfg
}

// command returns the command that repeats the trial up to some time.
func (x *trial) command(end time.Duration) string {
	l := &x.load
	text := fmt.Sprintf("twothirds bench --class C --seed %d --replicas %d --bandwidth %d", x.seed, x.replicas, x.megabits)
	if x.delay > 0 {
		text += fmt.Sprint(" --regions ", x.delay)
	}
	text += fmt.Sprintf(" --clients %d --outstanding %d --payload %d --rate %.1f", l.Clients, l.Outstanding, l.Payload, l.Rate)
	text += fmt.Sprintf(" --warm 0 --for %v --fault %s --fault-at %v", end, l.Fault, l.FaultAt)
	if l.FaultFor > 0 {
		text += fmt.Sprint(" --fault-for ", l.FaultFor)
	}
	return text
}

// service is what a cluster did in one window.
type service struct {
	share float64 // of the required throughput: 90% of the offered load or 70% of the capacity
	wait  float64 // the longest time in which a waiting client got no result, in fair rounds
}

func (s service) suffices() bool { return s.share >= 1 && s.wait <= 3 }

// verdict is the outcome of a trial.
type verdict struct {
	before, after service
	end           time.Duration
	early         bool // it ended before the time for recovery was over
	views         uint64
}

// margin is below 1 if the trial has failed.
func (v *verdict) margin() float64 { return min(v.before.share, v.after.share, 3/v.after.wait) }

// score is at most 1, so that in a sum, a load that exceeds its targets cannot hide the collapse of another.
func (v *verdict) score() float64 { return min(v.margin(), 1) }

// watch measures the window that begins at some time after the start of the load.
func (x *trial) watch(w *world, from time.Duration, done func(service)) {
	const samples = 80
	begin := w.origin.Add(from)
	var offered, delivered int
	var longest time.Duration
	w.later(begin, func() { offered, delivered = w.offered, w.delivered })
	for k := range samples {
		w.later(begin.Add(x.window()*time.Duration(k+1)/samples), func() {
			for _, c := range w.clients {
				if !c.idle() {
					longest = max(longest, w.now.Sub(latest(c.served, begin)))
				}
			}
		})
	}
	w.later(begin.Add(x.window()), func() {
		required := min(0.9*float64(w.offered-offered), 0.7*x.capacity()*x.window().Seconds())
		done(service{share: float64(w.delivered-delivered) / required, wait: longest.Seconds() / x.fairRound().Seconds()})
	})
}

// backlogTime returns how long the links need for what clients have sent: the frames that wait for the fullest incoming
// link, and then the blocks with the unanswered operations. A flood of copies earns no more than four fair rounds and a
// minute.
func (x *trial) backlogTime(w *world) time.Duration {
	queued := make([]int, x.replicas)
	operations := 0
	for _, c := range w.clients {
		operations += c.own.Status().Outstanding
		for i, l := range c.links {
			queued[i] += l.in.first.bytes
		}
	}
	needed := seconds(float64(slices.Max(queued))/x.bandwidth() + float64(operations)/x.capacity())
	return min(needed, x.backlogTimeMax()).Truncate(time.Second)
}

func (x *trial) backlogTimeMax() time.Duration { return 4*x.fairRound() + time.Minute }

// run judges the window before the disturbance, and the one that begins when the time for recovery is over. To save
// processor time, it accepts an earlier window of a load that is expensive to simulate.
func (x *trial) run(t *testing.T) (v verdict) {
	t.Helper()
	load := x.load
	healed := load.FaultAt + load.FaultFor
	load.For = healed + recoveryTime + x.backlogTimeMax() + 2*x.window()
	w, err := newWorld(x.config(), &load)
	require.NoError(t, err)
	require.NoError(t, w.connect(t.Context()), x.command(load.For))
	ctx, stop := context.WithCancel(t.Context())
	defer stop()

	w.origin = w.now
	x.watch(w, load.FaultAt-x.window(), func(s service) { v.before = s })
	w.after(healed, func() {
		deadline := healed + recoveryTime + x.backlogTime(w)
		first := min(healed+x.affordableTime().Round(time.Second), deadline)
		if *wholeLoads {
			first = deadline
		}
		for from := first; from <= deadline; from += time.Second {
			x.watch(w, from, func(s service) {
				if s.suffices() || from == deadline {
					v.after, v.early = s, from < deadline
					stop()
				}
			})
		}
	})
	err = w.drive(ctx)

	v.end, v.views = w.since(w.now), system{w}.View()
	require.NoError(t, w.wrong, x.command(load.For))
	require.ErrorIs(t, err, context.Canceled)
	return v
}

// parseSeeds expands a list such as "1..20,35".
func parseSeeds(t *testing.T, list string) (seeds []uint64) {
	t.Helper()
	for part := range strings.SplitSeq(list, ",") {
		if !strings.Contains(part, "..") {
			part += ".." + part
		}
		var from, to uint64
		_, err := fmt.Sscanf(part, "%d..%d", &from, &to)
		require.NoError(t, err, "seeds %q; want a list such as 1..20,35", list)
		require.LessOrEqual(t, from, to, "seeds %q", list)
		for seed := from; seed <= to; seed++ {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}

// Whatever its size, links and load, a cluster fills its links, and does so again soon after a disturbance.
// docs/internals/simulator.md describes the campaign.
func TestRandomLoads(t *testing.T) {
	longtest.Slow(t)
	seeds := parseSeeds(t, *loadSeeds)
	var mu sync.Mutex
	verdicts := make(map[uint64]*verdict)
	t.Cleanup(func() {
		summarize(t, verdicts)
		writeScores(t, verdicts)
	})
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			x := drawTrial(seed, *network)

			v := x.run(t)

			report, word := t.Logf, "passed"
			if v.margin() < 1 {
				report, word = t.Errorf, "FAILED"
				if *scoreFile != "" {
					report, word = t.Logf, "missed"
				}
			}
			report("%s: %.1f times the capacity; %.0f%% of the required throughput before and %.0f%% after, a wait of %.1f rounds, view %d\n%s",
				word, x.load.Rate/x.capacity(), 100*v.before.share, 100*v.after.share, v.after.wait, v.views, x.command(v.end))
			mu.Lock()
			defer mu.Unlock()
			verdicts[seed] = &v
		})
	}
}

func summarize(t *testing.T, verdicts map[uint64]*verdict) {
	t.Helper()
	var seeds []uint64
	failed, early := 0, 0
	for seed, v := range verdicts {
		seeds = append(seeds, seed)
		if v.margin() < 1 {
			failed++
		}
		if v.early {
			early++
		}
	}
	slices.SortFunc(seeds, func(a, b uint64) int {
		return cmp.Or(cmp.Compare(verdicts[a].margin(), verdicts[b].margin()), cmp.Compare(a, b))
	})
	t.Logf("%d of %d loads missed their targets, and the worst were %v. %d runs ended early, so a later relapse was not looked for.",
		failed, len(seeds), seeds[:min(len(seeds), 5)], early)
}

// writeScores writes a line with the seed and the score of each load, for .ci/loads. That script also runs this file
// in the last release, so the file must compile there.
func writeScores(t *testing.T, verdicts map[uint64]*verdict) {
	t.Helper()
	if *scoreFile == "" {
		return
	}
	var text []byte
	for _, seed := range slices.Sorted(maps.Keys(verdicts)) {
		text = fmt.Appendf(text, "%d %.3f\n", seed, verdicts[seed].score())
	}
	require.NoError(t, os.WriteFile(*scoreFile, text, 0o600))
}
