package statesync

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// complaining is an application whose Restore reaches the right state, and then returns an error.
type complaining struct{ parttest.Tape }

func (a *complaining) Restore(r io.Reader) error {
	_ = a.Tape.Restore(r)
	return io.ErrNoProgress
}

// A start tests the snapshots until one restores. The replica relies on none that has failed, and records the failure
// only if the application is at fault (spec C3).
func TestSnapshotsAreTestedAtTheStart(t *testing.T) {
	complains := InScratch(func() (Application, error) { return new(complaining), nil })
	for name, c := range map[string]struct {
		test      Test
		unfit     message.Seq // this snapshot does not have the state of its manifest
		relied    []message.Seq
		condition recovery.Condition // of the newer snapshot
	}{
		"the newer one restores": {restoring, 4, []message.Seq{4, 8}, recovery.Whole},
		"the older one restores": {restoring, 8, []message.Seq{4}, recovery.Unfaithful},
		"Restore fails":          {complains, 0, nil, recovery.Unfaithful},
		"there is no instance":   {withoutScratch, 0, nil, recovery.Whole},
		"the instance aborts":    {failingWith(exec.Aborted{Cause: io.ErrClosedPipe}), 0, nil, recovery.Whole},
	} {
		here := map[message.Seq]*sample{4: newSample(t, 4, "older"), 8: newSample(t, 8, "newer")}
		if s := here[c.unfit]; s != nil {
			s.Manifest.State[0]++
			s.certify()
		}
		r := newReplica(t, 0, c.test, here[4], here[8])

		r.checkUntested()

		require.Equal(t, c.relied, r.relied(), name)
		require.Equal(t, c.condition, r.conditions(t)[8], name)
		require.Equal(t, c.condition == recovery.Unfaithful, r.Status().Unrestorable != "", name)
	}
}

// A test that fails because the replica stops says nothing about the snapshot.
func TestInterruptedTestCondemnsNoSnapshot(t *testing.T) {
	for _, test := range []Test{restoring, failingWith(io.ErrClosedPipe)} {
		var r *replica
		stopping := func(stream io.Reader) (message.Digest, error) {
			r.Stop(nil)
			return test(stream)
		}
		r = newReplica(t, 0, stopping, newSample(t, 8, "state"))

		r.checkUntested()

		require.Equal(t, []message.Seq{8}, r.relied())
		require.Equal(t, recovery.Whole, r.conditions(t)[8])
		require.False(t, r.tested.Load(), "nothing may be removed")
	}
}

func TestMissingSnapshotIsReportedAsLost(t *testing.T) {
	r := newReplica(t, 0, restoring, newSample(t, 8, "state"))
	require.NoError(t, snapshot.Remove(r.disk, 8))

	r.checkUntested()

	require.Empty(t, r.relied())
	require.Contains(t, r.log.String(), "missing or damaged")
	require.NotContains(t, r.log.String(), "cannot be tested")
}

// Without a scratch instance a snapshot is still read back, and any error of the disk fails it (spec C3).
func TestSnapshotIsReadBackWithoutATest(t *testing.T) {
	r := newReplica(t, 0, nil, newSample(t, 8, "state"))
	for failing := 1; ; failing++ {
		r.disk.failCall(failing)

		err := r.files.test(8)

		if !r.disk.hasFailed() {
			require.NoError(t, err)
			return
		}
		require.ErrorIs(t, err, errFlaky, "call %d", failing)
	}
}

// The application sees a failed read as a broken stream, but the fault is the disk's (spec C3).
func TestFailedReadCondemnsNoSnapshot(t *testing.T) {
	var r *replica
	unlucky := func(stream io.Reader) (message.Digest, error) {
		r.disk.failCall(1)
		return restoring(stream)
	}
	r = newReplica(t, 0, unlucky, newSample(t, 8, strings.Repeat("s", 2*snapshot.ChunkBytes)))

	err := r.files.test(8)

	require.ErrorIs(t, err, errFlaky)
	require.NotErrorIs(t, err, life.ErrApplication)
	require.Equal(t, recovery.Whole, r.conditions(t)[8])
}
