package shrink_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/shrink"
	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// never is an invariant: no event satisfies the function.
type never func(sim.Event) bool

func (never) Name() string { return "never" }

func (f never) OnEvent(_ *sim.World, e sim.Event) error {
	if f(e) {
		return errors.New("it happened")
	}
	return nil
}

func (never) AtEnd(*sim.World) error { return nil }

// noView is an invariant that breaks when a replica enters view v, so that there are failures without a bug.
func noView(v message.View) []sim.Option {
	return []sim.Option{sim.WithInvariant(never(func(e sim.Event) bool { return e.Kind == sim.EventEnter && e.View >= v }))}
}

// noisy is a scenario with every kind of fault.
func noisy() sim.Scenario {
	ms := clock.Millisecond
	return sim.Scenario{
		Name: "noisy", Seed: 7, Replicas: 7, Decisions: 3, Clients: 2, Ahead: 2, Interval: 3, Encode: true, Burst: true,
		Byzantine: []sim.Liar{{Replica: 3, Behaviour: "compose(low-vote,replay)"}, {Replica: 0, Behaviour: "silent"}},
		Links:     sim.Links{DelayMin: ms / 3, DelayMax: 7 * ms, LossPercent: 3, SlowPercent: 2, DuplicatePercent: 4},
		Crashes:   []sim.Crash{{Replica: 2, At: 123456789, Down: 78 * ms}, {Replica: 5, At: 201 * ms, Down: 33 * ms}},
		Cuts:      []sim.Cut{{Side: []int{1, 4}, From: 77 * ms, To: 99 * ms}},
		Pauses:    []sim.Pause{{Replica: 6, From: 40 * ms, To: 55 * ms}},
		Disks:     []sim.Disk{{Replica: 4, Fault: sim.Slow, By: 3 * ms}},
		Clocks:    []sim.Clock{{Replica: 1, Skew: -300}},
		Rules:     []sim.Rule{{Do: sim.Duplicate, Kinds: []string{"COMMIT"}, From: []int{2, 4}, Nth: 3, By: 9 * ms}},
		Heal:      600 * ms, TurnMax: 100_000, SyncMax: 2 * ms, ExecMax: ms,
	}
}

// Entering view 1 takes no fault and few messages: a request, an expired timer on both of two replicas, and a
// VIEW-CHANGE.
func TestShrinksToAFewEvents(t *testing.T) {
	longtest.Slow(t)
	o := shrink.Options{With: noView(1), Plays: 3000, Found: "a test"}
	phases := map[string]bool{}
	o.Progress = func(phase string, r *shrink.Report) {
		phases[phase] = true
		require.Equal(t, "never", r.Failure.Oracle)
	}
	r := shrink.Run(noisy(), o)
	require.True(t, r.Minimal)
	require.LessOrEqual(t, r.Events, 10)
	require.Greater(t, r.Before, 100)
	require.Contains(t, phases, "messages")

	sc := r.Scenario
	for i := range sc.Rules {
		require.Equal(t, sim.Drop, sc.Rules[i].Do)
	}
	require.Equal(t, sim.Scenario{
		Name: "noisy", Seed: sc.Seed, Replicas: 2, Decisions: 1, Clients: 1, Ahead: 1, OpsBlock: 1, Rules: sc.Rules,
		Links: sc.Links, Heal: sc.Heal, Burst: sc.Burst,
	}, sc, "nothing unnecessary may remain")
	again := sim.Play(sc, o.With...)
	require.Equal(t, r.Failure, again.Failure)
	require.Equal(t, r.Hash, again.Hash)
	require.Nil(t, sim.Play(sc).Failure, "without the invariant, the cluster must recover from the scenario")
}

// Each delivered message of a minimal result is needed. The test drops each by its sending time, which is not how the
// shrinker does it.
func TestEveryMessageIsNeeded(t *testing.T) {
	longtest.Slow(t)
	with := noView(1)
	sc := sim.Scenario{Decisions: 1, Clients: 1, Ahead: 1, Byzantine: []sim.Liar{{Replica: 0, Behaviour: "silent"}}}
	r := shrink.Run(sc, shrink.Options{With: with, Plays: 3000})
	require.True(t, r.Minimal)
	_, arrived, events := count(r.Scenario, with)
	require.NotEmpty(t, arrived)
	require.Equal(t, r.Events, events)
	for _, e := range arrived {
		sc := r.Scenario
		sc.Limit = r.Failure.At + 100*clock.Millisecond - sc.Heal
		sc.Rules = append([]sim.Rule{{
			Do: sim.Drop, From: []int{e.Replica}, To: []int{e.Peer}, Kinds: []string{e.Msg.Kind().String()},
			Begin: e.At, End: e.At + 1, Always: true,
		}}, sc.Rules...)
		if without, _, others := count(sc, with); without.Failure != nil && without.Failure.Oracle == "never" {
			require.GreaterOrEqual(t, others, events, "without %v there is still %v", e, without.Failure)
		}
	}
}

