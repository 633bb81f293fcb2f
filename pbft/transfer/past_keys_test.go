package transfer_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// epochRoot is the block at which epoch 0 ends in these tests.
const epochRoot = 20 * interval

// A quorum of retired keys can make any state below the root stable. A voter that lags must not lend such a state the
// authority of the current epoch (spec G9).
func TestVoterVouchesOnlyOnceItHasPassedTheRoot(t *testing.T) {
	cfg := transfer.Config{Members: members(t, 4), Self: 11, Interval: interval}
	m := transfer.NewMachine(cfg, []transfer.Own{{Seq: interval, Cert: certBy(interval, 10, 12), Restored: true}}, nil, interval+1)
	m.Stable(epochRoot - interval)

	m.SetEpoch(shifted(t, 1), epochRoot)
	require.Empty(t, m.Output(clock.At(1)).Sign)
	require.Empty(t, m.Offers(interval+1).Snapshots)

	m.Stable(epochRoot)
	require.Len(t, m.Output(clock.At(1)).Sign, 1)
	require.Len(t, m.Offers(interval+1).Snapshots, 1)
}

// A correct voter that knows only epoch 0 offers whatever that epoch's keys have made it download (spec G9).
func TestOfferOfAVoterBelowTheRootDoesNotVouch(t *testing.T) {
	j, old := newJoiner(members(t, 4)), *certBy(8*interval, 11, 12)
	j.SetEpoch(nextEpoch(t, j.members), epochRoot)
	j.hear(old, 11, 12)
	j.Take(11, &message.Status{Stable: epochRoot}, j.now)
	require.False(t, j.asks(39*second))

	j.Take(12, &message.Status{Stable: epochRoot}, j.now)
	require.True(t, j.asks(second))
}

// A returning replica hears of a false snapshot far ahead before it learns that the epoch of its signers has ended. The
// other voters have all blocks and no snapshot, so the epoch looks stuck as long as the claim counts (spec G9).
func TestCertificateBeyondItsEpochIsForgotten(t *testing.T) {
	first := members(t, 4)
	forged := newHeld(first, 1<<40, 0, 1)
	for name, hear := range map[string]func(j *joiner, switches func()){
		"before the switch": func(j *joiner, switches func()) {
			j.hear(forged.Cert, 11)
			j.Begin(&forged.State, func(message.Digest) bool { return false }, j.now)
			switches()
		},
		"verified before it": func(j *joiner, switches func()) {
			switches()
			j.hear(forged.Cert, 11)
		},
		"in the last process": func(j *joiner, switches func()) {
			switches()
			j.Begin(&forged.State, func(message.Digest) bool { return false }, j.now)
		},
	} {
		j := newJoiner(first)
		hear(j, func() { j.SetEpoch(nextEpoch(t, first), epochRoot) })
		j.Stable(epochRoot)
		j.Take(12, &message.Status{Stable: epochRoot}, j.now)
		j.Take(13, &message.Status{Stable: epochRoot}, j.now)

		require.False(t, j.asks(600*second), name)
		require.Zero(t, j.Output(j.now).Next, name)
		download, _ := j.Progress()
		require.Nil(t, download, name)
	}
}

// stuckJoiner returns a joiner in a stuck epoch, to which member 11 offers a later snapshot than member 12.
func stuckJoiner(t *testing.T, later message.Seq) *joiner {
	j := newJoiner(nextEpoch(t, members(t, 4)))
	j.hear(*certBy(later, 11, 12), 11)
	j.hear(*certBy(4*interval, 11, 12), 12)
	return j
}

func TestFailedTrialCountsAgainstItsSource(t *testing.T) {
	for charged, want := range map[message.ReplicaID]message.ReplicaID{11: 12, 12: 11} {
		j := stuckJoiner(t, 8*interval)
		j.SetTrials(map[message.ReplicaID]clock.Duration{charged: 60 * second}, false)
		require.True(t, j.asks(60*second))

		source, provisional := j.Provisional()
		require.True(t, provisional)
		require.Equal(t, want, source)
	}
}

// No block would be executed that compares its state with the root's.
func TestSnapshotOfTheRootIsNotTried(t *testing.T) {
	j := stuckJoiner(t, joinerRoot)
	require.True(t, j.asks(60*second))

	source, _ := j.Provisional()
	require.EqualValues(t, 12, source)
}

