package boot

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/apply"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/internal/statesync"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// disk is a log whose blocks up to the stable checkpoint at block 8 are compacted. It has a session table and a
// snapshot file of that block.
type disk struct {
	*parttest.Node

	files *statesync.Files
}

func newDisk(t *testing.T) disk {
	n, app := parttest.NewNode(t), &parttest.Tape{Data: []byte("state")}
	newFiles := func() *statesync.Files {
		return statesync.NewFiles(parttest.NewLife(t), recovery.Files{Files: n.Log}, nil)
	}
	table := session.New(session.Config{Replies: true})
	require.NoError(t, table.Follow(n.Door.Members(), nil))
	at := message.Point{Seq: 8, Chain: message.Digest{8}}
	stable := &message.CheckpointCert{
		Seq: at.Seq, Chain: at.Chain, State: app.Digest(), Clients: table.Digest(),
		Votes: []message.CertVote{{Seq: at.Seq, Sig: make([]byte, message.SignatureSize)}},
	}
	require.NoError(t, n.Store.Compact(9))
	_, err := n.Store.Write([]core.Output{{Persist: []core.Record{{Kind: core.RecordStable, Message: stable}}}}, nil, true)
	require.NoError(t, errors.Join(err, n.Store.SaveTable(at.Seq, table)))
	x := exec.New(n.Config(app, nil))
	x.Load(table, at)
	require.NoError(t, newFiles().SaveLast(func(f *statesync.Files) (bool, error) {
		return true, f.Save(snapshot.Manifest{Point: at, State: app.Digest(), Clients: table.Digest()}, x.Snapshot)
	}))
	return disk{n, newFiles()}
}

func (d disk) start(t *testing.T, app interface{ Digest() message.Digest }) (*Result, error) {
	return (&site{t: t}).supervise(app, func() (*Result, error) {
		cfg := apply.Config{Config: d.Config(app, nil), Store: d.Store, Files: d.files, Starting: t.Context()}
		return Run(apply.New(parttest.NewLife(t), cfg), Options{})
	})
}

// A volatile application starts from the snapshot that the stable checkpoint confirms (spec R7).
func TestStartsFromTheSnapshot(t *testing.T) {
	app := new(parttest.Tape)
	from, err := newDisk(t).start(t, app)
	require.NoError(t, err)
	require.Equal(t, "state", string(app.Data))
	require.EqualValues(t, 8, from.Core.Executed.Seq)
	require.Len(t, from.Snapshots.Kept, 1)
}

// database is a durable application that keeps what it has restored.
type database struct {
	parttest.Tape

	applied message.Seq
}

func (a *database) Applied() (message.Seq, error)  { return a.applied, nil }
func (*database) Meta(message.Seq) ([]byte, error) { return nil, nil }
func (*database) Forget(message.Seq) error         { return nil }

func (a *database) Restore(r io.Reader) error {
	a.applied = 8
	return a.Tape.Restore(r)
}

// A durable application keeps the wrong state that a faulty Restore has left. No later start resumes from it, even
// after the operator has moved the snapshot away, as the error advises (spec R7).
func TestFailedRestoreIsNeverResumed(t *testing.T) {
	d, app := newDisk(t), &database{Lossy: true}
	_, err := d.start(t, app)
	require.ErrorIs(t, err, life.ErrApplication)
	require.NoError(t, d.files.Dir.Remove(8))
	_, err = d.start(t, app)
	require.ErrorIs(t, err, exec.ErrDiscardState)
}

// A durable application that lies below every session table must not continue with the table of a later snapshot,
// because it would skip the blocks between them. It restores that snapshot (spec X7).
func TestApplicationBelowEveryTable(t *testing.T) {
	app := &database{Data: []byte("old"), applied: 3}
	from, err := newDisk(t).start(t, app)
	require.NoError(t, err)
	require.Equal(t, "state", string(app.Data))
	require.EqualValues(t, 8, from.Core.Executed.Seq)

	type withoutSnapshots interface {
		exec.Durable
		Digest() message.Digest
	}
	_, err = newDisk(t).start(t, struct{ withoutSnapshots }{&database{applied: 3}})
	require.ErrorIs(t, err, exec.ErrDiscardState)
}

