package sim_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A goal sets the length of a run before the faults are drawn. No fault may shorten it, because others depend on it.
func TestGoalsCombineWithEveryFault(t *testing.T) {
	longtest.Slow(t)
	for _, f := range sim.Faults() {
		for seed := range longtest.Pick[uint64](20, 200) {
			sc := sim.Generate(sim.Seed(seed), sim.Options{Replicas: 7, With: []string{"goals", "faint", f.Name}})
			require.NoError(t, sc.Validate(), "%s, seed %d", f.Name, seed)
		}
	}
}

// Every generated scenario stays within the fault model and can be written as a file.
func TestGenerated(t *testing.T) {
	longtest.Slow(t)
	for _, n := range []int{0, 1, 2, 3, 4, 5, 7, 10, 13} {
		for seed := uint64(1); seed <= longtest.Pick[uint64](10, 400); seed++ {
			sc := sim.Generate(sim.Seed(seed), sim.Options{Replicas: n})
			require.NoError(t, sc.Validate(), "n = %d, seed %d", n, seed)
			back, _, err := sim.ReadScenario("", sc.TOML())
			require.NoError(t, err, "n = %d, seed %d", n, seed)
			require.Equal(t, sc, back)
		}
	}
	for seed := range longtest.Pick[uint64](20, 400) { // the ends of each range, as fuzzers and property tests draw them
		chance := rand.New(rand.NewPCG(seed, 0))
		src := sim.Func(func(_ string, n uint64) uint64 {
			return [...]uint64{0, n - 1, n / 2, chance.Uint64N(n)}[chance.IntN(4)]
		})
		sc := sim.Generate(src, sim.Options{})
		_, _, err := sim.ReadScenario("", sc.TOML())
		require.NoError(t, err, "seed %d", seed)
	}
	for _, f := range sim.Faults() { // with only one kind of fault, that fault must be able to occur
		for seed := uint64(1); seed <= longtest.Pick[uint64](3, 60); seed++ {
			sc := sim.Generate(sim.Seed(seed), sim.Options{Only: []string{f.Name}, Decisions: 20 * int(1+seed%3*100)})
			_, _, err := sim.ReadScenario("", sc.TOML())
			require.NoError(t, err, "%s, seed %d", f.Name, seed)
		}
	}
}

// The tasks of goals name replicas, of which a cluster may have only one.
func TestGoalsFitEverySize(t *testing.T) {
	for _, n := range []int{1, 2, 3, 100} {
		for seed := range uint64(60) {
			sc := sim.Generate(sim.Seed(seed), sim.Options{Replicas: n, With: []string{"goals"}})
			require.NoError(t, sc.Validate(), "n = %d, seed %d", n, seed)
		}
	}
}

