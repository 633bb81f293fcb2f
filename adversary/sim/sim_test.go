package sim_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// forwarding fails the test and prints the command that replays the seed.
func forwarding(t *testing.T, seed uint64, o sim.Options, r *sim.Result) {
	t.Helper()
	if r.Failure != nil {
		t.Fatalf("seed %d: %v\ntwothirds replay %d --replicas %d\n%+v", seed, r.Failure, seed, o.Replicas, r.Scenario)
	}
}

// Every cluster size is tested, because n = 3f+1 hides quorum arithmetic bugs that n = 5 and n = 6 expose.
func TestWorlds(t *testing.T) {
	for _, n := range []int{1, 4, 5, 6, 7, 10} {
		t.Run(fmt.Sprint("n=", n), func(t *testing.T) {
			t.Parallel()
			o := sim.Options{Replicas: n}
			lying := 0
			for seed := uint64(1); seed <= longtest.Pick[uint64](2, 30) || n > 1 && lying == 0; seed++ {
				require.Less(t, seed, uint64(100), "no run has a Byzantine replica")
				r := sim.RunSeed(seed, o)
				forwarding(t, seed, o, r)
				require.GreaterOrEqual(t, r.Decisions, max(r.Scenario.Decisions, 1))
				lying += len(r.Scenario.Byzantine)
			}
		})
	}
}

// The same seed produces the same trace (I21), and different seeds produce different traces.
func TestSameSeedSameTrace(t *testing.T) {
	seeds := longtest.Pick(3, 20)
	seen := map[uint64]bool{}
	for seed := uint64(1); seed <= uint64(seeds); seed++ {
		once, again := sim.RunSeed(seed, sim.Options{}), sim.RunSeed(seed, sim.Options{})
		require.Equal(t, once.Hash, again.Hash, "seed %d", seed)
		seen[once.Hash] = true
	}
	require.Len(t, seen, seeds)
}

// With each behaviour alone, as the first primary and as a backup, the cluster makes progress and convicts no correct
// replica.
func TestEachBehaviour(t *testing.T) {
	longtest.Slow(t)
	for _, b := range liar.Behaviours {
		for _, who := range longtest.Pick([]int{0}, []int{0, 2}) {
			t.Run(fmt.Sprintf("%s/%d", b.Name, who), func(t *testing.T) {
				sc := sim.Scenario{Byzantine: []sim.Liar{{Replica: who, Behaviour: b.Name}}, Burst: true, Decisions: longtest.Pick(8, 40)}
				r := sim.Run(sim.Seed(7), sc)
				forwarding(t, 7, sim.Options{}, r)
				if b.Name == "silent" && who == 0 {
					require.Positive(t, r.Views, "a silent primary must lose its view")
				}
				if (b.Name == "equivocate" || b.Name == "bad-payload") && who == 0 || b.Name == "vote-twice" {
					require.Positive(t, r.Evidence, "this lie leaves proof")
				}
			})
		}
	}
}

// Without log compaction, a replica that missed more than three windows (L = 2K each) catches up from the others' logs
// (spec C5, S1).
func TestCatchUpOverThreeWindows(t *testing.T) {
	sc := sim.Scenario{
		Interval: 4, Window: 4, Clients: 2, OpsBlock: 1, Ahead: 2, Burst: true, Decisions: 40,
		Crashes: []sim.Crash{{Replica: 3, At: 20 * clock.Millisecond, Down: 2 * clock.Second}}, Heal: 3 * clock.Second,
		Until: 60,
	}
	r := sim.Run(sim.Seed(3), sc)
	forwarding(t, 3, sim.Options{}, r)
	require.Equal(t, 1, r.Crashes)
	require.Greater(t, r.Missed, 3*2*4, "the replica must have been behind by more than three windows")
}

// Evidence against the equivocating primary verifies, and the view moves on.
func TestEquivocationIsConvicted(t *testing.T) {
	sc := sim.Scenario{Byzantine: []sim.Liar{{Replica: 0, Behaviour: "equivocate"}}, Burst: true}
	r := sim.Run(sim.Seed(1), sc)
	forwarding(t, 1, sim.Options{}, r)
	require.Positive(t, r.Evidence)
	require.Positive(t, r.Views)
}

