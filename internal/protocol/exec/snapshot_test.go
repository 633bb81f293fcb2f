package exec_test

import (
	"bytes"
	"io"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// freezer is a ledger that can be frozen. It counts the views that have not been released.
type freezer struct {
	*ledger
	views int
}

func (a *freezer) Freeze() (func(io.Writer) error, error) {
	frozen := ledger{state: a.state}
	a.views++
	return func(w io.Writer) error { a.views--; return frozen.Snapshot(w) }, nil
}

func (a *freezer) wrap(cfg *exec.Config) { a.ledger, cfg.App.Value = cfg.App.Value.(*ledger), a }

// A snapshot has the state, the session table and the offers after its block, whatever is executed later (spec C3).
func TestSnapshotRestores(t *testing.T) {
	for _, r := range []*replica{opened(t), opened(t, new(freezer).wrap)} {
		require.NoError(t, r.install(1))
		want := r.execute(operation(alice, 1, "a"), r.offer(2, session.Offer{Newest: 1}))
		point, stream := r.Point(), new(bytes.Buffer)
		rest, err := r.Snapshot(stream)
		require.NoError(t, err)
		r.execute(operation(alice, 2, "b"))
		require.NoError(t, rest(stream))

		other := start(t)
		sections, err := exec.ReadSections(stream, uint64(stream.Len()))
		require.NoError(t, err)
		table, err := sections.Decode(other.cfg.Sessions, other.cfg.Members)
		require.NoError(t, err)
		other.Load(table, point)
		state, err := other.Restore(stream)

		require.NoError(t, err)
		require.Equal(t, want.State, state)
		require.Equal(t, want.Clients, table.Digest())
		require.Equal(t, session.Offer{Newest: 1}, table.Offer(self))
	}
}

// flakyDisk fails only one write, after this many others.
type flakyDisk int

func (d *flakyDisk) Write(b []byte) (int, error) {
	*d--
	if *d == -1 {
		return 0, errBroken
	}
	return len(b), nil
}

// A snapshot fails if any of its writes does, even if later ones succeed.
func TestSnapshotReportsEachFailedWrite(t *testing.T) {
	r, counter := opened(t), flakyDisk(-1)
	_, err := r.Snapshot(&counter)
	require.NoError(t, err)

	for disk := range -1 - counter {
		_, err := r.Snapshot(&disk)
		require.ErrorIs(t, err, errBroken)
	}
}

// The function that Freeze returns is called although the snapshot has failed already, so that it releases its view.
func TestFrozenStateIsReleased(t *testing.T) {
	app := new(freezer)
	rest, err := start(t, app.wrap).Snapshot(nil)
	require.NoError(t, err)
	require.Equal(t, 1, app.views)

	err = rest(new(flakyDisk))

	require.ErrorIs(t, err, errBroken)
	require.Zero(t, app.views)
}

func TestDamagedSnapshotIsRefused(t *testing.T) {
	r, stream := opened(t), new(bytes.Buffer)
	_, err := r.Snapshot(stream) // the application's state is empty
	require.NoError(t, err)

	for n := range stream.Len() {
		_, err := exec.ReadSections(bytes.NewReader(stream.Bytes()[:n]), uint64(n))
		require.Error(t, err, "cut after %d bytes", n)
	}
	_, err = exec.ReadSections(iotest.TimeoutReader(stream), uint64(stream.Len()))
	require.ErrorIs(t, err, iotest.ErrTimeout)
	_, err = exec.Sections{Table: []byte("garbage")}.Decode(r.cfg.Sessions, r.cfg.Members)
	require.ErrorIs(t, err, session.ErrSnapshot)
	r.app.broken = "Restore"
	_, err = r.Restore(stream)
	require.ErrorIs(t, err, errBroken)
}

// A peer's session table counts only with the digest and the version that its manifest names (spec C7).
func TestSectionsMustMatchTheManifest(t *testing.T) {
	r := opened(t)
	table := r.Table()
	sections := exec.Sections{Table: table.AppendSnapshot(nil), Offers: table.AppendOffers(nil)}
	check := func(s exec.Sections, digest message.Digest, version uint32) error {
		return s.Check(r.cfg.Sessions, r.cfg.Members, digest, version)
	}

	require.NoError(t, check(sections, table.Digest(), 0))
	require.Error(t, check(sections, message.Digest{1}, 0))
	require.Error(t, check(sections, table.Digest(), 1))
	require.Error(t, check(exec.Sections{Table: sections.Table}, table.Digest(), 0))
	require.Error(t, check(exec.Sections{Offers: sections.Offers}, table.Digest(), 0))
}
