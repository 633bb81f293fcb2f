package statesync

import (
	"bytes"
	"io"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/recovery"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// A download is stored with its certificates if it passes its test, or if this machine cannot run the test (spec C7).
func TestWhichDownloadsAreAccepted(t *testing.T) {
	for name, test := range map[string]Test{
		"it restores":              restoring,
		"there is no test":         nil,
		"there is no instance":     withoutScratch,
		"the instance has no room": failingWith(syscall.ENOSPC),
		"the instance aborts":      failingWith(exec.Aborted{Cause: io.ErrClosedPipe}),
	} {
		r, s := newReplica(t, 0, test), newSample(t, 8, "state")
		r.offer(s)

		err := r.runFor(10 * time.Second)

		require.ErrorIs(t, err, life.ErrStateFetched, name)
		require.Equal(t, map[message.Seq]recovery.Condition{8: recovery.Whole}, r.conditions(t), name)
		require.NotNil(t, r.files.Dir.ReadCheckpoint(recovery.CheckpointName(8), s.Manifest), name)
	}
}

// Chunks that lack the digests of their manifest become no snapshot. The operator is told for as long as the replica
// needs that snapshot (spec C7).
func TestWhichDownloadsAreRefused(t *testing.T) {
	for name, c := range map[string]struct {
		test  Test
		forge func(*sample)
	}{
		"another state":      {restoring, func(s *sample) { s.stream[len(s.stream)-1]++ }},
		"other sessions":     {restoring, func(s *sample) { s.Manifest.Clients[0]++ }},
		"it ends too early":  {nil, func(s *sample) { s.stream = s.stream[:len(s.stream)-len("state")-1] }},
		"Restore refuses it": {failingWith(io.ErrNoProgress), func(*sample) {}},
	} {
		r, s := newReplica(t, 0, c.test), newSample(t, 8, "state")
		c.forge(s)
		s.certify()
		r.offer(s)

		require.NoError(t, r.runFor(10*time.Second), name)

		require.Empty(t, r.conditions(t), name)
		require.Contains(t, r.Status().Distrusted, "does not have the certified state", name)
		r.machine.Stable(8)
		require.Empty(t, r.Status().Distrusted, name)
	}
}

// A download that a quorum has offered is stored without a test (spec C7).
func TestDownloadFromAQuorumIsNotTested(t *testing.T) {
	r, s := newReplica(t, 0, failingWith(io.ErrNoProgress)), newSample(t, 8, "state")
	r.offer(s)
	r.machine.Linked(3)
	r.OnMessage(3, &message.Holds{First: 9, Snapshots: []message.SnapshotCert{s.Cert}})

	err := r.runFor(10 * time.Second)

	require.ErrorIs(t, err, life.ErrStateFetched)
}

// The operator learns the root of a snapshot that no checkpoint certificate confirms (spec C7).
func TestUnconfirmedSnapshotIsNotDownloaded(t *testing.T) {
	r, s := newReplica(t, 0, restoring), newSample(t, 8, "state")
	s.Checkpoint = nil
	r.offer(s)

	require.NoError(t, r.runFor(10*time.Second))

	require.Empty(t, r.conditions(t))
	require.Contains(t, r.Status().Distrusted, s.Cert.Root.Hex())
}

// Whichever call of the disk fails, the download does not count and no member is blamed. It is repeated, unless its trial
// is on record already, which only a start can end (spec C7, G9).
func TestDiskFailsAtEveryCallOfADownload(t *testing.T) {
	s := newSample(t, 8, "state")
	for epoch, takes := range map[message.Epoch]time.Duration{0: 10 * time.Second, 1: 50 * time.Second} {
		for failing := 1; ; failing++ {
			r := newReplica(t, epoch, restoring)
			r.offer(s)
			r.disk.failCall(failing)

			err := r.runFor(takes)

			if !r.disk.hasFailed() {
				require.ErrorIs(t, err, life.ErrStateFetched)
				break
			}
			require.Empty(t, r.Status().Distrusted, "call %d", failing)
			if r.files.Trial().Phase == Downloaded {
				require.ErrorIs(t, err, errFlaky, "call %d", failing)
				continue
			}
			require.NoError(t, err, "call %d", failing)
			require.ErrorIs(t, r.runFor(time.Minute), life.ErrStateFetched, "call %d", failing)
			require.True(t, r.files.Whole(8), "call %d", failing)
		}
	}
}

// A failed read is the fault of the disk, even if the application ignores it and reads on.
func TestIgnoredReadErrorBlamesNoMember(t *testing.T) {
	careless := func(r io.Reader) (message.Digest, error) {
		_, _ = io.ReadAll(r)
		return restoring(r)
	}
	r, s := newReplica(t, 0, careless), newSample(t, 8, "state")
	sections := s.stream[:len(s.stream)-len("state")]
	failsOnce := iotest.TimeoutReader(iotest.OneByteReader(bytes.NewBufferString("state")))

	err := r.compareDownload(s.Manifest, io.MultiReader(bytes.NewReader(sections), failsOnce))

	require.Equal(t, iotest.ErrTimeout, err)
}

// storedDownload returns a replica whose disk has the record of a download, and the bytes of that record.
func storedDownload(t *testing.T, s *sample) (*replica, []byte) {
	r := newReplica(t, 0, nil)
	require.NoError(t, r.storeFetching(&s.State))
	record, err := snapshot.ReadFile(r.disk, recovery.FetchingName)
	require.NoError(t, err)
	return r, record
}

// A download is resumed only if its record is whole, and its manifest is the one that the certificate names.
func TestDamagedDownloadIsNotResumed(t *testing.T) {
	s := newSample(t, 8, "state")
	r, record := storedDownload(t, s)
	load := func(b []byte) error {
		require.NoError(t, snapshot.WriteFile(r.disk, recovery.FetchingName, b))
		_, err := r.loadFetching()
		return err
	}
	require.NoError(t, load(record))

	for size := range record {
		require.ErrorIs(t, load(record[:size]), snapshot.ErrDamaged, "%d bytes", size)
	}
	for _, i := range []int{0, 4, len(record) - 1} { // in the length, the certificate and the manifest
		changed := bytes.Clone(record)
		changed[i] ^= 0x7f
		require.ErrorIs(t, load(changed), snapshot.ErrDamaged, "byte %d", i)
	}
}

// A record that is missing, or that may be readable later, is not damaged.
func TestUnreadDownloadIsNotDamaged(t *testing.T) {
	r, _ := storedDownload(t, newSample(t, 8, "state"))

	r.disk.failCall(2)
	_, err := r.loadFetching()
	require.ErrorIs(t, err, errFlaky)

	require.NoError(t, r.removeFetching())
	_, err = r.loadFetching()
	require.NoError(t, err)
}

// A member cannot fill the memory with parts that wait to be checked.
func TestUncheckedPartsAreBounded(t *testing.T) {
	r := newReplica(t, 0, nil)

	for range 2 * partsMax {
		r.OnMessage(1, new(message.State))
	}

	require.Len(t, r.parts[1], partsMax)
}
