package boot

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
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
	d.refusesAt(6, d.volatile())
	d.refusesAt(6, d.durable(0))
}

// The same holds if the stable checkpoint shows the change, however far the application has got (spec C2).
func TestChangedStateIsRefusedAtEveryStart(t *testing.T) {
	for applied := range message.Seq(8) {
		d := siteThatTold(t)
		app := d.durable(0)
		app.Data = []byte("?")
		d.after(applied, app)

		_, err := d.start(app)

		require.ErrorAs(t, err, new(*core.DivergedError), "after block %d", applied)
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

// A replica that finds such a difference only in a block that it has fetched refuses the next start too (spec C6, R7).
func TestFixThatStopsARunningReplicaIsRefusedAgain(t *testing.T) {
	d := siteThatTold(t)
	d.Store.PutResults(8, nil, 0)
	require.NoError(t, d.Store.Flush())
	d.again = 1
	running := d.executor(d.volatile())
	_, err := Run(running, Options{})
	require.NoError(t, err)

	fetched := exec.Batch{Point: message.Point{Seq: 8}, Requests: make([]message.Request, 1), Outcomes: []session.Outcome{{Verdict: session.Execute}}}
	require.ErrorAs(t, running.LogResults(fetched, [][]byte{nil}), new(fixError))
	require.NoError(t, d.Store.Flush())
	d.blocks(8, 8)
	d.decided(8)

	d.refusesAt(8, d.volatile())
	d.results = 8
	d.startsAt(8, d.volatile())
}

// Void results stay erased if a running replica stops because it cannot report a correction (spec C6).
func TestFailedReportOfACorrectionBindsNoLaterStart(t *testing.T) {
	d := siteThatTold(t, 8)
	d.again = 1
	reader, closed := io.Pipe()
	require.NoError(t, reader.Close())
	running := d.executor(d.volatile())
	_, err := Run(running, Options{Corrections: closed})
	require.NoError(t, err)

	fetched := exec.Batch{Point: message.Point{Seq: 8}, Requests: make([]message.Request, 1), Outcomes: []session.Outcome{{Verdict: session.Execute}}}
	require.ErrorIs(t, running.LogResults(fetched, [][]byte{nil}), io.ErrClosedPipe)
	require.NoError(t, d.Store.Flush())
	d.blocks(8, 8)
	d.decided(8)

	d.startsAt(8, d.volatile())
}

// An operation must not be added either (spec X9).
func TestAdditionalResultIsRefused(t *testing.T) {
	d := newSite(t, message.Request{Number: 20, Op: []byte("x")})
	d.blocks(1, 6)
	d.decided(6)
	d.Store.PutResults(6, [][]byte{[]byte(letters(6))})
	require.NoError(t, d.Store.SetProgram("unknown", 0))
	require.NoError(t, d.Store.Flush())

	d.refusesAt(6, d.volatile())
}

// A block's results bind if no certificate covers them, or if a fix has voided the certificates (spec X9, C6).
func TestWhichBlocksAreCompared(t *testing.T) {
	d := newSite(t)
	postponed := func(message.Seq) ([]logstore.Result, error) { return []logstore.Result{{0xff}}, nil }
	for _, c := range []struct {
		seq                 message.Seq
		corrected, compared bool
	}{{seq: 4}, {seq: 4, corrected: true, compared: true}, {seq: 5, compared: true}, {seq: 8, compared: true}, {seq: 9}} {
		results := &comparison{Executor: d.executor(d.volatile()), logged: postponed, certified: 4, last: 8, corrected: c.corrected}
		b := exec.Batch{Point: message.Point{Seq: c.seq}, Requests: make([]message.Request, 1), Outcomes: []session.Outcome{{Verdict: session.Execute}}}

		err := results.check(b, [][]byte{nil})

		require.Equal(t, c.compared, err != nil, "%+v", c)
	}
}

// A setting that names a difference which needs no acceptance accepts no later one (spec X9, C6).
func TestNeedlessAcceptanceHidesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		again                      uint64
		changed, postponed, accept message.Seq
	}{
		"below the stable checkpoint": {changed: 7, postponed: 3, accept: 3},
		"a corrected result":          {again: 1, changed: 6, postponed: 7, accept: 6},
	} {
		t.Run(name, func(t *testing.T) {
			d := siteThatTold(t, c.changed)
			d.Store.PutResults(c.postponed, nil, 0)
			require.NoError(t, d.Store.Flush())
			d.again, d.results = c.again, c.accept

			d.refusesAt(7, d.volatile())
		})
	}
}

// The operator gets the list of corrections even if the replica has diverged, and the start fails without it (spec C6).
func TestCorrectionsAreNotLost(t *testing.T) {
	d := siteThatTold(t, 6)
	_, err := d.Store.Write([]core.Output{{Fault: new(core.DivergedError)}}, nil, true)
	require.NoError(t, err)
	d.again = 1
	reader, closed := io.Pipe()
	require.NoError(t, reader.Close())

	_, err = Run(d.executor(d.volatile()), Options{Corrections: closed})

	require.ErrorIs(t, err, io.ErrClosedPipe)
}

// Results of a block that a start has not executed bind the next one (spec X9).
func TestResultsOfLaterBlocksStay(t *testing.T) {
	d := siteThatTold(t, 8)
	d.startsAt(7, d.volatile())
	require.NoError(t, d.Store.Flush())

	d.blocks(8, 8)
	d.decided(8)

	d.refusesAt(8, d.volatile())
}

// Void results are erased even if the start has skipped their blocks with a snapshot (spec X9).
func TestVoidResultsBelowASnapshotAreErased(t *testing.T) {
	d := newSite(t)
	d.compacted(4)
	d.blocks(5, 7)
	d.decided(7)
	d.snapshot(6, recovery.NotTried)
	d.Store.PutResults(6, [][]byte{[]byte("other")})
	require.NoError(t, d.Store.Flush())

	d.startsAt(7, d.volatile())

	require.NoError(t, d.Store.Flush())
	logged, err := d.Store.Results(6)
	require.NoError(t, err)
	require.Empty(t, logged)
}