// A scenario that exceeds the fault model is refused.
func TestBeyondF(t *testing.T) {
	sc := sim.Scenario{Byzantine: []sim.Liar{{Replica: 0, Behaviour: "silent"}, {Replica: 1, Behaviour: "silent"}}}
	r := sim.Run(sim.Seed(1), sc)
	require.NotNil(t, r.Failure)
	require.Equal(t, "scenario", r.Failure.Oracle)
}

// The tally of a campaign does not depend on the number of workers.
func TestCampaignIsDeterministic(t *testing.T) {
	longtest.Slow(t)
	c := sim.Campaign{From: 1, To: longtest.Pick[uint64](4, 16), Workers: 1, Twice: 4}
	one := c.Run()
	c.Workers = 3
	three := c.Run()
	one.Elapsed, three.Elapsed = 0, 0
	require.Equal(t, one, three)
	require.Empty(t, one.Failures)
	require.Equal(t, c.To, one.Worlds)
}

// BenchmarkWorld measures decisions per second on one core, with two synchronous clients and with 256 operations in
// flight.
func BenchmarkWorld(b *testing.B) {
	for name, sc := range map[string]sim.Scenario{
		"few":  {Burst: true, Decisions: 100},
		"many": sim.Busy(),
	} {
		b.Run(name, func(b *testing.B) {
			decisions := 0
			for i := range b.N {
				r := sim.Run(sim.Seed(uint64(i)), sc)
				if r.Failure != nil {
					b.Fatal(r.Failure)
				}
				decisions += r.Decisions
			}
			b.ReportMetric(float64(decisions)/b.Elapsed().Seconds(), "decisions/s")
		})
	}
}

// If the missing headers up to a base do not fit in one answer, each pull must continue where the last one ended, or
// the base is never reached.
func TestShortAnswersReachTheBase(t *testing.T) {
	for seed := uint64(1); seed <= longtest.Pick[uint64](5, 60); seed++ {
		r := sim.Run(sim.Seed(seed), sim.Scenario{
			Interval: 6, Window: 5, Clients: 3, Ahead: 4, OpsBlock: 3, Burst: true, Answer: 809,
			Byzantine: []sim.Liar{{Replica: 0, Behaviour: "withhold"}},
			Links: sim.Links{
				DelayMin: 200 * clock.Microsecond, DelayMax: 2 * clock.Millisecond, SlowPercent: 5, LossPercent: 4, DuplicatePercent: 18,
			},
			Pauses: []sim.Pause{
				{Replica: 1, From: 40 * clock.Millisecond, To: 900 * clock.Millisecond},
				{Replica: 3, From: 45 * clock.Millisecond, To: 600 * clock.Millisecond},
			},
			Heal: 910 * clock.Millisecond,
		})
		forwarding(t, seed, sim.Options{}, r)
	}
}

// A scenario survives a round trip through its file format and produces the same trace.
func TestScenarioFile(t *testing.T) {
	for seed := uint64(1); seed <= 40; seed++ {
		sc := sim.Generate(sim.Seed(seed), sim.Options{})
		back, err := sim.ParseScenario(sc.TOML())
		require.NoError(t, err)
		require.Equal(t, sc, back)
		if seed <= longtest.Pick[uint64](1, 8) {
			require.Equal(t, sim.Play(sc).Hash, sim.Play(back).Hash)
		}
	}
	_, err := sim.ParseScenario([]byte("replicas = 4\nreplicsa = 5\n"))
	require.ErrorIs(t, err, sim.ErrScenario)
	require.ErrorContains(t, err, "replicsa")
}

// A Recorder's tape reproduces its run, and arbitrary bytes also describe a run.
func TestBytesAreWorlds(t *testing.T) {
	for seed := uint64(1); seed <= longtest.Pick[uint64](2, 10); seed++ {
		r := sim.Record(sim.Seed(seed))
		once := sim.Run(r, sim.Generate(r, sim.Options{}))
		src := sim.Bytes(r.Tape())
		again := sim.Run(src, sim.Generate(src, sim.Options{}))
		require.Equal(t, once.Hash, again.Hash)
	}
	src := sim.Bytes(nil)
	r := sim.Run(src, sim.Generate(src, sim.Options{}))
	require.Nil(t, r.Failure)
}

