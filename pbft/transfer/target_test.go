package transfer_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// awaitingManifest returns a joiner that has just asked member 11 for the manifest of a snapshot.
func awaitingManifest(t *testing.T, cfg transfer.Config) (*joiner, *transfer.State) {
	j, s := joinerWith(t, cfg), stateAt(8)
	j.hear(s.Cert, 11)
	require.True(t, j.asks(3*second))
	return j, s
}

// An answer that fits no request ends none, blames nobody and does not pause its source.
func TestStrayAnswersChangeNothing(t *testing.T) {
	for name, change := range map[string]func(*message.State){
		"another root":           func(m *message.State) { m.Root[0]++ },
		"another part":           func(m *message.State) { m.Part++ },
		"another root, and lost": func(m *message.State) { m.Root, m.Data = message.Digest{1}, nil },
		"another part, and lost": func(m *message.State) { m.Part, m.Data = 1, nil },
	} {
		j, s := awaitingManifest(t, transfer.Config{})
		stray := manifestOf(s)
		change(stray)

		j.Take(11, stray, j.now)

		out := j.Output(j.now)
		require.Empty(t, out.Ask, name)
		require.Empty(t, out.Liars, name)
		j.Take(11, manifestOf(s), j.now)
		j.Begin(j.Output(j.now).Open, noneHere, j.now)
		require.Len(t, j.Output(j.now).Ask, 2, name)
	}
}

func TestSenderOfAMalformedManifestIsFaulty(t *testing.T) {
	j, s := awaitingManifest(t, transfer.Config{})
	cut := manifestOf(s)
	cut.Data = cut.Data[1:]

	j.Take(11, cut, j.now)

	require.Equal(t, []message.ReplicaID{11}, j.Output(j.now).Liars)
	download, _ := j.Progress()
	require.Nil(t, download)
}

func TestSnapshotOfARetiredVersionIsSkipped(t *testing.T) {
	j, s := awaitingManifest(t, transfer.Config{Oldest: 1, Newest: 2})

	j.Take(11, manifestOf(s), j.now)

	out := j.Output(j.now)
	require.Nil(t, out.Open)
	require.Equal(t, s.Cert, out.Other.Cert)
}

// A source has at most one request for a part, however long that takes and whatever becomes of other sources.
func TestPartIsRequestedOnceFromASource(t *testing.T) {
	j, s := awaitingManifest(t, transfer.Config{})
	require.False(t, j.asks(5*second))
	j.hear(s.Cert, 12)
	require.True(t, j.asks(second))

	j.Unlinked(11)

	require.False(t, j.asks(5*second))
}

// A link may fail while it has a request that is no longer needed.
func TestObsoleteRequestIsNotRepeated(t *testing.T) {
	for name, event := range map[string]func(*joiner, *transfer.State){
		"another source has answered": func(j *joiner, s *transfer.State) { j.Take(12, manifestOf(s), j.now) },
		"blocks have overtaken it":    func(j *joiner, s *transfer.State) { j.Stable(s.Cert.Seq) },
	} {
		j, s := awaitingManifest(t, transfer.Config{})
		event(j, s)

		j.Unlinked(11)
		j.Linked(11)
		j.hear(s.Cert, 11)

		require.False(t, j.asks(5*second), name)
	}
}

// The download of an earlier process goes on only if it is confirmed and still needed (spec C7).
func TestWhichDownloadsAreResumed(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(*joiner, *transfer.State)
		resumed bool
	}{
		"unchanged":   {func(*joiner, *transfer.State) {}, true},
		"unconfirmed": {func(_ *joiner, s *transfer.State) { s.Checkpoint = nil }, false},
		"overtaken":   {func(j *joiner, s *transfer.State) { j.Stable(s.Cert.Seq) }, false},
	} {
		j, s := confirming(t), stateAt(8)
		c.change(j, s)

		j.Begin(s, allHere, j.now)

		require.Equal(t, c.resumed, j.Output(j.now).Done != nil, name)
	}
}

// The manifest of another snapshot neither replaces nor completes a download.
func TestBeginIgnoresAnotherSnapshot(t *testing.T) {
	j, _ := awaitingManifest(t, transfer.Config{})
	other := stateAt(8)
	other.Manifest.State[0]++
	other.Cert.Root = other.Manifest.Root()

	j.Begin(other, allHere, j.now)

	require.Nil(t, j.Output(j.now).Done)
	download, _ := j.Progress()
	require.Nil(t, download, "no manifest has arrived")
}

func TestSecondBeginRepeatsNoRequest(t *testing.T) {
	j, s := joinerWith(t, transfer.Config{}), stateAt(8)
	j.hear(s.Cert, 11)
	j.Begin(s, noneHere, j.now)
	require.Len(t, j.Output(j.now).Ask, 2)

	j.Begin(s, noneHere, j.now)

	require.Empty(t, j.Output(j.now).Ask)
}

// Only a stable checkpoint at its block cancels a download, and none cancels a download that the caller is installing.
func TestFinishedDownloadIsReportedOnceAndKept(t *testing.T) {
	j, s := confirming(t), stateAt(8)
	j.Begin(s, allHere, j.now)
	j.Stable(s.Cert.Seq - interval)
	require.Equal(t, s, j.Output(j.now).Done)

	j.Stable(s.Cert.Seq)

	out := j.Output(j.now)
	require.Nil(t, out.Done)
	require.False(t, out.Drop)
}
