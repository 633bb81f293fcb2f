package recovery

import (
	"io"
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

// withSnapshot returns a directory with a snapshot of block 8, which has neither a certificate nor a note.
func withSnapshot(t *testing.T) (Files, *snapshot.Manifest) {
	t.Helper()
	f := Files{Files: memory.New()}
	m, err := snapshot.NewWriter(f, snapshot.Manifest{Point: message.Point{Seq: 8}}).Commit()
	require.NoError(t, err)
	return f, m
}

func surveyOne(t *testing.T, f Files, stable *message.CheckpointCert) File {
	t.Helper()
	list, err := f.Survey(func(message.Seq) *message.CheckpointCert { return stable }, 0)
	require.NoError(t, err)
	require.Len(t, list, 1)
	return list[0]
}

// Spec R7: a snapshot is used only if a certificate, a note or a checkpoint matches its manifest.
func TestWhatVouchesForAManifest(t *testing.T) {
	_, same := withSnapshot(t)
	other := &snapshot.Manifest{Point: message.Point{Seq: 8, Chain: message.Digest{1}}}
	for name, tc := range map[string]struct {
		cert, note, stable *snapshot.Manifest
		want               Condition
	}{
		"nothing":                        {want: Wrong},
		"a certificate":                  {cert: same, want: Whole},
		"a note":                         {note: same, want: Whole},
		"a checkpoint":                   {stable: same, want: Whole},
		"another certificate":            {cert: other, want: Damaged},
		"another note":                   {note: other, want: Damaged},
		"another chain":                  {note: same, stable: other, want: Damaged},
		"a note and another certificate": {cert: other, note: same, want: Whole},
	} {
		f, _ := withSnapshot(t)
		var stable *message.CheckpointCert
		if tc.cert != nil {
			require.NoError(t, f.WriteCert(&message.SnapshotCert{Seq: 8, Root: tc.cert.Root()}))
		}
		if tc.note != nil {
			require.NoError(t, f.WriteNote(tc.note, NotTried))
		}
		if tc.stable != nil {
			stable = &message.CheckpointCert{Seq: 8, Chain: tc.stable.Point.Chain}
		}

		found := surveyOne(t, f, stable)

		require.Equal(t, tc.want, found.Condition, name)
		require.Equal(t, tc.cert == same, found.Cert != nil, name)
	}
}

// Spec R7: a failed restore counts against the program that has tried it, and for tools that name no program.
func TestNoteConcernsItsProgram(t *testing.T) {
	for program, want := range map[string]Condition{"old": Unfaithful, "": Unfaithful, "new": Whole} {
		f, m := withSnapshot(t)
		f.Program = "old"
		require.NoError(t, f.WriteNote(m, NotRestored))

		f.Program = program

		require.Equal(t, want, surveyOne(t, f, nil).Condition, program)
	}
}

func TestVerifyComparesTheRoot(t *testing.T) {
	f, m := withSnapshot(t)

	require.NoError(t, f.Verify(8, m.Root(), io.Discard))
	require.NoError(t, f.Verify(8, message.Digest{}, io.Discard))
	require.ErrorIs(t, f.Verify(16, m.Root(), io.Discard), fs.ErrNotExist)
	require.ErrorIs(t, f.Verify(8, message.Digest{1}, io.Discard), snapshot.ErrDamaged)
}

func TestOnlyADamagedNoteIsRepaired(t *testing.T) {
	f, m := withSnapshot(t)
	require.NoError(t, f.WriteNote(m, Restored))
	require.NoError(t, f.RepairNote(8))
	require.True(t, surveyOne(t, f, nil).Restores)

	require.NoError(t, snapshot.WriteFile(f, fileName(notePrefix, 8), make([]byte, 100)))
	require.NoError(t, f.RepairNote(8))
	require.Equal(t, Whole, surveyOne(t, f, nil).Condition)

	require.ErrorIs(t, f.RepairNote(16), fs.ErrNotExist)
}

// Spec G9: a certificate counts only under its own block's name, and the trial of another snapshot does not affect it.
func TestCertsAreMatchedByBlock(t *testing.T) {
	f, _ := withSnapshot(t)
	require.NoError(t, f.WriteCert(&message.SnapshotCert{Seq: 8}))
	b, err := snapshot.ReadFile(f, fileName(certPrefix, 8))
	require.NoError(t, err)
	require.NoError(t, snapshot.WriteFile(f, fileName(certPrefix, 16), b))
	require.NoError(t, snapshot.WriteFile(f, "provisional", []byte(`{"block":24,"phase":"tried"}`)))

	certs, err := f.Certs()

	require.NoError(t, err)
	require.Len(t, certs, 1)
}

// A note without its snapshot shows a loss. A file whose name is only a number shows nothing.
func TestNoteWithoutASnapshot(t *testing.T) {
	f := Files{Files: memory.New()}
	require.NoError(t, f.WriteNote(&snapshot.Manifest{Point: message.Point{Seq: 8}}, NotTried))
	require.NoError(t, snapshot.WriteFile(f, "10", []byte("other")))

	require.ErrorIs(t, surveyOne(t, f, nil).Problem, fs.ErrNotExist)
}

// deniedFiles refuses to open one file or, if the name is empty, to list the directory.
type deniedFiles struct {
	storage.Files

	name string
}

func (f deniedFiles) OpenFile(name string) (storage.File, error) {
	if name == f.name {
		return nil, fs.ErrPermission
	}
	return f.Files.OpenFile(name)
}

func (f deniedFiles) FileNames() ([]string, error) {
	if f.name == "" {
		return nil, fs.ErrPermission
	}
	return f.Files.FileNames()
}

// Spec R7: a missing permission is reported, and not taken for a lost file.
func TestUnreadableFileIsNotLost(t *testing.T) {
	f, _ := withSnapshot(t)
	require.NoError(t, f.WriteCert(&message.SnapshotCert{Seq: 16}))
	denying := func(name string) Files { return Files{Files: deniedFiles{f.Files, name}} }

	_, err := denying("").Survey(nil, 0)
	require.ErrorIs(t, err, fs.ErrPermission)

	_, err = denying(fileName(certPrefix, 8)).Certs()
	require.ErrorIs(t, err, fs.ErrPermission)

	require.ErrorIs(t, denying(fileName(notePrefix, 8)).RepairNote(8), fs.ErrPermission)
}

// An unfinished download explains a missing snapshot, but not a damaged one.
func TestDownloadExcusesNoDamage(t *testing.T) {
	f, _ := withSnapshot(t)
	require.NoError(t, f.WriteCert(&message.SnapshotCert{Seq: 8, Root: message.Digest{1}}))
	cert, err := snapshot.ReadFile(f, fileName(certPrefix, 8))
	require.NoError(t, err)
	require.NoError(t, snapshot.WriteFile(f, FetchingName, cert))
	require.ErrorIs(t, surveyOne(t, f, nil).Problem, snapshot.ErrDamaged)

	require.NoError(t, snapshot.Remove(f, 8))
	require.ErrorIs(t, surveyOne(t, f, nil).Problem, ErrInterrupted)

	require.NoError(t, snapshot.WriteFile(f, FetchingName, []byte("another download")))
	require.ErrorIs(t, surveyOne(t, f, nil).Problem, fs.ErrNotExist)
}

func TestMalformedCertReplacesNone(t *testing.T) {
	f, m := withSnapshot(t)
	require.NoError(t, f.WriteCert(&message.SnapshotCert{Seq: 8, Root: m.Root()}))

	err := f.WriteCert(&message.SnapshotCert{Seq: 8, Votes: []message.CertVote{{Sig: []byte("short")}}})

	require.Error(t, err)
	require.True(t, surveyOne(t, f, nil).Certified)
}

func TestMalformedCertIsNotVerified(t *testing.T) {
	f := Files{Door: func() *message.Door { panic("there is nothing to verify") }}

	_, err := f.ParseCert([]byte("damage"))

	require.ErrorIs(t, err, snapshot.ErrDamaged)
}

// Spec G9: as in package statesync, no part of a damaged record of a trial counts.
func TestDamagedTrialCondemnsNoSnapshot(t *testing.T) {
	f, m := withSnapshot(t)
	require.NoError(t, f.WriteNote(m, NotTried))
	require.NoError(t, snapshot.WriteFile(f, "provisional", []byte(`{"block":8,"phase":"tried","block":"x"}`)))

	require.Equal(t, Whole, surveyOne(t, f, nil).Condition)
}

// corruptFiles has lost the content of one file.
type corruptFiles struct {
	storage.Files

	name string
}

func (f corruptFiles) OpenFile(name string) (storage.File, error) {
	if name == f.name {
		return nil, storage.ErrCorrupt
	}
	return f.Files.OpenFile(name)
}

// Spec R7: a certified snapshot does not need its note.
func TestCorruptNoteCostsNoSnapshot(t *testing.T) {
	f, m := withSnapshot(t)
	require.NoError(t, f.WriteCert(&message.SnapshotCert{Seq: 8, Root: m.Root()}))

	f.Files = corruptFiles{f.Files, fileName(notePrefix, 8)}

	require.Equal(t, Whole, surveyOne(t, f, nil).Condition)
}