func TestProvisionalSnapshotEndsNoTrial(t *testing.T) {
	j := stuckJoiner(t, 8*interval)
	j.SetTrials(nil, true)
	j.Stable(4 * interval)
	require.False(t, j.asks(600*second))
}

// The snapshot would be stored under another block than the one that is recorded as provisional.
func TestManifestOfAnotherBlockIsInvalid(t *testing.T) {
	j := newJoiner(members(t, 4))
	h := newHeld(j.members, 4*interval, 0, 1)
	h.Cert.Seq += interval
	j.hear(h.Cert, 11)
	require.True(t, j.asks(3*second))

	j.Take(11, &message.State{Seq: h.Cert.Seq, Root: h.Cert.Root, Data: h.Manifest.Append(nil)}, j.now)
	require.Equal(t, []message.ReplicaID{11}, j.Output(j.now).Liars)
}

// relabel has member 11 name a true snapshot, and then its root for another block. It returns the true manifest.
func relabel(t *testing.T, between func(*joiner, *message.State)) (*joiner, *message.State) {
	j := newJoiner(nextEpoch(t, members(t, 4)))
	j.SetTrials(map[message.ReplicaID]clock.Duration{12: 60 * second}, false)
	h := newHeld(j.members, 4*interval, 0, 1)
	manifest := &message.State{Seq: h.Cert.Seq, Root: h.Cert.Root, Data: h.part(0)}
	j.hear(h.Cert, 11, 12)
	require.True(t, j.asks(60*second))
	between(j, manifest)
	h.Cert.Seq += interval
	j.hear(h.Cert, 11)
	j.Output(j.now)
	return j, manifest
}

func TestManifestIsNotKeptForAnotherBlock(t *testing.T) {
	var opened *transfer.State
	relabel(t, func(j *joiner, manifest *message.State) {
		j.Take(11, manifest, j.now)
		opened = j.Output(j.now).Open
	})
	require.Equal(t, opened.Manifest.Point.Seq, opened.Cert.Seq)
}

// The correct member would never be asked again, and may be the only one that has the state.
func TestLateManifestIsNotBlamedForAnotherBlock(t *testing.T) {
	j, manifest := relabel(t, func(*joiner, *message.State) {})
	j.Take(12, manifest, j.now)
	out := j.Output(j.now)
	require.Empty(t, out.Liars)
	require.Nil(t, out.Open)
}

// A source may name the root for another block while the caller is still storing the manifest. The download for that
// block must not get this manifest (spec G9).
func TestOpenedManifestBeginsNoDownloadOfAnotherBlock(t *testing.T) {
	j, s := newJoiner(nextEpoch(t, members(t, 4))), stateAt(4)
	relabeled := s.Cert
	relabeled.Seq += interval
	j.hear(s.Cert, 11)
	j.Take(12, &message.Status{}, j.now)
	require.True(t, j.asks(60*second))

	j.Take(11, manifestOf(s), j.now)
	j.hear(relabeled, 11)
	j.Begin(j.Output(j.now).Open, allHere, j.now)

	require.Nil(t, j.Output(j.now).Done)
}

// A voter vouches for a snapshot only on a link that is up (spec G9).
func TestUnlinkedVoterDoesNotVouch(t *testing.T) {
	j := newJoiner(nextEpoch(t, members(t, 4)))
	j.hear(*certBy(8*interval, 11, 12), 11, 12)

	j.Unlinked(12)

	require.False(t, j.asks(60*second))
}

// A trial ends at the root, so a replica that is stuck in a later epoch may begin another (spec G9).
func TestTrialEndsAtTheRoot(t *testing.T) {
	j := newJoiner(nextEpoch(t, members(t, 4)))
	j.SetTrials(nil, true)
	j.Stable(joinerRoot)
	j.SetEpoch(nextEpoch(t, j.members), epochRoot)

	j.hear(message.SnapshotCert{Epoch: 1, Seq: joinerRoot + interval}, 11)
	j.Take(12, &message.Status{}, j.now)

	require.True(t, j.asks(60*second))
}