// One replica runs as two processes with the same key and separate disks. Any failover script can cause this Byzantine
// fault (Bano et al., Twins, 2020).
func TestTwins(t *testing.T) {
	for seed := uint64(1); seed <= longtest.Pick[uint64](4, 20); seed++ {
		r := sim.Run(sim.Seed(seed), sim.Scenario{Twins: []int{int(seed % 4)}, Burst: true})
		forwarding(t, seed, sim.Options{}, r)
	}
}

// A quorum continues when one correct replica is permanently disconnected.
func TestLost(t *testing.T) {
	for lost := range 4 {
		r := sim.Run(sim.Seed(1), sim.Scenario{Lost: []int{lost}, Burst: true})
		forwarding(t, 1, sim.Options{}, r)
	}
	require.ErrorIs(t, sim.Scenario{Lost: []int{1}, Twins: []int{2}}.Validate(), sim.ErrScenario)
}

// The cluster tolerates the loss of any single message on a healthy network (spec S3).
func TestOneMessageLost(t *testing.T) {
	longtest.Slow(t)
	for k := message.KindPrePrepare; k < message.KindReply; k++ {
		for nth := 1; nth <= longtest.Pick(1, 3); nth++ {
			sc := sim.Scenario{Burst: true, Rules: []sim.Rule{{Do: sim.Drop, Kinds: []string{k.String()}, Nth: nth, Always: true}}}
			forwarding(t, 1, sim.Options{}, sim.Run(sim.Seed(1), sc))
		}
	}
}

// Two of four replicas run as twins on both sides of a partition. Agreement is violated, and their signed messages
// convict exactly those two (I17). No correct replica is ever convicted.
func TestBeyondFIsConvicted(t *testing.T) {
	sc := sim.Scenario{
		Beyond: true, Twins: []int{0, 1}, Burst: true, Heal: clock.Second, Limit: clock.Second,
		Rules: []sim.Rule{
			{Do: sim.Drop, From: []int{0, 1, 2}, To: []int{3, 4, 5}},
			{Do: sim.Drop, From: []int{3, 4, 5}, To: []int{0, 1, 2}},
		},
	}
	forks := 0
	for seed := uint64(1); seed <= 10; seed++ {
		r := sim.Run(sim.Seed(seed), sc)
		forwarding(t, seed, sim.Options{}, r)
		if r.Broken != nil {
			require.Equal(t, "I1", r.Broken.Oracle, r.Broken.What)
			require.Equal(t, 2, r.Convicted)
			forks++
		}
	}
	require.Positive(t, forks, "the two sides may build the same blocks, but not always")
	for seed := uint64(1); seed <= longtest.Pick[uint64](2, 10); seed++ {
		sc := sim.Generate(sim.Seed(seed), sim.Options{})
		sc.Beyond, sc.Twins, sc.Limit = true, []int{0, 1, 2}[:2+seed%2], 8*clock.Second
		forwarding(t, seed, sim.Options{}, sim.Play(sc))
	}
}

func TestStoppedCampaign(t *testing.T) {
	stop := make(chan struct{})
	close(stop)
	require.Zero(t, sim.Campaign{From: 1, To: 10, Stop: stop}.Run().Worlds)
}

// With Beat, all replicas run in lockstep and still make progress.
func TestBeat(t *testing.T) {
	const beat = 10 * clock.Millisecond
	sends := 0
	sc := sim.Scenario{Beat: beat, Links: sim.Links{DelayMin: beat, DelayMax: beat}}
	r := sim.Play(sc, sim.WithTrace(func(e sim.Event) {
		if e.Kind == sim.EventSend && e.Replica < 4 {
			sends++
			require.Zero(t, e.At%beat, "%v", e)
		}
	}))
	require.Nil(t, r.Failure)
	require.Greater(t, sends, 100)
	sc.Beat = clock.Second
	require.ErrorIs(t, sc.Validate(), sim.ErrScenario)
}
