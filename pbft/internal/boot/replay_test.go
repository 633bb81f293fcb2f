package boot

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
)

func TestReplayIsLoggedOnlyIfItHasBlocks(t *testing.T) {
	d := newSite(t)
	d.level = slog.LevelInfo
	d.blocks(1, 4)
	d.stable(4)

	d.startsAt(4, d.volatile())
	require.Contains(t, d.warnings.String(), "replaying the log")

	d.certified(4, recovery.NotTried)
	d.startsAt(4, d.volatile())
	require.NotContains(t, d.warnings.String(), "replaying the log")
}

// The error for a wrong state at the stable checkpoint names the first result that has changed (spec C2, X9).
func TestChangedResultExplainsADivergence(t *testing.T) {
	d := siteThatTold(t, 3, 4)
	app := d.volatile()
	app.Data = []byte("?")

	d.refusesAt(3, app)
}

// The comparison with the stable checkpoint does not hide a failure in that checkpoint's block.
func TestFailureInTheStableBlockIsReported(t *testing.T) {
	d := siteThatTold(t)
	app := d.volatile()
	d.fail = func(string) error {
		if app.state() == letters(4) {
			return failIn("compare")
		}
		return nil
	}

	_, err := d.start(app)

	require.ErrorIs(t, err, errInjected)
}

// The core gets the digests of exactly those checkpoints that it may have to sign (spec C1).
func TestReplayedCheckpointIsPassedOn(t *testing.T) {
	d := newSite(t)
	d.blocks(1, 10)
	d.stable(4)
	d.decided(10)
	_, want := d.after(8, d.volatile())

	from := d.startsAt(10, d.volatile())

	require.Equal(t, []core.Executed{want}, from.Core.Passed)
}

// If only the replay finds that blocks are missing, the replica starts below them and stops offering them (spec R7).
func TestReplayFindsAGap(t *testing.T) {
	for name, lose := range map[string]func(*site){
		"one block":          func(d *site) { d.blocks(6, 8) },
		"the end of the log": func(d *site) { d.last = 4 },
	} {
		d := newSite(t)
		d.blocks(1, 4)
		d.stable(4, 8)
		lose(d)

		from := d.startsAt(4, d.volatile())

		require.EqualValues(t, 4, from.Core.State.Low.Seq, name)
		require.EqualValues(t, 9, d.Store.First(), name)
	}
}

// rebuildable is a durable application that can build its state anew beside the old one.
type rebuildable struct {
	*durable
	parttest.Store
	extension.Point

	old durable
}

func newRebuildable(app *durable) *rebuildable {
	a := &rebuildable{durable: app, old: *app}
	a.Point = extension.New(a)
	return a
}

func (*rebuildable) Directory() string          { return "state" }
func (a *rebuildable) Application() any         { return a }
func (a *rebuildable) SealRebuild(uint64) error { return a.site.call("SealRebuild") }

func (a *rebuildable) SettleRebuild(logged uint64) error {
	if logged == 0 {
		*a.durable = a.old
	}
	return nil
}

func (a *rebuildable) BeginRebuild() error {
	a.applied, a.Data = 0, nil
	return nil
}

// The new generation is logged only once a rebuilt state is complete and sealed, because the old state is then given up
// (spec C6).
func TestFailedRebuildKeepsTheGeneration(t *testing.T) {
	for want, write := range map[string]func(*site){
		"the log lacks block 1": func(d *site) { d.compacted(8) },
		"injected fault":        func(d *site) { d.blocks(1, 8); d.stable(4, 8); d.failing("SealRebuild") },
	} {
		d := newSite(t)
		write(d)
		d.again = 1

		_, err := d.start(newRebuildable(d.durable(8)))

		require.ErrorContains(t, err, want)
		require.Zero(t, d.Store.Again(), want)
	}
}
