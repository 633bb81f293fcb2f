package statesync

import (
	"errors"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/recovery"
	"github.com/twothirds-bft/twothirds/internal/replica/exec"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// A snapshot counts only if it restores to the state that it was taken of. One that does not is removed (spec C3).
func TestSnapshotIsTestedBeforeItCounts(t *testing.T) {
	for _, lossy := range []bool{false, true} {
		n, app := parttest.NewNode(t), &parttest.Tape{Data: []byte("state")}
		files := NewFiles(n.Life, recovery.Files{Files: n.Log}, func() (Application, error) { return &parttest.Tape{Lossy: lossy}, nil })
		saved := make(chan error)
		files.onSaved = func(_ message.Seq, _ *snapshot.Manifest, err error) { saved <- err }
		x := exec.New(n.Config(app, nil))
		require.NoError(t, x.AskVersions())
		require.NoError(t, files.Save(snapshot.Manifest{Point: message.Point{Seq: 4}, State: app.Digest()}, x.Snapshot))
		err := <-saved
		require.Equal(t, !lossy, files.Whole(4))
		if lossy {
			require.ErrorIs(t, err, life.ErrApplication)
			continue
		}
		require.NoError(t, err)
		f, err := files.Open(4)
		require.NoError(t, err)
		data, err := io.ReadAll(f.App)
		require.NoError(t, errors.Join(err, f.Close()))
		require.Equal(t, app.Data, data)
		require.Equal(t, x.Table().AppendSnapshot(nil), f.Table)
	}
}
