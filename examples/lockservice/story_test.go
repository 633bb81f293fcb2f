//go:build unix

package main

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// TestMain lets the demonstration start its child processes from the test binary.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		main()
		return
	}
	os.Exit(m.Run())
}

// The guard rejects the write of a holder that was paused until its lease expired. Without the guard, one update is
// lost. The guard also rejects other certified results, each with a specific error.
func TestStory(t *testing.T) {
	longtest.Slow(t)
	var out strings.Builder
	require.NoError(t, tell(t.Context(), &out))
	said := out.String()
	t.Log(said)
	unguarded, guarded, found := strings.Cut(said, "With a guard around the file:")
	require.True(t, found)
	require.Contains(t, unguarded, "Ann writes 110\n")
	require.Contains(t, unguarded, "Bob writes 120\n")
	require.Contains(t, unguarded, "The file is corrupt: the balance is 120 instead of 130.")
	require.Contains(t, guarded, "Ann fails to write 110: fence: stale token")
	require.Contains(t, guarded, "The balance is 130, as it should be.")
	// The chart shows that Ann writes while Bob holds the lock, or that she is rejected and acquires the lock again.
	require.Regexp(t, `lock  A+B+\n  Ann   =+R=*z+=+W\n  Bob    +=+R=+W\n`, unguarded)
	require.Regexp(t, `lock  A+B+ *A+\n  Ann   =+R=*z+=+X +=+R=*W\n  Bob    +=+R=+W\n`, guarded)
	for _, refused := range []string{
		`denied lock request .* lock: the request was denied because the lock was held`, `of another lock .* lock: the token is for a different lock`,
		`of another cluster .* cert: proof is from another cluster`,
		`forged grant number .* cert: forged`, `of another epoch .* cert: proof is from another epoch`,
	} {
		require.Regexp(t, refused, guarded)
	}
}
