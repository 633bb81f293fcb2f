package adversary_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/adversary"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Applications on real databases are tested in internal/heavytests.

func TestForDirReportsAnErrorOfOpen(t *testing.T) {
	if os.Getenv("TWOTHIRDS_INNER") != "" {
		adversary.Check(t, adversary.ForDir(func(dir string) (*sum, error) {
			_, err := os.ReadFile(filepath.Join(dir, "missing"))
			return nil, err
		}))
		return
	}
	tmp := t.TempDir()
	require.Contains(t, runInner(t, t.TempDir(), t.Name(), "TMPDIR="+tmp), "the application's constructor fails: open the application: ")
	left, err := os.ReadDir(tmp)
	require.NoError(t, err)
	require.Empty(t, left)
}

// almostDurable has a method of pbft.Durable with the wrong signature, so a replica would treat it as volatile.
type almostDurable struct{ sum }

func (*almostDurable) Applied() uint64 { return 0 }

func TestSummaryNamesAnInterfaceThatIsNearlyImplemented(t *testing.T) {
	if os.Getenv("TWOTHIRDS_INNER") != "" {
		adversary.Check(t, adversary.ForApp(func() pbft.Application { return &almostDurable{} }), adversary.Worlds(1))
		t.FailNow() // prints the log
	}
	out := runInner(t, t.TempDir(), t.Name())
	require.Contains(t, out, "not tested: pbft.Durable, which *adversary_test.almostDurable does not implement: Applied has the signature () uint64")
	require.Contains(t, out, "no violations")
}

// neverSyncs is a pbft.Durable that never makes a block durable, which the contract allows.
type neverSyncs struct{ sum }

func (*neverSyncs) Applied() (message.Seq, error)    { return 0, nil }
func (*neverSyncs) Meta(message.Seq) ([]byte, error) { return nil, nil }
func (*neverSyncs) Forget(message.Seq) error         { return nil }

func TestChildThatMissesTheCallIsReported(t *testing.T) {
	if os.Getenv("TWOTHIRDS_INNER") != "" {
		require.NoError(t, os.Mkdir("only-once", 0o700))
		adversary.Check(t, adversary.ForDir(func(string) (*neverSyncs, error) { return &neverSyncs{}, nil }))
		return
	}
	out := runInner(t, t.TempDir(), t.Name())
	require.Contains(t, out, "a child process did not reach this call of Check")
	require.Contains(t, out, "mkdir only-once")
}