// present returns the kinds of faults that can be recognized in a scenario.
func present(sc *sim.Scenario) (out []string) {
	has := func(name string, yes bool) {
		if yes {
			out = append(out, name)
		}
	}
	has("liar", len(sc.Byzantine) > 0)
	has("rise", sc.Levels.First < message.NewestLevel())
	for _, f := range sc.Floods {
		has("session-flood", f.Kind == "")
		greedy := f.Kind == sim.FloodBundles || f.Kind == sim.FloodQueries || f.Kind == sim.FloodReads
		has("greed", greedy && sc.QueryViews == 0) // views bring floods of their own
		has("request-flood", f.Kind != "" && f.Kind != sim.FloodCostly && f.Kind != sim.FloodNumbers && !greedy)
		has("wrap", f.Kind == sim.FloodNumbers)
	}
	has("small-pool", sc.Pool > 0)
	has("proofs", sc.Proofs)
	has("members", len(sc.Changes) > 0)
	has("misled", len(sc.Misled) > 0)
	has("twin", len(sc.Twins) > 0)
	has("lost", len(sc.Lost) > 0)
	has("loss", sc.Links.LossPercent > 0)
	has("duplicate", sc.Links.DuplicatePercent > 0)
	has("slow-links", sc.Links.SlowPercent > 0)
	has("spread", sc.Links.Spread != sim.Uniform)
	has("reorder", !sc.Links.InOrder)
	has("bandwidth", len(sc.Pipes) > 0)
	has("cuts", len(sc.Cuts) > 0)
	has("pause", len(sc.Pauses) > 0)
	has("flip", len(sc.Flips) > 0)
	has("mistake", len(sc.Mistakes) > 0)
	has("crowd", sc.Clients > 5)
	has("reopen", sc.Reopen > 0)
	has("wide", sc.Wide)
	has("prefer", sc.Prefer)
	has("dispersal", sc.Dispersal)
	has("budget", sc.Costly)
	has("watch", sc.Watch > 0)
	has("home", sc.Home)
	has("reads", sc.Reads)
	has("member-reads", sc.MemberReads)
	has("query-views", sc.QueryViews > 0)
	has("evict", sc.Sessions > 0)
	has("bundle", sc.Bundle > 0)
	has("slow-app", sc.ExecMax >= 5*clock.Millisecond)
	has("keep", sc.Keep > 0)
	for _, r := range sc.Rules {
		has(string(r.Do), r.Do != sim.Delay || r.Always)
		has("slow-links", r.Do == sim.Delay && !r.Always)
	}
	for _, d := range sc.Disks {
		has(string(d.Fault), true)
	}
	for _, c := range sc.Crashes {
		has("amnesia", c.Amnesia)
		has("power", c.All)
		has("effect", c.Effect > 0)
		has("crash", !c.Amnesia && !c.All && !c.Orderly && c.Effect == 0 && c.Step == 0)
		has("step", c.Step > 0)
		has("stop", c.Orderly)
	}
	for _, c := range sc.Clocks {
		has("skew", c.Skew != 0)
		has("drift", c.Drift != 0)
		has("grain", c.Grain != 0)
		has("late", c.Late != 0)
		has("wall", len(c.Wall) > 0)
	}
	has("calls", sc.Calls > 0)
	has("quiet", sc.Quiet > 0)
	has("wrap", sc.SessionWindow > 0)
	has("real-log", sc.RealLog)
	has("avoid", len(sc.Avoid) > 0)
	has("defer-writes", sc.DeferWrites)
	slices.Sort(out)
	return slices.Compact(out)
}

