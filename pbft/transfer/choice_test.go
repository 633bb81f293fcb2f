package transfer

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// fourVoters returns members 0 to 3 in epoch 1.
func fourVoters(t *testing.T) *message.Members {
	t.Helper()
	var list []message.Member
	for i := range byte(4) {
		list = append(list, message.Member{ID: message.ReplicaID(i), Key: message.PublicKey{i, 1}, Power: 1})
	}
	m, err := message.NewMembers(1, list)
	require.NoError(t, err)
	return m
}

var (
	turnStart  = clock.At(int64(clock.Second))
	firstOffer = message.SnapshotCert{Epoch: 1, Seq: 16, Root: message.Digest{1}}
	otherOffer = message.SnapshotCert{Epoch: 1, Seq: 16, Root: message.Digest{2}}
)

func offerFrom(f *Fetcher, id message.ReplicaID, list ...message.SnapshotCert) {
	f.Linked(id)
	f.Stable(id, 32)
	f.Hear(id, &message.Holds{Snapshots: list})
}

// inTurn returns a Fetcher that downloads firstOffer in the turn of member 1. Its epoch begins after block 8.
func inTurn(t *testing.T) *Fetcher {
	t.Helper()
	f := NewFetcher(FetcherConfig{Members: fourVoters(t)})
	f.root = 8
	offerFrom(f, 1, firstOffer)
	f.choose(turnStart)
	return f
}

// Spec C7: a part extends a turn by a second, within the patience. It renews the turn if a correct member has the
// snapshot.
func TestPartExtendsATurn(t *testing.T) {
	f := inTurn(t)
	end := f.turn.end
	later := turnStart.Add(30 * clock.Second)

	f.extendTurn(turnStart)
	require.Equal(t, end, f.turn.end)

	f.extendTurn(later)
	require.Equal(t, end.Add(partTime), f.turn.end)

	offerFrom(f, 2, firstOffer)
	f.extendTurn(later)
	require.Equal(t, later.Add(patienceMin), f.turn.end)
}

// Spec C7: a turn is charged once.
func TestTurnIsChargedOnce(t *testing.T) {
	f := inTurn(t)

	f.endTurn(turnStart.Add(clock.Second))
	f.endTurn(turnStart.Add(clock.Second))

	require.Equal(t, clock.Second, f.sources[1].spent)
}

// Spec C7, G9: these events do or do not pass the turn to a member with another snapshot of the same block.
func TestWhatEndsATurn(t *testing.T) {
	for name, tc := range map[string]struct {
		event func(f *Fetcher)
		ends  bool
	}{
		"its source reconnects": {func(f *Fetcher) { f.Linked(1) }, false},
		"an epoch begins":       {(*Fetcher).onEpoch, true},
		"its source is no member": {func(f *Fetcher) {
			f.Unlinked(1)
			f.turn.source = 9
		}, true},
	} {
		f := inTurn(t)
		before := f.target
		offerFrom(f, 2, otherOffer)

		tc.event(f)
		f.choose(turnStart.Add(clock.Second))

		require.Equal(t, tc.ends, f.target != before, name)
	}
}

// Spec C7: a download of an earlier process waits until a usable source offers it, or a weak quorum has made offers.
func TestResumedDownloadWaitsForOffers(t *testing.T) {
	f := inTurn(t)
	f.turn.taken = false
	require.False(t, f.stillOffered(&firstOffer))

	f.Unlinked(1)
	require.True(t, f.stillOffered(&firstOffer))

	offerFrom(f, 1, otherOffer)
	require.True(t, f.stillOffered(&firstOffer))

	offerFrom(f, 2, otherOffer)
	require.False(t, f.stillOffered(&firstOffer))
}

// Spec G9: a past epoch's certificate above the root is forged, whoever offers it.
func TestRefutedOfferIsNotChosen(t *testing.T) {
	f := inTurn(t)
	offerFrom(f, 1, message.SnapshotCert{Seq: 16})
	offerFrom(f, 2, message.SnapshotCert{Seq: 16})

	_, best := f.best(turnStart)

	require.Nil(t, best)
}

