package boot

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// newResumable returns a site from which an application resumes after block 6, with the session table of block 4.
func newResumable(t *testing.T) (*site, *durable) {
	d := newSite(t)
	d.blocks(1, 6)
	d.stable(4)
	d.decided(6)
	d.table(4)
	return d, d.durable(6)
}

// A state that cannot be resumed is replaced by a snapshot, and the next start resumes from that (spec R7, X7).
func TestUnresumableStateIsReplaced(t *testing.T) {
	for name, spoil := range map[string]func(*site, *durable){
		"damaged table": func(d *site, _ *durable) { d.oldTable(4, []byte("damage")) },
		"no metas":      func(_ *site, app *durable) { clear(app.metas) },
		"failing Meta":  func(d *site, _ *durable) { d.failing("Meta") },
		"wrong state":   func(_ *site, app *durable) { app.Data[0]++ },
	} {
		t.Run(name, func(t *testing.T) {
			d, app := newResumable(t)
			d.snapshot(6, recovery.NotTried)
			spoil(d, app)

			from := d.startsAt(6, app)

			require.Contains(t, d.warnings.String(), "cannot be resumed")
			require.Zero(t, from.Origin.resumed)
			require.EqualValues(t, 6, d.startsAt(6, app).Origin.resumed)
		})
	}
}

// The same holds if the log lacks a block between the session table and the application's state.
func TestResumeOverALostBlock(t *testing.T) {
	d := newSite(t)
	d.blocks(1, 4)
	d.blocks(6, 8)
	d.stable(4, 8)
	d.table(4)
	d.snapshot(8, recovery.NotTried)

	from := d.startsAt(8, d.durable(6))

	require.Zero(t, from.Origin.resumed)
}

// A snapshot of the application's own block displaces its state only if it shows that state to be wrong (spec R7).
func TestSnapshotLeavesTheStateAlone(t *testing.T) {
	for name, write := range map[string]func(*site){
		"equal":        func(d *site) { d.snapshot(8, recovery.NotTried) },
		"contradicted": func(d *site) { d.wrongSnapshot(8) },
		"lost":         func(d *site) { require.NoError(t, d.dir.WriteCert(&message.SnapshotCert{Seq: 8, Votes: votes(8)})) },
		"outdated": func(d *site) {
			d.wrongSnapshot(8)
			d.again = 1
			require.NoError(t, d.Store.SetProgram("", 1))
		},
	} {
		d := newSite(t)
		d.compacted(8)
		d.table(8)
		write(d)

		from := d.startsAt(8, d.durable(8))

		require.EqualValues(t, 8, from.Origin.resumed, name)
	}
}

// Neither the state of another history nor a failure of Digest is a reason to restore a snapshot over the application's
// state (spec X7).
func TestFaultOfTheApplicationRestoresNothing(t *testing.T) {
	d, app := newResumable(t)
	d.snapshot(6, recovery.NotTried)
	d.failing("Digest")
	_, err := d.start(app)
	require.ErrorContains(t, err, errInjected.Error())
	require.NotContains(t, d.warnings.String(), "cannot be resumed")

	d.fail = nil
	app.metas[6] = exec.Meta(message.Point{Seq: 6}, message.Digest{}, nil, nil)
	_, err = d.start(app)
	require.ErrorIs(t, err, exec.ErrAhead)
}

// In a later generation, a divergence is blamed on a resumed state until a checkpoint of that generation is stable
// (spec C6).
func TestWhichResumedStatesAreUnconfirmed(t *testing.T) {
	for _, c := range []struct {
		again, stableAgain uint64
		stable, blamed     bool
	}{
		{},
		{again: 1, blamed: true},
		{again: 1, stable: true, blamed: true},
		{again: 1, stable: true, stableAgain: 1},
	} {
		d := newSite(t)
		d.blocks(1, 6)
		d.decided(6)
		d.again = c.stableAgain
		if c.stable {
			d.stable(4)
		}
		d.again = c.again
		require.NoError(t, d.Store.SetProgram("", c.again))

		err := d.startsAt(6, d.durable(6)).Origin.Explain(&core.DivergedError{Seq: 8})

		require.Equal(t, c.blamed, errors.Is(err, ErrUnconfirmedSnapshot), "%+v", c)
	}
}

