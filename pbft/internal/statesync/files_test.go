package statesync

import (
	"errors"
	"io"
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/logstore"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
	"github.com/twothirds-bft/twothirds/storage"
)

// A snapshot counts only if it restores to the state that it was taken of. One that does not is removed (spec C3).
func TestSnapshotIsTestedBeforeItCounts(t *testing.T) {
	for _, lossy := range []bool{false, true} {
		n, app := parttest.NewNode(t), &parttest.Tape{Data: []byte("state")}
		files := NewFiles(n.Life, recovery.Files{Files: n.Log}, InScratch(func() (Application, error) { return &parttest.Tape{Lossy: lossy}, nil }))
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

// failingFiles creates no file.
type failingFiles struct {
	storage.Files

	err error
}

func (f failingFiles) CreateFile(string) (storage.NewFile, error) { return nil, f.err }

// A file that cannot be created stops the replica only if the directory is broken (spec R3).
func TestFileCannotBeCreated(t *testing.T) {
	for cause, stop := range map[error]error{storage.ErrBroken: logstore.ErrDurability, storage.ErrFileName: nil} {
		files := NewFiles(parttest.NewLife(t), recovery.Files{Files: failingFiles{err: cause}}, nil)

		_, err := files.Dir.CreateFile("name")

		require.ErrorIs(t, err, cause)
		require.ErrorIs(t, files.Err(), stop)
	}
}

// A crash between a download's certificate and its snapshot is no sign of a bad disk, but another missing snapshot is.
func TestInterruptedDownloadIsNoLoss(t *testing.T) {
	n := parttest.NewNode(t)
	e := &Service{files: NewFiles(n.Life, recovery.Files{Files: n.Log}, nil)}
	download := &transfer.State{Cert: message.SnapshotCert{Seq: 8}, Manifest: new(snapshot.Manifest)}
	require.NoError(t, e.files.Dir.WriteCert(&message.SnapshotCert{Seq: 4}))
	require.NoError(t, e.storeFetching(download))
	require.NoError(t, e.files.Dir.WriteCert(&download.Cert))

	found, err := e.files.Dir.Survey(func(message.Seq) *message.CheckpointCert { return nil }, 0)

	require.NoError(t, err)
	require.ErrorIs(t, found[0].Problem, fs.ErrNotExist)
	require.ErrorIs(t, found[1].Problem, recovery.ErrInterrupted)
}
