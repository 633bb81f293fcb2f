package boot

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/internal/statesync"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// withProvisional returns a site whose log leads to block 4, and that has a provisional snapshot of block 8.
func withProvisional(t *testing.T, phase string) *site {
	d := newSite(t)
	d.blocks(1, 4)
	d.stable(4)
	d.certified(8, recovery.NotTried)
	require.NoError(t, snapshot.WriteFile(d.dir, "provisional", []byte(`{"block":8,"phase":"`+phase+`"}`)))
	return d
}

func TestProvisionalSnapshotGetsOneStart(t *testing.T) {
	d, diverged := withProvisional(t, "downloaded"), &core.DivergedError{Seq: 12}

	err := d.startsAt(8, d.volatile()).Origin.BlameTrial(diverged)
	require.ErrorIs(t, err, ErrStartAgain)
	require.NotErrorIs(t, err, diverged)

	require.ErrorIs(t, d.startsAt(4, d.volatile()).Origin.BlameTrial(diverged), diverged)
	require.Empty(t, d.files())
}

func TestConfirmedSnapshotIsUsedButNotVouchedFor(t *testing.T) {
	d := withProvisional(t, "confirmed")
	for range 2 {
		require.Empty(t, d.startsAt(8, d.volatile()).Snapshots.Kept)
	}
}

func TestDurableStateOfAFailedTrialIsVoid(t *testing.T) {
	d := withProvisional(t, "downloaded")
	app := d.durable(0)
	d.startsAt(8, app)

	for range 2 {
		from, err := d.start(app)
		require.NoError(t, err)
		require.Zero(t, from.Core.Executed.Seq)
		require.Zero(t, from.Core.State.Low.Seq)
	}

	d.certified(4, recovery.NotTried)
	d.startsAt(4, app)
	d.failing("Restore")
	d.startsAt(4, app)
}

// Otherwise an application that cannot replace its state would never get to restore a true snapshot.
func TestTrialWaitsUntilTheStateIsDiscarded(t *testing.T) {
	d := withProvisional(t, "downloaded")
	d.fail = func(call string) error { return map[string]error{"Restore": exec.ErrDiscardState}[call] }
	_, err := d.start(d.durable(4))
	require.ErrorIs(t, err, exec.ErrDiscardState)

	d.fail = nil
	d.startsAt(8, d.durable(0))
}

// The offline backup and `log verify` read the directory without a start.
func TestToolsDistrustAProvisionalSnapshot(t *testing.T) {
	certs := func(d *site) []*message.SnapshotCert {
		list, err := d.dir.Certs()
		require.NoError(t, err)
		return list
	}
	d := withProvisional(t, "downloaded")
	assert.Empty(t, certs(d))

	d.startsAt(8, d.volatile())
	assert.Empty(t, certs(d))
	assert.Equal(t, recovery.Wrong, d.files()[0].Condition, "the next start removes it")

	assert.Len(t, certs(withProvisional(t, "confirmed")), 1)
}

// A trial does not turn a shutdown, a removal or a forgotten vote into another start (spec G9).
func TestTrialIsNotBlamedForEverything(t *testing.T) {
	d := withProvisional(t, "downloaded")
	from := d.startsAt(8, d.volatile())

	for _, err := range []error{life.ErrClosed, core.ErrRemoved, &core.ForgottenError{}} {
		require.ErrorIs(t, from.Origin.BlameTrial(err), err)
	}
}

// A start from any other state must not count as the trial, which would then confirm a snapshot that nobody has checked
// (spec G9).
func TestTrialMustStartFromItsSnapshot(t *testing.T) {
	d := withProvisional(t, "downloaded")
	d.certified(12, recovery.NotTried)

	_, err := d.start(d.volatile())

	require.ErrorContains(t, err, "cannot start from it")
}

// Only an application that cannot replace a void state gets a trial again, and only a start that has replaced that
// state ends the record (spec G9).
func TestPhaseAfterAStart(t *testing.T) {
	for name, tc := range map[string]struct {
		before  statesync.Phase
		applied message.Seq
		restore error
		after   statesync.Phase
	}{
		"another error":          {statesync.Downloaded, 4, errInjected, statesync.Tried},
		"nothing to discard":     {statesync.Downloaded, 0, exec.ErrDiscardState, statesync.Tried},
		"the void state remains": {statesync.Discarded, 4, exec.ErrDiscardState, statesync.Discarded},
		"no state is void":       {statesync.Tried, 0, nil, statesync.NoTrial},
	} {
		d := withProvisional(t, string(tc.before))
		d.fail = func(call string) error { return map[string]error{"Restore": tc.restore}[call] }

		_, err := d.start(d.durable(tc.applied))

		require.Equal(t, tc.restore != nil, err != nil, name)
		files := statesync.NewFiles(d.Life, d.dir, nil)
		require.NoError(t, files.LoadTrial())
		require.Equal(t, tc.after, files.Trial().Phase, name)
	}
}

// A start that restores nothing is no trial, even if it begins at the block that the record names (spec G9).
func TestTrialMustRestore(t *testing.T) {
	d := newSite(t)
	require.NoError(t, snapshot.WriteFile(d.dir, "provisional", []byte(`{"block":0,"phase":"downloaded"}`)))

	_, err := d.start(d.volatile())

	require.ErrorContains(t, err, "cannot start from it")
}

// A replica that lacks the accepted snapshot refuses to start, even if its application's state is void (spec C6, G9).
func TestVoidStateOverridesNoRefusal(t *testing.T) {
	d := withProvisional(t, "tried")
	d.again, d.accept = 1, 12

	_, err := d.start(d.durable(8))

	require.ErrorIs(t, err, life.ErrConfig)
}
