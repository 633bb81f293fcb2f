package boot

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// siteThatTold returns a site that has decided block 7, with a stable checkpoint at 4. For the given blocks, its log
// has other results than the application computes.
func siteThatTold(t *testing.T, seqs ...message.Seq) *site {
	d := newSite(t)
	d.blocks(1, 7)
	d.stable(4)
	d.decided(7)
	for _, seq := range seqs {
		d.Store.PutResults(seq, [][]byte{[]byte("other")})
	}
	require.NoError(t, d.Store.SetProgram("unknown", 0))
	require.NoError(t, d.Store.Flush())
	return d
}

// refusesAt requires a start to fail because of the results of a block.
func (d *site) refusesAt(seq message.Seq, app application) {
	d.t.Helper()
	_, err := d.start(app)
	var changed *RewrittenError
	require.ErrorAs(d.t, err, &changed)
	require.Equal(d.t, seq, changed.Seq)
	require.NoError(d.t, d.Store.Flush())
}

// A supervisor repeats a start that has failed, and by then a durable application has stored the block (spec X9).
func TestChangedResultIsRefusedAtEveryStart(t *testing.T) {
	d := siteThatTold(t, 3, 6)
	app := d.durable(0)
	for range 2 {
		d.refusesAt(6, d.volatile())
		d.refusesAt(6, app)
	}
}

// The same holds if the stable checkpoint shows the change (spec C2).
func TestChangedStateIsRefusedAtEveryStart(t *testing.T) {
	d := siteThatTold(t)
	app := d.durable(0)
	app.Data = []byte("?")
	for range 2 {
		_, err := d.start(app)
		require.ErrorAs(t, err, new(*core.DivergedError))
	}
}

// An operation that was acknowledged must not be left out when its block is executed again (spec X9).
func TestMissingResultIsRefused(t *testing.T) {
	d := siteThatTold(t)
	d.startsAt(7, d.volatile())
	require.NoError(t, d.Store.Flush())
	logged, err := d.Store.Results(6)
	require.NoError(t, err)
	result, _ := logged[0].Value()
	d.Store.PutResults(6, [][]byte{result, result})
	require.NoError(t, d.Store.Flush())

	d.refusesAt(6, d.volatile())
}

// Only the block of the first difference accepts it, so that a forgotten setting hides no later one (spec X9).
func TestAcceptedResults(t *testing.T) {
	for _, applied := range []message.Seq{0, 6, 7} {
		d := siteThatTold(t, 3, 6, 7)
		for _, d.results = range []message.Seq{3, 5, 7} {
			d.refusesAt(6, d.durable(applied))
		}

		d.results = 6
		d.startsAt(7, d.durable(applied))
		require.Contains(t, d.warnings.String(), "block=7")
		require.NoError(t, d.Store.Flush())

		d.results = 0
		d.startsAt(7, d.volatile())
	}
}

// Void results bind no later start, even if the first one has not executed their blocks (spec X9).
func TestVoidResultsAreErased(t *testing.T) {
	for _, cause := range []string{"divergence", "generation"} {
		t.Run(cause, func(t *testing.T) {
			d := siteThatTold(t, 6, 8)
			if cause == "generation" {
				d.again = 1
			} else {
				_, err := d.Store.Write([]core.Output{{Fault: new(core.DivergedError)}}, nil, true)
				require.NoError(t, err)
			}
			d.startsAt(7, d.volatile())
			require.NoError(t, d.Store.Flush())
			replaced, err := d.Store.Results(6)
			require.NoError(t, err)
			require.Len(t, replaced, 1)

			d.blocks(8, 8)
			d.decided(8)
			d.startsAt(8, d.volatile())
		})
	}
}

// A fix may change results, but not which operations are executed. That holds on both sides of the stable checkpoint
// (spec C6).
func TestFixThatExecutesOtherOperationsIsRefused(t *testing.T) {
	for _, seq := range []message.Seq{3, 6} {
		d := siteThatTold(t, 2)
		d.Store.PutResults(seq, nil, 0)
		require.NoError(t, d.Store.Flush())
		d.again = 1
		for _, d.results = range []message.Seq{0, 2, 7} {
			d.refusesAt(seq, d.volatile())
			require.Zero(t, d.Store.Again())
		}

		d.results = seq
		d.startsAt(7, d.volatile())

		require.Contains(t, d.corrections.String(), "clients were told that it was postponed")
	}
}