// immutable is a durable application that can restore a snapshot only while it is empty.
type immutable struct{ database }

func (a *immutable) Restore(r io.Reader) error {
	if a.applied > 0 {
		return fmt.Errorf("the database is not empty: %w", exec.ErrDiscardState)
	}
	return a.database.Restore(r)
}

// A snapshot is not blamed for a state that the application cannot replace. Each start says to discard that state, and
// the snapshot serves once that is done (spec R7).
func TestRestoreAsksToDiscardTheState(t *testing.T) {
	d := newDisk(t)
	for range 2 {
		_, err := d.start(t, &immutable{database{applied: 3}})
		require.ErrorIs(t, err, exec.ErrDiscardState)
		require.NotErrorIs(t, err, ErrStartAgain)
		require.NotErrorAs(t, err, new(*RestoreError))
	}
	app := new(immutable)
	_, err := d.start(t, app)
	require.NoError(t, err)
	require.Equal(t, "state", string(app.Data))
}

// onFullDisk is a durable application that has no space for a snapshot.
type onFullDisk struct{ database }

func (*onFullDisk) Restore(io.Reader) error { return exec.Aborted{Cause: io.ErrShortWrite} }

// A snapshot is not blamed for a failure of the machine, and serves once that is repaired (spec R7).
func TestAbortedRestoreKeepsTheSnapshot(t *testing.T) {
	d, app := newDisk(t), new(onFullDisk)
	_, err := d.start(t, app)
	require.EqualError(t, err, "pbft: the application failed: restore of snapshot 8: short write")
	_, err = d.start(t, &app.database)
	require.NoError(t, err)
	require.Equal(t, "state", string(app.Data))
}

// A replica that starts from an unconfirmed state is told how to replace it, unless a checkpoint before the one at
// which it diverges has confirmed that state. The certificate of that checkpoint may be saved before the state is
// compared.
func TestDivergenceOfAnUnconfirmedState(t *testing.T) {
	stable := &message.CheckpointCert{Seq: 80}
	stable.SetAgain(1)
	o := &Origin{again: 1, snapshot: 64}
	o.OnStable(stable)
	require.ErrorIs(t, o.Explain(&core.DivergedError{Seq: 80}), ErrUnconfirmedSnapshot)
	require.NotErrorIs(t, o.Explain(&core.DivergedError{Seq: 84}), ErrUnconfirmedSnapshot)
}

func TestDivergenceOfADurableApplication(t *testing.T) {
	o := &Origin{resumed: 70}
	o.OnStable(&message.CheckpointCert{Seq: 80})
	first, later := o.Explain(&core.DivergedError{Seq: 80}), o.Explain(&core.DivergedError{Seq: 84})
	require.ErrorContains(t, first, "resumed from its own storage after block 70")
	require.NotContains(t, later.Error(), "resumed")

	o.replica.Dir = "log.app"
	require.NotContains(t, o.Explain(&core.DivergedError{Seq: 80}).Error(), "atomic", "package state is not suspected")
}

// A checkpoint below the state of the start is not compared with anything, so it does not confirm that state.
func TestEarlierCheckpointConfirmsNothing(t *testing.T) {
	from, err := newDisk(t).start(t, new(parttest.Tape))
	require.NoError(t, err)
	o := from.Origin
	o.snapshot = 8
	o.OnStable(&message.CheckpointCert{Seq: 4})
	require.ErrorIs(t, o.Explain(&core.DivergedError{Seq: 8}), ErrUnconfirmedSnapshot)
}

// A setting that has chosen no state must not cost the blocks from which the state can be rebuilt (spec C6).
func TestMistakenAcceptCompactsNothing(t *testing.T) {
	for name, test := range map[string]struct {
		again  uint64
		accept message.Seq
	}{"again was not increased": {0, 4}, "no snapshot reaches the block": {1, 8}} {
		t.Run(name, func(t *testing.T) {
			d := newSite(t)
			d.again, d.accept, d.compacts = test.again, test.accept, true
			d.blocks(1, 8)
			d.stable(4, 8)
			d.certified(4, recovery.NotTried)
			d.startsAt(8, d.volatile())
			require.EqualValues(t, 1, d.Store.First())
		})
	}
}