// count runs a scenario. It returns the sending event of each delivered message, and the number of these plus expired
// timers.
func count(sc sim.Scenario, with []sim.Option) (r *sim.Result, arrived []sim.Event, events int) {
	sent, fired := map[uint64]sim.Event{}, map[string]bool{}
	r = sim.Play(sc, append(with, sim.WithTrace(func(e sim.Event) {
		switch e.Kind {
		case sim.EventSend:
			sent[e.ID] = e
			if m, ok := e.Msg.(*message.Suspect); ok {
				fired[fmt.Sprint(e.Replica, m.View)] = true
			}
		case sim.EventDeliver:
			arrived = append(arrived, sent[e.ID])
		}
	}))...)
	return r, arrived, len(arrived) + len(fired)
}

// A combined behaviour is reduced to the part that matters.
func TestBehaviours(t *testing.T) {
	longtest.Slow(t)
	with := []sim.Option{sim.WithInvariant(never(func(e sim.Event) bool { return e.Kind == sim.EventEvidence }))}
	sc := sim.Scenario{Decisions: 2, Burst: true, Byzantine: []sim.Liar{
		{Replica: 2, Behaviour: "compose(after(1ms,delay(3ms)),when(decided>=0,compose(replay,vote-twice)))"},
	}}
	r := shrink.Run(sc, shrink.Options{With: with, Plays: 1500})
	require.Equal(t, []sim.Liar{{Replica: 2, Behaviour: "vote-twice"}}, r.Scenario.Byzantine)
}

// A liveness failure keeps its cause: no more messages are lost after Heal than in the original scenario, and the time
// limit stays the same.
func TestLiveness(t *testing.T) {
	longtest.Slow(t)
	sc := sim.Scenario{
		Decisions: 3, Burst: true, Heal: 200 * clock.Millisecond, Limit: 2 * clock.Second,
		Links: sim.Links{LossPercent: 5},
		Cuts:  []sim.Cut{{Side: []int{1}, From: 5 * clock.Millisecond, To: 9 * clock.Millisecond}},
		Rules: []sim.Rule{{Do: sim.Drop, To: []int{2}, End: 90 * clock.Second, Always: true}},
	}
	r := shrink.Run(sc, shrink.Options{Plays: 100})
	require.NotNil(t, r.Failure)
	require.Equal(t, "I13", r.Failure.Oracle)
	require.Equal(t, sc.Limit, r.Scenario.Limit)
	for _, rule := range r.Scenario.Rules {
		require.True(t, !rule.Always || rule.End > 0 && len(rule.To) == 1, "%+v", rule)
	}
	require.Empty(t, r.Scenario.Cuts)
	require.Less(t, r.Events, r.Before)
}

func TestWhatPassesStays(t *testing.T) {
	sc := sim.Scenario{Decisions: 2}
	r := shrink.Run(sc, shrink.Options{})
	require.Nil(t, r.Failure)
	require.Equal(t, sc, r.Scenario)
	require.Equal(t, 1, r.Plays)

	sc = sim.Scenario{Window: 9}
	require.Nil(t, shrink.Run(sc, shrink.Options{}).Failure, "no scenario")
}

// The search ends with its budget, and equal inputs give equal results.
func TestBudget(t *testing.T) {
	longtest.Slow(t)
	o := shrink.Options{With: noView(1), Plays: 30}
	one, two := shrink.Run(noisy(), o), shrink.Run(noisy(), o)
	require.False(t, one.Minimal)
	require.LessOrEqual(t, one.Plays, 31)
	require.NotNil(t, one.Failure)
	two.Elapsed = one.Elapsed
	require.Equal(t, one, two)
	require.NotNil(t, sim.Play(one.Scenario, o.With...).Failure)

	o.Same = func(a, b *sim.Failure) bool { return a.What == b.What && a.At == b.At }
	require.Equal(t, one.Before, shrink.Run(noisy(), o).Before)
}

// A replay file parses to its scenario.
func TestFile(t *testing.T) {
	r := shrink.Report{
		Scenario: noisy(), Failure: &sim.Failure{Oracle: "I1", At: clock.Second, What: "two\nlines"},
		Found: "twothirds simulate --seeds 1..9", Events: 5, Before: 99, Minimal: true, Hash: 0xab,
	}
	b := r.File("fork.toml")
	sc, err := sim.ParseScenario(b)
	require.NoError(t, err)
	require.Equal(t, noisy(), sc)
	for _, line := range []string{
		"# I1 at 1s: two\n# lines\n", "twothirds replay fork.toml\n", "twothirds simulate --seeds 1..9\n",
		"from 99 events to 5; every remaining message is needed", "00000000000000ab",
	} {
		require.Contains(t, string(b), line)
	}
}