// Spec G9: a replica that can get its blocks is not stuck, although nobody has a current certificate.
func TestOnlyMissingBlocksMakeAReplicaStuck(t *testing.T) {
	f := inTurn(t)
	for id := range message.ReplicaID(4) {
		offerFrom(f, id)
	}

	f.noteStuck(turnStart)
	require.Zero(t, f.stuck.since)

	f.missingSince = turnStart
	f.noteStuck(turnStart)
	require.Equal(t, turnStart, f.stuck.since)
}

// Spec C7: a member that was asked nothing has left nothing unanswered.
func TestTurnsWithoutQuestionsAreNoSilence(t *testing.T) {
	f := inTurn(t)

	f.askForCheckpoints(turnStart)

	require.Empty(t, f.questions)
	require.Zero(t, f.source(1).silence)
}

// Spec G9: a new epoch does not take back a download that the caller is installing.
func TestEpochLeavesAFinishedDownload(t *testing.T) {
	f := inTurn(t)
	f.target.done = true

	f.onEpoch()

	require.True(t, f.target.trusted)
}

// Spec G9: a download with a current certificate is not provisional, and neither is the lack of one.
func TestCurrentSnapshotIsNotProvisional(t *testing.T) {
	m := Machine{fetcher: inTurn(t)}
	_, provisional := m.Provisional()
	require.False(t, provisional)

	m.fetcher.cancel()
	_, provisional = m.Provisional()
	require.False(t, provisional)
}

// Spec C7: a past congestion lengthens no timeout on a new link, or in a later download.
func TestAnswerTimesAreForgotten(t *testing.T) {
	for name, event := range map[string]func(*Fetcher){
		"a new link": func(f *Fetcher) { f.Linked(1) },
		"caught up":  func(f *Fetcher) { f.Needs(firstOffer.Seq + 1) },
	} {
		f := inTurn(t)
		f.source(1).latency, f.source(1).misses = patienceMin, 3

		event(f)
		f.Output(turnStart)

		require.Equal(t, answerTimeoutFirst, f.source(1).answerTimeout(), name)
	}
}

// Spec C7: only a later snapshot that this replica can download makes another obsolete.
func TestWhatReplacesASnapshot(t *testing.T) {
	for name, tc := range map[string]struct {
		seq                message.Seq
		confirms, unusable bool
		want               bool
	}{
		"a later one":        {seq: 32, want: true},
		"one of that block":  {seq: firstOffer.Seq},
		"an unconfirmed one": {seq: 32, confirms: true},
		"an unusable one":    {seq: 32, unusable: true},
	} {
		f := inTurn(t)
		other := message.SnapshotCert{Epoch: 1, Seq: tc.seq, Root: otherOffer.Root}
		f.confirms = tc.confirms
		if tc.unusable {
			f.unusable = []message.Digest{other.Root}
		}

		for _, id := range []message.ReplicaID{2, 3} {
			f.Linked(id)
			f.Hear(id, &message.Holds{First: 32, Snapshots: []message.SnapshotCert{other}})
		}

		require.Equal(t, tc.want, f.obsolete(&firstOffer, turnStart), name)
	}
}

// Spec C7: a question stays open for the other members' answers until the next round, but changing offers do not pile up.
func TestOpenQuestions(t *testing.T) {
	f := NewFetcher(FetcherConfig{Members: fourVoters(t)})
	f.confirms = true
	offerFrom(f, 1, firstOffer)
	f.askForCheckpoints(turnStart)
	f.takeCheckpoint(1, &message.CheckpointCert{Seq: firstOffer.Seq})

	for _, seq := range []message.Seq{24, 32, 32} {
		offerFrom(f, 2, message.SnapshotCert{Epoch: 1, Seq: seq, Root: otherOffer.Root})
		f.askForCheckpoints(turnStart)
	}

	require.Equal(t, []message.Seq{firstOffer.Seq, 32}, f.questions)
}
