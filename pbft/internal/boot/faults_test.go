package boot

import (
	"context"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// dispensable matches the stack of a call after whose failure a start may do without what it asked for.
var dispensable = regexp.MustCompile(`\.(Certificate|Table|WriteNote|describeLogged|point)\(`)

// Each call of the storage or the application fails in turn. The start reports the failure unless it can do without
// that call, it never ends with a wrong state, and the next start succeeds (spec R7).
func TestEachCallOfAStartFails(t *testing.T) {
	for name, c := range map[string]struct {
		want  message.Seq
		write func(d *site) *durable // returns nil for a volatile application
	}{
		"replay":           {10, func(d *site) *durable { d.blocks(1, 10); d.stable(4, 8); d.decided(10); return nil }},
		"replay unclaimed": {8, func(d *site) *durable { d.blocks(1, 8); d.stable(4); d.compacted(8); return nil }},
		"file":             {8, func(d *site) *durable { d.compacted(8); d.certified(8, recovery.NotTried); return nil }},
		"log":              {8, func(d *site) *durable { d.blocks(1, 8); d.stable(4, 8); d.logged(4); return nil }},
		"resume":           {10, func(d *site) *durable { d.blocks(1, 10); d.stable(4); d.decided(10); d.table(4); return d.durable(10) }},
		"replace":          {8, func(d *site) *durable { d.compacted(8); d.certified(8, recovery.NotTried); return d.durable(3) }},
	} {
		t.Run(name, func(t *testing.T) {
			for n := 1; ; n++ {
				d := newSite(t)
				kept := c.write(d)
				newApp := func() application {
					if kept != nil {
						return kept
					}
					return d.volatile()
				}
				calls, stack, app := 0, "", newApp()
				d.fail = func(string) error {
					calls++
					if calls != n {
						return nil
					}
					stack = string(debug.Stack())
					return errInjected
				}

				from, err := d.start(app)

				if calls < n {
					require.NoError(t, err)
					require.Greater(t, calls, 3)
					return
				}
				if !dispensable.MatchString(stack) {
					require.ErrorContains(t, err, errInjected.Error(), stack)
				}
				if err == nil {
					require.Equal(t, letters(from.Core.Executed.Seq), app.state(), stack)
				} else {
					require.NotContains(t, err.Error(), "internal error", stack)
				}
				d.fail = nil
				d.startsAt(c.want, newApp())
			}
		})
	}
}

func TestInterruptedStartCallsNothing(t *testing.T) {
	d := newSite(t)
	d.compacted(8)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	d.ctx, d.fail = ctx, func(call string) error { t.Error(call, "was called"); return nil }

	_, err := d.start(d.volatile())

	require.ErrorIs(t, err, context.Canceled)
}

// A snapshot is not set aside if something else has kept it from being restored (spec R7).
func TestSnapshotIsNotBlamed(t *testing.T) {
	for want, prepare := range map[string]func(*site){
		"version 0": func(d *site) { d.versions = func() (uint32, uint32) { return 1, 1 } },
		"interrupted": func(d *site) {
			ctx, cancel := context.WithCancel(t.Context())
			d.ctx, d.fail = ctx, func(call string) error {
				if call == "Restore" {
					cancel()
				}
				return nil
			}
		},
		"injected fault": func(d *site) {
			d.again, d.accept = 1, 8
			d.failing("Restore")
		},
	} {
		d := newSite(t)
		d.compacted(8)
		d.snapshot(8, recovery.NotTried)
		prepare(d)

		_, err := d.start(d.volatile())

		require.ErrorContains(t, err, want)
		require.Empty(t, d.warnings.String(), want)
		require.Equal(t, recovery.Whole, d.files()[0].Condition, want)
	}
}

// The error of a panic in Restore keeps its advice, although the panic has stopped the replica first.
func TestPanicSetsTheSnapshotAside(t *testing.T) {
	d := newSite(t)
	d.compacted(8)
	d.snapshot(8, recovery.NotTried)
	d.failing("Digest")

	_, err := d.start(d.volatile())

	require.ErrorIs(t, err, ErrStartAgain)
	require.Equal(t, recovery.Unfaithful, d.files()[0].Condition)
}

// A start that could not set a snapshot aside does not ask for another start, which would choose the same snapshot.
func TestSnapshotCannotBeSetAside(t *testing.T) {
	d := newSite(t)
	d.compacted(8)
	d.snapshot(8, recovery.NotTried)
	d.failing("CreateFile")

	_, err := d.start(d.lossy())

	require.ErrorIs(t, err, errInjected)
	require.NotErrorIs(t, err, ErrStartAgain)
}

// failIn returns an error if the caller runs within a method of this name.
func failIn(method string) error {
	if strings.Contains(string(debug.Stack()), ")."+method+"(") {
		return errInjected
	}
	return nil
}
