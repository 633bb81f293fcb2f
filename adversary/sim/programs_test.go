package sim_test

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary/sim"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
)

// Replicas are upgraded and downgraded at awkward moments, and Byzantine replicas offer versions that they do not
// support. Each block must be executed under the version that the rule determines, by a program that supports it (spec
// X8).
func TestProgramsChange(t *testing.T) {
	longtest.Slow(t)
	marks := []string{"next version of the application"}
	if longtest.Enabled() {
		marks = append(marks, "program that does not play the next version replaced")
	}
	search(t, including("swap"), marks...)
}

// An application that panics while its replica starts is reported with the panic.
func TestPanicAtStart(t *testing.T) {
	sc := sim.Scenario{Crashes: []sim.Crash{{Replica: 1, Step: 1, Down: 50 * clock.Millisecond}}} // after its first stable checkpoint
	r := sim.Play(sc, sim.WithApp(func(replica int) pbft.Application { return &unrestorable{replica: replica} }))
	require.NotNil(t, r.Failure)
	require.Equal(t, "I18", r.Failure.Oracle, r.Failure)
	require.Contains(t, r.Failure.What, "cannot restore")
}

// unrestorable is an application that cannot restore its snapshot on replica 1.
type unrestorable struct{ replica int }

func (*unrestorable) Execute(b *pbft.Block) [][]byte { return make([][]byte, len(b.Ops)) }
func (*unrestorable) Digest() pbft.Digest            { return pbft.Digest{} }
func (*unrestorable) Snapshot(io.Writer) error       { return nil }
func (a *unrestorable) Restore(io.Reader) error {
	if a.replica == 1 {
		panic("cannot restore")
	}
	return nil
}

// A member that joins after version 0 was dropped begins with a snapshot, and one that can execute block 1 ignores no block (spec C7).
func TestJoinerAfterADroppedVersion(t *testing.T) {
	longtest.Slow(t)
	for _, drop := range []bool{false, true} {
		sc := sim.Scenario{
			Replicas: 5, Joiners: 1, Interval: 2, Keep: 1000, DropVersions: drop,
			Heal: 2 * clock.Second, Trickle: 2 * clock.Second,
			Crashes: []sim.Crash{{All: true, Swap: true, At: 100 * ms, Down: ms}},
			Changes: []sim.Change{{Voters: []int{0, 1, 2, 3}, Observers: []int{4}, At: 2 * clock.Second}},
		}

		r := sim.Play(sc)

		require.Nil(t, r.Failure)
		require.Equal(t, drop, r.Marks["block 1 ignored for a snapshot"] > 0)
		require.Equal(t, drop, r.Marks["state of others installed"] > 0)
	}
}
