package recovery

import (
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// soleMember returns the validator of a cluster of one, and its certificate for a checkpoint.
func soleMember(t *testing.T, body message.CheckpointBody) (*message.Door, *message.CheckpointCert) {
	t.Helper()
	ring := cryptotest.NewRing(1)
	members, err := message.NewMembers(0, []message.Member{{Key: ring.Signer(0).Public(), Power: 1}})
	require.NoError(t, err)
	door, vote := message.NewDoor(message.Digest{}, members, ring.Verifier(), true, message.Limits{}), &message.Checkpoint{CheckpointBody: body}
	_, err = door.Sign(ring.Signer(0), 0, vote)
	require.NoError(t, err)
	return door, &message.CheckpointCert{CheckpointBody: body, Votes: []message.CertVote{{Seq: body.Seq, Sig: vote.Sig}}}
}

// Spec C7: a snapshot is confirmed only by a valid certificate of its own state. The stored one comes first.
func TestWhichCertificateConfirmsASnapshot(t *testing.T) {
	door, valid := soleMember(t, message.CheckpointBody{Seq: 8})
	_, later := soleMember(t, message.CheckpointBody{Seq: 8, Reputation: message.Digest{31: 1}})
	_, other := soleMember(t, message.CheckpointBody{Seq: 8, State: message.Digest{1}})
	forged := &message.CheckpointCert{CheckpointBody: valid.CheckpointBody, Votes: other.Votes}
	for name, c := range map[string]struct{ stored, logged, want *message.CheckpointCert }{
		"none":                  {},
		"stored":                {stored: valid, want: valid},
		"logged":                {logged: valid, want: valid},
		"both":                  {stored: valid, logged: later, want: valid},
		"another state, stored": {stored: other},
		"another state, logged": {logged: other},
		"forged":                {stored: forged},
	} {
		f, m := withSnapshot(t)
		f.Door = func() *message.Door { return door }
		require.NoError(t, f.WriteCheckpoint(CheckpointName(8), c.stored))

		got, err := f.Confirm(8, c.logged)

		require.NoError(t, err, name)
		require.Equal(t, c.want, got, name)
		require.Equal(t, c.want, f.ReadCheckpoint(CheckpointName(8), m), name)
	}
}

func TestMissingSnapshotIsNotConfirmed(t *testing.T) {
	f, _ := withSnapshot(t)

	_, err := f.Confirm(16, nil)

	require.ErrorIs(t, err, fs.ErrNotExist)
}

func TestMalformedCheckpointReplacesNone(t *testing.T) {
	f, m := withSnapshot(t)
	_, valid := soleMember(t, message.CheckpointBody{Seq: 8})
	require.NoError(t, f.WriteCheckpoint(CheckpointName(8), valid))

	err := f.WriteCheckpoint(CheckpointName(8), &message.CheckpointCert{Votes: []message.CertVote{{Sig: []byte("short")}}})

	require.Error(t, err)
	require.Equal(t, valid, f.ReadCheckpoint(CheckpointName(8), m))
}

// Spec C2, R7: a snapshot is wrong if the application's state or the session table differs from the certified one.
func TestCheckpointContradictsASnapshot(t *testing.T) {
	for want, bodies := range map[Snapshot][]message.CheckpointBody{
		{Confirmed: true}:  {{}},
		{Condition: Wrong}: {{State: message.Digest{1}}, {Clients: message.Digest{1}}},
	} {
		for _, body := range bodies {
			var s Snapshot

			s.Confirm(&message.CheckpointCert{CheckpointBody: body}, message.Digest{}, message.Digest{}, 0)

			require.Equal(t, want, s)
		}
	}
}

// Spec K4: a client gets only an intact part of the snapshot that it names.
func TestWhichPartsAreRead(t *testing.T) {
	f, _ := withSnapshot(t)
	write := func(w *snapshot.Writer, data string) message.Digest {
		_, err := w.Write([]byte(data))
		require.NoError(t, err)
		m, err := w.Commit()
		require.NoError(t, err)
		return m.Root()
	}
	root := write(snapshot.NewWriter(f, snapshot.Manifest{Point: message.Point{Seq: 16}}), "state")
	origin := write(NewOriginWriter(f, snapshot.Manifest{Point: message.Point{Seq: 4}}), "backup")

	for q, want := range map[message.FetchState][]byte{
		{Seq: 16, Root: root, Part: 1}:   []byte("state"),
		{Seq: 4, Root: origin, Part: 1}:  []byte("backup"),
		{Seq: 16, Root: origin, Part: 1}: nil,
		{Seq: 24, Root: root, Part: 1}:   nil,
		{Seq: 16, Root: root, Part: 2}:   nil,
	} {
		require.Equal(t, want, ReadPart(f, &q), "%+v", q)
	}

	file, err := snapshot.ReadFile(f, OriginFile)
	require.NoError(t, err)
	file[0]++
	require.NoError(t, snapshot.WriteFile(f, OriginFile, file))
	require.Nil(t, ReadPart(f, &message.FetchState{Seq: 4, Root: origin, Part: 1}))
}