// A supervisor may have repeated the start, so a resumed state also names the snapshot from which its generation has begun (spec C6).
func TestResumedStateNamesItsOutdatedSnapshot(t *testing.T) {
	for _, first := range []message.Seq{1, 5} {
		d := newSite(t)
		d.blocks(first, 10)
		d.stable(4, 8)
		d.certified(4, recovery.NotTried)
		d.table(8)
		d.decided(10)
		d.again = 1
		require.NoError(t, d.Store.SetProgram("", 1))
		d.snapshot(8, recovery.NotTried) // the first process of the generation has made it
		origin := d.startsAt(10, d.durable(10)).Origin

		for _, err := range []error{&core.DivergedError{Seq: 12}, &core.NondeterministicError{Seq: 12, Again: 2}} {
			text := origin.Advise(origin.Explain(err)).Error()

			require.Equal(t, first > 1, strings.Contains(text, "began from the snapshot of block 4"), text)
			require.Equal(t, first > 1, strings.Contains(text, "Does another replica have all blocks"), text)
			require.Equal(t, first == 1, strings.Contains(text, "has executed the whole history"), text)
		}
	}
}

// A session table has no chain digest. If nothing else names the digest of its block, the core's window must not begin
// there (spec R7).
func TestWindowNeedsAChainDigest(t *testing.T) {
	d := newSite(t)
	d.blocks(1, 4)
	d.blocks(6, 8)
	d.stable(8)
	d.table(4)
	_, err := d.start(d.durable(4))
	require.True(t, logstore.IsLost(err), "the replay finds the gap: %v", err)
	d.damaged = true
	_, err = d.start(d.durable(4))
	require.ErrorIs(t, err, exec.ErrDiscardState, "the survey finds the gap")

	d = newSite(t)
	d.blocks(5, 8)
	d.stable(8, 12)
	d.table(4)
	require.Equal(t, d.chain[7].Point, d.startsAt(8, d.durable(4)).Core.State.Low, "the log leads to a later checkpoint")

	d = newSite(t)
	d.compacted(8)
	d.table(8)
	d.fail = func(string) error { return failIn("Certificate") }
	require.Equal(t, d.chain[7].Point, d.startsAt(8, d.durable(8)).Core.State.Low, "the hard state names the block")
}

// Release 0.1 stored no offers with a session table, so they are read from the requests that opened the sessions (spec
// X8).
func TestTableWithoutOffers(t *testing.T) {
	opened := func(requests ...message.Request) *site {
		d := newSite(t)
		table := session.New(session.Config{Replies: true})
		require.NoError(t, table.Follow(d.Door.Members(), nil))
		none := func([]session.Outcome) ([][]byte, error) { return nil, nil }
		require.NoError(t, table.Execute(1, append(requests, d.chain[0].Block.Payload.Requests...), none, func(int, session.Outcome) {}))
		d.blocks(1, 4)
		d.decided(4)
		d.oldTable(4, table.AppendSnapshot(nil))
		return d
	}
	d := opened()
	d.startsAt(4, d.durable(4))

	d.fail = func(string) error { return failIn("opening") }
	_, err := d.start(d.durable(4))
	require.ErrorIs(t, err, exec.ErrDiscardState)
	require.Contains(t, d.warnings.String(), errInjected.Error())

	d = opened(message.Request{Client: message.PublicKey{7}, Type: message.RequestOpen, Number: 1})
	_, err = d.start(d.durable(4))
	require.ErrorIs(t, err, exec.ErrDiscardState)
	require.Contains(t, d.warnings.String(), "is not in the log")
}

// The core gets the digests of a checkpoint at which the application stands, unless that is stable (spec C1).
func TestResumedCheckpointIsPassedOn(t *testing.T) {
	d := newSite(t)
	d.blocks(1, 8)
	d.stable(4)
	d.decided(8)
	d.table(4)
	_, want := d.after(8, d.volatile())

	from := d.startsAt(8, d.durable(8))

	require.Equal(t, []core.Executed{want}, from.Core.Passed)
}

// If the log lacks the next blocks, the window begins at the application's state, which need not be a checkpoint (spec
// R7).
func TestResumeBetweenCheckpoints(t *testing.T) {
	d := newSite(t)
	d.compacted(8)
	d.snapshot(6, recovery.NotTried)
	d.table(6)

	from := d.startsAt(6, d.durable(6))

	require.EqualValues(t, 6, from.Core.State.Low.Seq)
	require.EqualValues(t, 6, from.Origin.resumed)
}

// The log keeps what clients were told of certified blocks, whatever the application has stored (spec X9).
func TestResumeKeepsCertifiedResults(t *testing.T) {
	d := siteThatTold(t, 3)

	d.startsAt(7, d.durable(7))

	require.NoError(t, d.Store.Flush())
	logged, err := d.Store.Results(3)
	require.NoError(t, err)
	require.True(t, logged[0].Equal([]byte("other")))
}
