package statesync

import (
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// ask returns the replica's answer to a request for a part.
func (r *replica) ask(seq message.Seq, root message.Digest, part uint32) []byte {
	r.sendPart(&transfer.Ask{To: 1, FetchState: message.FetchState{Seq: seq, Root: root, Part: part}})
	return r.answer.Data
}

// A request for anything else than a part of a snapshot gets an empty answer, and makes no snapshot look lost.
func TestOnlyExistingPartsAreServed(t *testing.T) {
	s := newSample(t, 8, "state")
	r := newReplica(t, 0, nil, s)
	require.Equal(t, s.Manifest.Append(nil), r.ask(8, s.Cert.Root, 0))
	require.Equal(t, s.stream, r.ask(8, s.Cert.Root, 1))

	require.Empty(t, r.ask(8, s.Cert.Root, 2))
	require.Empty(t, r.ask(4, s.Cert.Root, 0))
	require.Empty(t, r.ask(8, message.Digest{1}, 0))

	require.Equal(t, []message.Seq{8}, r.relied())
	require.Empty(t, r.log.String())
}

// A snapshot is opened once for all its parts, so that a request does not cost the hash of a long manifest.
func TestServedSnapshotStaysOpen(t *testing.T) {
	older, newer := newSample(t, 4, "older"), newSample(t, 8, "newer")
	r := newReplica(t, 0, nil, older, newer)

	for _, s := range []*sample{older, newer} {
		manifest, err := r.readPart(&message.FetchState{Seq: s.Cert.Seq, Root: s.Cert.Root})
		require.NoError(t, err)
		require.Equal(t, s.Manifest.Append(nil), manifest)

		before := r.disk.calls
		require.Equal(t, s.stream, r.ask(s.Cert.Seq, s.Cert.Root, 1))
		require.Equal(t, before+1, r.disk.calls)
	}
}

func TestFailedReadOfAPartIsRepeated(t *testing.T) {
	s := newSample(t, 8, "state")
	for failing := 1; ; failing++ {
		r := newReplica(t, 0, nil, s)
		r.disk.failCall(failing)

		require.Equal(t, s.stream, r.ask(8, s.Cert.Root, 1), "call %d", failing)

		if !r.disk.hasFailed() {
			return
		}
	}
}

// A snapshot is removed only if its content is lost, and it has not been replaced since it was read (spec C8).
func TestOnlyALostSnapshotIsRemoved(t *testing.T) {
	s := newSample(t, 8, "state")
	r := newReplica(t, 0, nil, s)

	r.checkLost(8, s.Cert.Root, errFlaky)
	r.checkLost(8, message.Digest{1}, fs.ErrNotExist)
	require.True(t, r.files.Whole(8))

	r.checkLost(8, s.Cert.Root, fs.ErrNotExist)
	require.Empty(t, r.conditions(t))
	require.Empty(t, r.relied())
}

// A replica serves the checkpoint certificates that it finds beside its snapshots (spec C7).
func TestStoredCheckpointCertificateIsServed(t *testing.T) {
	without, with := newSample(t, 4, "older"), newSample(t, 8, "newer")
	r := newReplica(t, 0, nil, without, with)
	require.NoError(t, r.files.Dir.WriteCheckpoint(recovery.CheckpointName(8), with.Checkpoint))

	r.confirm([]message.Seq{4, 8})

	require.Nil(t, r.Checkpoint(&message.Fetch{From: message.Point{Seq: 3}, Want: message.Point{Seq: 4}}))
	require.NotNil(t, r.Checkpoint(&message.Fetch{From: message.Point{Seq: 7}, Want: message.Point{Seq: 8}}))
}

// Members send the same messages to a replica whose application has no snapshots.
func TestReplicaWithoutSnapshots(t *testing.T) {
	var (
		e     *Service
		files *Files
	)

	for _, m := range []message.Message{new(message.Fetch), new(message.Status), new(message.Blocks), new(message.CheckpointCert)} {
		require.False(t, e.OnMessage(1, m), m.Kind())
	}
	for _, m := range []message.Message{new(message.Snapshot), new(message.Holds), new(message.FetchState), new(message.State)} {
		require.True(t, e.OnMessage(1, m), m.Kind())
	}
	require.Nil(t, e.Checkpoint(new(message.Fetch)))
	require.False(t, e.OnExecuted(4))
	require.Zero(t, files.Trial())
}
