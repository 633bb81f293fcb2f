package backup_test

import (
	"bytes"
	"io"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/backuptest"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

// founding returns the backup of a cluster without blocks, and what a new cluster makes of it.
func founding() ([]byte, *backup.Founding) {
	c := backuptest.New(0, 1)
	file := fileOf(genesisOf(c))
	return file, backuptest.Must(backup.Found(bytes.NewReader(file), c.Cluster))
}

// restored returns a cluster whose root is block 4, and the records of the backup on which it was founded.
func restored(t *testing.T) (c *backuptest.Chain, origin []byte) {
	file, f := founding()
	files := memory.New()
	require.NoError(t, f.Install(files, bytes.NewReader(file)))
	manifest := backuptest.Must(recovery.OpenOrigin(files, f.Origin)).Manifest
	c = backuptest.Begin(message.Genesis{Origin: f.Origin}).Grow(5, 1)
	return c, slices.Concat(record(originRecord, manifest.Append(nil)), record(chunkRecord, file))
}

// The backup of a restored cluster begins with a snapshot, or with the very backup that its genesis names (spec K8).
func TestBeginningOfARestoredCluster(t *testing.T) {
	c, origin := restored(t)
	block := slices.Concat(proofOf(c.Commit(5)), blockOf(c, 5))
	cert, manifest := c.Snapshot(8, nil, 0)
	for name, test := range map[string]struct {
		list   records
		reason string
	}{
		"its origin":         {records{origin, block}, ""},
		"a snapshot":         {records{snapshotOf(cert, manifest)}, ""},
		"the empty state":    {records{block}, "cannot follow"},
		"a malformed origin": {records{record(originRecord, nil)}, "not the one that the genesis names"},
		"another origin":     {records{record(originRecord, manifest.Append(nil))}, "not the one that the genesis names"},
	} {
		requireVerdict(t, c, fileOf(genesisOf(c), slices.Concat(test.list...)), test.reason, name)
	}
}

// The genesis vouches for the earlier backup, which therefore needs neither the founders' keys nor a checkpoint.
func TestOriginNeedsNoCertificate(t *testing.T) {
	c, origin := restored(t)
	current := c.Replace(8)
	blocks := blockOf(c, 5, func(m *message.Blocks) { m.Blocks = c.Blocks[5:] })
	file := fileOf(genesisOf(c), epochsOf(current.Epochs.Certs()...), origin, proofOf(current.Commit(9)), blocks)

	r := backuptest.Must(backup.NewReader(bytes.NewReader(file), c.Cluster))
	whole := backuptest.Must(backup.Verify(bytes.NewReader(file), c.Cluster))
	bare := backuptest.Must(backup.Verify(bytes.NewReader(fileOf(genesisOf(c), origin)), c.Cluster))

	require.True(t, r.Summary().Inherited)
	require.False(t, backuptest.Must(whole.Authority(current.Epochs)).Outdated())
	require.False(t, bare.Unconfirmed())
}

func TestNoClusterIsFoundedOnAnInvalidBackup(t *testing.T) {
	file, f := founding()

	_, err := backup.Found(bytes.NewReader(file[:len(file)-1]), f.Cluster)

	require.ErrorIs(t, err, backup.ErrInvalid)
}

// Only the bytes that were verified are installed (spec K5).
func TestInstall(t *testing.T) {
	file, f := founding()
	files := memory.New()
	require.NoError(t, f.Install(files, bytes.NewReader(file)))

	require.ErrorIs(t, f.Install(files, io.MultiReader(bytes.NewReader(file[:9]), iotest.ErrReader(errDisk))), errDisk)
	_, err := recovery.OpenOrigin(files, f.Origin)
	require.NoError(t, err, "a failed reading leaves the file as it was")

	require.ErrorIs(t, f.Install(files, bytes.NewReader(file[1:])), backup.ErrInvalid)
	require.Empty(t, backuptest.Must(files.FileNames()))

	require.NoError(t, files.Close())
	require.Error(t, f.Install(files, bytes.NewReader(nil)))
}
