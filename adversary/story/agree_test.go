package story

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// failsAt is an invariant that is violated at the first event that matches, and blames that event's replica.
type failsAt func(*sim.Event) bool

func (failsAt) Name() string           { return "fails" }
func (failsAt) AtEnd(*sim.World) error { return nil }

func (f failsAt) OnEvent(_ *sim.World, e sim.Event) error {
	if f(&e) {
		return errors.New("replica 2 is wrong")
	}
	return nil
}

// The simulator finishes the turn of a violation. A stop later in that turn is not the wrong step.
func TestStopAfterTheViolation(t *testing.T) {
	sc := sim.Scenario{Heal: clock.Second, Crashes: []sim.Crash{{Replica: 2, All: true, At: 10 * clock.Millisecond, Down: clock.Millisecond}}}
	firstCrash := failsAt(func(e *sim.Event) bool { return e.Kind == sim.EventCrash })

	s := New(sc, sim.WithInvariant(firstCrash))

	require.Equal(t, []string{"running", "running", "down", "running"}, lastBands(s))
	require.Equal(t, []string{"0", "0", "down", "0"}, row(s, "view"))
	require.Contains(t, s.wrongStep()[0], "In it, replica 2 crashes.")
}

// A violation in the replay of the log is reported before the start that it belongs to.
func TestViolationDuringAStart(t *testing.T) {
	sc := sim.Scenario{Heal: clock.Second, Crashes: []sim.Crash{{Replica: 2, At: 30 * clock.Millisecond, Down: clock.Millisecond}}}
	replay := failsAt(func(e *sim.Event) bool {
		return e.Kind == sim.EventExecute && e.Replica == 2 && e.At > 30*clock.Millisecond
	})

	s := New(sc, sim.WithInvariant(replay))

	require.Contains(t, s.wrongStep()[0], "In it, replica 2 restarts")
	require.Equal(t, "running", lastBands(s)[2])
	require.Equal(t, "0", row(s, "view")[2])
}

// lastBands says for each process whether the diagram shows it as "running", "down" or "not started" at its bottom.
func lastBands(s *Story) (states []string) {
	d := s.draw()
	for _, lane := range d.Lanes[:s.processes()] {
		state := "not started"
		for _, b := range d.Bands {
			switch {
			case b.X+b.W/2 != lane.X || b.Class == "paused":
			case b.Class == "down":
				state = "down"
			default:
				state = "running"
			}
		}
		states = append(states, state)
	}
	return states
}

// row returns a row of the table of states, or nil.
func row(s *Story, name string) []string {
	for _, r := range s.states() {
		if r.Name == name {
			return r.Values
		}
	}
	return nil
}

// Replica 4 is to replace replica 0, and both are Byzantine.
func TestBeforeAChangeOfMembers(t *testing.T) {
	sc := sim.Scenario{
		Replicas: 5, Joiners: 1, Heal: clock.Second,
		Byzantine: []sim.Liar{{Replica: 0, Behaviour: "late-replies"}, {Replica: 4, Behaviour: "late-replies"}},
		Changes: []sim.Change{
			{Voters: []int{0, 1, 2, 3}, Observers: []int{4}, At: clock.Second, Rival: true},
			{Voters: []int{1, 2, 3, 4}, Observers: []int{0}},
		},
	}

	a := audited(t, sc, sim.WithInvariant(stop{at: 20 * clock.Millisecond}))

	require.Equal(t, "not started", row(a.Story, "view")[4])
	require.Equal(t, []string{"0", "0", "0", "0", "not started"}, row(a.Story, "epoch"))
	a.says("competes with that of a second operator (did not take effect)")
	a.says("each epoch has its own limit on faulty replicas, which counts only its voters")
}

// The adversary does not wait for the time at which the operator would submit a change.
func TestLeakedChangeBeginsEarly(t *testing.T) {
	sc := sim.Scenario{
		Heal:    10 * clock.Second,
		Changes: []sim.Change{{Voters: []int{0, 1, 2, 3}, At: 10 * clock.Second, Leaked: true}},
	}
	newEpoch := failsAt(func(e *sim.Event) bool { return e.Kind == sim.EventEpoch })

	a := audited(t, sc, sim.WithInvariant(newEpoch))

	require.Less(t, a.Broken().At, sc.Changes[0].At)
	require.NotContains(t, a.text, "not before")
	require.NotContains(t, a.text, noEffect)
}

// A power failure does not depend on the replica that the scenario names, which may be down already.
func TestPowerFailureNamesNoReplica(t *testing.T) {
	words := described(sim.Scenario{Replicas: 4, Crashes: []sim.Crash{{Replica: 3, All: true, At: clock.Second}}})

	require.Contains(t, words, "a power failure crashes all running replicas at 1 s")
	require.NotContains(t, words, "replica 3")
}

func TestFaultyClientIsNoParticipant(t *testing.T) {
	require.Contains(t, described(sim.Scenario{CertifiedReads: true}), "an additional client, which the timeline does not show,")
}

func TestNotationIsExplained(t *testing.T) {
	a := audited(t, sim.Scenario{Decisions: 2, Byzantine: []sim.Liar{{Replica: 0, Behaviour: "equivocate"}}})
	cert := &message.CommitCert{Seq: 90, Votes: []message.CertVote{{Signer: 0, Seq: 90}, {Signer: 1, Seq: 91}}}

	a.says("as in 5a and 5b")
	a.says("Other replicas may be behind")
	require.Equal(t, "PC rank (epoch 1, view 2, seq 3)", a.readable("PC rank 1/2/3"))
	require.Contains(t, a.describeMessage(cert), "with votes of replicas 0, 1 (for block 91)")
}

// The legend has each kind of band, and does not give the colour of a view to a view change.
func TestLegendOfBands(t *testing.T) {
	a := audited(t, sim.Scenario{Decisions: 1})

	require.Contains(t, a.page, "in a view (the colour changes with the view)")
	require.NotRegexp(t, `\.l-left::before[^}]*var\(--v\d\)`, string(pageCSS))
}

// A run that passes says whether its Byzantine replica has done anything.
func TestIdleByzantineReplica(t *testing.T) {
	s := New(sim.Scenario{Decisions: 2, Byzantine: []sim.Liar{{Replica: 1, Behaviour: "equivocate"}}})

	require.Contains(t, strings.Join(s.summary(), " "), "None of its messages in the timeline is forged")
}

// A crash that the run never reaches does not claim the step of another one with the same downtime.
func TestCrashesWithEqualDowntimes(t *testing.T) {
	ms := clock.Millisecond
	sc := sim.Scenario{Heal: clock.Second, Crashes: []sim.Crash{{Replica: 2, At: 10 * ms, Down: ms}, {Replica: 2, Effect: 1_000_000, Down: ms}}}

	s := New(sc)

	require.False(t, s.faults[0].Unreached())
	require.True(t, s.faults[1].Unreached())
}