// Only puts a kind of fault, and no other, in every scenario. Without removes it and leaves the rest of the scenario
// unchanged.
func TestOnlyAndWithout(t *testing.T) {
	shows := map[string][]string{
		"slow-disk": {"slow"}, "mute": {"drop"}, "forger": {"liar"}, "faint": {"drop"}, "slow-primary": {"liar", "crowd", "wide"}, "outage": {"drop", "lost"},
		"session-flood": {"session-flood", "evict"},
		"overstay":      {"liar"}, "stretch-term": {"liar"}, "cut-terms": {"liar"}, "regain-turn": {"liar"},
		"keep-seat": {"liar", "members"}, "censor-one": {"liar"}, "hold-level": {"liar", "rise"}, "lock-out": {"liar", "evict"},
		"starve-latecomer": {"liar", "keep", "members", "crash"}, "forge-past": {"liar", "keep", "members"},
		"false-complaints": {"liar", "request-flood"}, "member-complaints": {"liar"}, "flood-bytes": {"liar", "request-flood"},
		"waste-work": {"liar"}, "pause-others": {"liar", "request-flood"},
		"mislead-voter": {"misled", "members", "reads"}, "leak-plan": {"liar", "members"}, "spend-budget": {"liar", "budget"}, "lost-replies": {"drop"},
		"accomplice": {"liar"},
		"swap":       {"crash", "effect", "power", "step", "stop"}, "mend": {"mistake", "crash", "effect", "power", "step", "stop"},
	}
	for _, cut := range []string{"partition", "one-way", "bridge", "star", "flap", "clog", "swizzle", "leader"} {
		shows[cut] = []string{"cuts"}
	}
	for _, disk := range []string{"lost-sync", "stale-read", "old-image", "rot", "misdirected"} {
		shows[disk] = []string{"crash", "effect", disk}
	}
	shows["member-reads"] = []string{"member-reads", "reads"}
	shows["query-views"] = []string{"query-views", "reads"}
	shows["lag"] = []string{"crash", "stop", "cuts"}
	shows["lost-blocks"] = []string{"crash", "stop", "lost-blocks"}
	away := []string{"keep", "cuts", "crash", "stop"}
	for name, more := range map[string]string{
		"keep": "keep", "break": "step", "bad-state": "bad-state", "no-states": "no-states", "source": "liar",
		"rotten-state": "rotten-state", "gone-states": "gone-states",
	} {
		shows[name] = append([]string{more}, away...)
	}
	shared := []string{"cuts", "crash", "effect", "stop", "step", "power", "drop", "liar", "lost", "wide"} // other kinds also add these
	for _, f := range sim.Faults() {
		want := shows[f.Name]
		if want == nil {
			want = []string{f.Name}
		}
		seen := 0
		for seed := uint64(1); seed <= 40; seed++ {
			sc := sim.Generate(sim.Seed(seed), sim.Options{Replicas: 7, Only: []string{f.Name}})
			require.Subset(t, want, present(&sc), "%s, seed %d", f.Name, seed)
			if len(present(&sc)) > 0 {
				seen++
			}
			without := sim.Generate(sim.Seed(seed), sim.Options{Replicas: 7, Without: []string{f.Name}})
			if len(want) == 1 && !slices.Contains(shared, want[0]) {
				require.NotContains(t, present(&without), want[0], "seed %d", seed)
			}
		}
		require.Greater(t, seen, 30, "%s", f.Name)
	}
	taken := 0
	for seed := uint64(1); seed <= 100; seed++ {
		with := sim.Generate(sim.Seed(seed), sim.Options{Without: []string{"states"}})
		without := sim.Generate(sim.Seed(seed), sim.Options{Without: []string{"states", "disks", "clocks"}})
		require.Empty(t, without.Disks)
		require.Empty(t, without.Clocks)
		if len(with.Disks) == 0 || len(with.Clocks) == 0 || without.Heal == 0 {
			continue
		}
		taken++
		with.Disks, with.Clocks, with.Crashes, without.Crashes = nil, nil, nil, nil // a bad disk comes with a crash
		require.Equal(t, with, without)
	}
	require.Positive(t, taken)
	for seed := uint64(1); seed <= 100; seed++ {
		sc := sim.Generate(sim.Seed(seed), sim.Options{Without: []string{"liars", "lost", "outage"}})
		require.Empty(t, sc.Byzantine)
		require.Empty(t, sc.Lost)
	}
	o := sim.Options{Without: []string{"dsks"}}
	require.ErrorContains(t, o.Validate(), "dsks")
}

// A replica fault named in With appears in every scenario that can have it, in addition to the other faults.
func TestWith(t *testing.T) {
	found := map[string]int{}
	for seed := uint64(1); seed <= 40; seed++ {
		for _, name := range []string{"liar", "lost", "flip", "rot"} {
			sc := sim.Generate(sim.Seed(seed), sim.Options{With: []string{name}})
			if slices.Contains(present(&sc), name) {
				found[name]++
			}
		}
	}
	require.Equal(t, map[string]int{"liar": 40, "lost": 40, "flip": 40, "rot": 40}, found)
}

// The attacker's invented client keeps the only session in use. The other clients get one only from a reservation (spec X13).
func TestInventedClientKeepsTheOnlySession(t *testing.T) {
	longtest.Slow(t)
	sc := saved(t, "only-session")
	require.Equal(t, []sim.Liar{{Replica: 0, Behaviour: "cut-terms"}}, sc.Byzantine)
	require.Equal(t, 1, sc.Sessions)

	require.Nil(t, sim.Play(sc).Failure)
}

// These scenarios once exposed bugs. Each file describes its bug.
func TestReplays(t *testing.T) {
	longtest.Only(t)
	files, err := filepath.Glob("testdata/replays/*.toml")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, f := range files {
		t.Run(filepath.Base(f), func(t *testing.T) {
			b, err := os.ReadFile(f)
			require.NoError(t, err)
			sc, err := sim.ParseScenario(b)
			require.NoError(t, err)
			require.NotEmpty(t, sc.About)
			for seed := range uint64(3) {
				sc.Seed += seed
				require.Nil(t, sim.Play(sc).Failure, fmt.Sprint("seed ", sc.Seed))
			}
		})
	}
}
