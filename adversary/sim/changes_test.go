package sim_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// replacement returns a scenario in which replica 4 replaces the first primary.
func replacement() sim.Scenario {
	return sim.Scenario{
		Replicas: 5, Joiners: 1, Decisions: 1, Clients: 1, Interval: 2, Burst: true, SyncMax: clock.Millisecond,
		Changes: []sim.Change{{Voters: []int{0, 1, 2, 3}, Observers: []int{4}}, {Voters: []int{1, 2, 3, 4}, Observers: []int{0}}, {Voters: []int{1, 2, 3, 4}}},
	}
}

// Members change under all other faults, also with compaction, new versions, fixed applications and rising levels (spec G1
// to G12).
func TestMembersChange(t *testing.T) {
	longtest.Slow(t)
	marks := []string{"next epoch", "switched before executing the last block"}
	if longtest.Enabled() {
		marks = append(marks, "second change of an epoch ordered", "removed member stopped", "removed member keeps sending",
			"restarted between the writes of a switch", "switched during a view change", "state of others installed")
	}
	search(t, including("members"), marks...)
}

// A crash after any write, sync or send around the switch breaks nothing, whether it stops the leaving primary, a voter
// that stays, the new voter, or all replicas (spec G7, G8).
func TestCrashAtEachStepOfASwitch(t *testing.T) {
	longtest.Slow(t)
	torn := uint64(0)
	for _, c := range []sim.Crash{{Replica: 0}, {Replica: 1}, {Replica: 4}, {Replica: 1, All: true}} {
		for c.Effect = 1; c.Effect <= 30; c.Effect += longtest.Pick(7, 1) {
			sc := replacement()
			c.Epoch, c.Down = 2, 20*clock.Millisecond
			sc.Crashes = []sim.Crash{c}
			r := sim.Play(sc)
			require.Nil(t, r.Failure, "%+v", c)
			require.EqualValues(t, 3, r.Marks["next epoch"], "%+v", c)
			require.NotZero(t, r.Crashes, "%+v", c)
			torn += r.Marks["restarted between the writes of a switch"]
		}
	}
	if longtest.Enabled() {
		require.NotZero(t, torn)
	}
}

// A single founder grows into a cluster, even if it crashes as soon as it has logged the first change (spec G7).
func TestSingleFounderCrashesAtTheSwitch(t *testing.T) {
	for effect := 1; effect <= 12; effect++ {
		sc := replacement()
		sc.Replicas, sc.Changes = 2, []sim.Change{{Voters: []int{0}, Observers: []int{1}}, {Voters: []int{0, 1}}}
		sc.Crashes = []sim.Crash{{Epoch: 1, Effect: effect, Down: clock.Millisecond}}
		require.Nil(t, sim.Play(sc).Failure, effect)
	}
}

// A member that sleeps through three epochs catches up, from whole logs and from compacted ones (spec G9, G11).
func TestMemberSleepsThroughEpochs(t *testing.T) {
	longtest.Slow(t)
	for _, keep := range []int{0, 1} {
		sc := replacement()
		sc.Seed = 1 // no member writes snapshots so slowly that it still has its whole log
		sc.Keep, sc.Until, sc.Heal = keep, 100, 3*clock.Second
		sc.Crashes = []sim.Crash{{Replica: 3, At: clock.Millisecond, Down: sc.Heal}}
		var epochs []string
		r := sim.Play(sc, sim.WithTrace(func(e sim.Event) {
			if e.Kind == sim.EventEpoch && e.Replica == 3 {
				epochs = append(epochs, fmt.Sprint(e.Epoch, e.At > sc.Heal))
			}
		}))
		require.Nil(t, r.Failure)
		require.Contains(t, epochs, "3 true")
		require.Equal(t, keep > 0, r.Marks["state of others installed"] > 0)
	}
}

func TestInvalidChanges(t *testing.T) {
	for want, change := range map[string]func(*sim.Scenario){
		"must join as an observer":  func(s *sim.Scenario) { s.Changes = s.Changes[1:] },
		"must become an observer":   func(s *sim.Scenario) { s.Changes[1].Observers = nil },
		"cannot return":             func(s *sim.Scenario) { s.Changes = append(s.Changes, s.Changes[1]) },
		"no change adds it":         func(s *sim.Scenario) { s.Changes = nil },
		"name each replica once":    func(s *sim.Scenario) { s.Changes[0].Observers = []int{3, 4} },
		"there are only 5":          func(s *sim.Scenario) { s.Changes[2].Observers = []int{5} },
		"none of the 5 replicas":    func(s *sim.Scenario) { s.Joiners = 5 },
		"more than f of the voters": func(s *sim.Scenario) { s.Lost = []int{3, 4} },
		"there are only 3 changes":  func(s *sim.Scenario) { s.Crashes = []sim.Crash{{Epoch: 4, Effect: 1}} },
		"also needs effect":         func(s *sim.Scenario) { s.Crashes = []sim.Crash{{Epoch: 1}} },
		"could forge unsigned":      func(s *sim.Scenario) { s.Unsigned, s.Byzantine = true, []sim.Liar{{Behaviour: "silent"}} },
	} {
		sc := replacement()
		change(&sc)
		require.ErrorContains(t, sc.Validate(), want)
	}
	sc := replacement()
	sc.Lost = []int{0, 4} // they never vote in the same epoch
	require.NoError(t, sc.Validate())
}
