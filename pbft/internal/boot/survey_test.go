package boot

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/wire"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

// A snapshot in the log has no checksum, so it is used only with the certificate of its block (spec R7).
func TestLoggedSnapshotNeedsACheckpoint(t *testing.T) {
	d := newSite(t)
	d.blocks(5, 8)
	d.stable(8)
	d.logged(4)

	d.startsAt(0, d.volatile())
}

// A session table without a state is no snapshot, even if the certificate is too old to contradict it (spec C6, R7).
func TestTableAloneIsNoSnapshot(t *testing.T) {
	d := newSite(t)
	d.stable(8)
	d.table(8)
	d.again = 1
	require.NoError(t, d.Store.SetProgram("", 1))

	d.startsAt(0, d.volatile())
}

func TestInterruptedDownloadCausesNoWarning(t *testing.T) {
	d := newSite(t)
	cert := &message.SnapshotCert{Seq: 8, Votes: votes(8)}
	encoded, err := wire.AppendSnapshotCert(nil, cert)
	require.NoError(t, err)
	require.NoError(t, d.dir.WriteCert(cert))
	require.NoError(t, snapshot.WriteFile(d.dir, recovery.FetchingName, encoded))

	d.startsAt(0, d.volatile())

	require.Empty(t, d.warnings.String())
}

// The window of the core may begin only at a block whose chain digest is known (spec R7).
func TestWhatNamesAChainDigest(t *testing.T) {
	for name, tc := range map[string]struct {
		write func(*site)
		known bool
	}{
		"a checkpoint":           {func(d *site) { d.stable(4) }, true},
		"a snapshot":             {func(d *site) { d.snapshot(4, recovery.NotTried) }, true},
		"a lost snapshot":        {func(d *site) { require.NoError(t, d.dir.WriteCert(&message.SnapshotCert{Seq: 4})) }, false},
		"its commit certificate": {func(d *site) { d.decided(4) }, true},
		"an earlier one":         {func(d *site) { d.decided(2) }, false},
		"a later one":            {func(d *site) { d.decided(6) }, true},
		"one beyond a gap":       {func(d *site) { d.decided(7) }, false},
		"the root":               {func(d *site) { d.foundAt(4) }, true},
	} {
		d := newSite(t)
		d.blocks(5, 6)
		tc.write(d)
		log, err := d.Store.Load()
		require.NoError(t, err, name)
		s, err := newSurvey(d.executor(d.volatile()), &log, 0)
		require.NoError(t, err, name)

		at, known := s.point(4)

		require.Equal(t, tc.known, known, name)
		require.Equal(t, tc.known, at == d.chain[3].Point, name)
	}
}

// foundAt replaces the log by the empty one of a cluster whose chain begins after a block.
func (d *site) foundAt(seq message.Seq) {
	cfg := logstore.Config{Root: d.chain[seq-1].Point, Interval: parttest.Interval, Bootstrap: true, Logger: d.Life.Log}
	store, err := logstore.Open(memory.New(), cfg)
	require.NoError(d.t, err)
	d.Store = store
}
