package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/wal"
)

// .ci/released.archives has the real programs and their data.
func TestRewrittenExampleRefusesALogWithBlocksAndNoMark(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	ordinary := rewrittenExample
	t.Cleanup(func() { rewrittenExample = ordinary })
	rewrittenExample = func() string { return "tally" }
	require.NoError(t, RefuseReleasedData(dir), "there is no log yet")
	require.NoError(t, os.Mkdir(dir, 0o700))
	require.NoError(t, markExampleLog(dir)) // this must not cover a log that appears later
	log, err := wal.Create(dir, wal.Options{})
	require.NoError(t, err)
	defer log.Close()
	add := func(r storage.Record) {
		require.NoError(t, log.Write([]storage.Record{r}))
		require.NoError(t, log.Sync())
	}

	add(storage.Record{Slot: 1, Data: []byte("owner")})
	require.NoError(t, RefuseReleasedData(dir), "the log has no block")

	add(storage.Record{Index: 1, Data: []byte("block")})
	require.ErrorContains(t, RefuseReleasedData(dir), "go run ./examples/released/tally")

	require.NoError(t, markExampleLog(dir))
	require.NoError(t, RefuseReleasedData(dir))
}

func TestOtherProgramsLeaveNoMark(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	log, err := wal.Create(dir, wal.Options{})
	require.NoError(t, err)
	defer log.Close()

	require.NoError(t, markExampleLog(dir))

	require.NoFileExists(t, exampleMark(dir))
}
