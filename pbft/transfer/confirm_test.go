package transfer_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// stateAt returns a snapshot of two chunks at the given checkpoint, with both of its certificates.
func stateAt(checkpoint message.Seq) *transfer.State {
	seq, digest := checkpoint*interval, message.Digest{byte(checkpoint)}
	m := &snapshot.Manifest{
		Point: message.Point{Seq: seq}, State: digest, Size: 2 * snapshot.ChunkBytes, Chunks: []message.Digest{{1}, {2}},
	}
	return &transfer.State{
		Cert: message.SnapshotCert{Seq: seq, Root: m.Root()}, Manifest: m,
		Checkpoint: &message.CheckpointCert{Seq: seq, State: digest},
	}
}

func manifestOf(s *transfer.State) *message.State {
	return &message.State{Seq: s.Cert.Seq, Root: s.Cert.Root, Data: s.Manifest.Append(nil)}
}

func allHere(message.Digest) bool  { return true }
func noneHere(message.Digest) bool { return false }

// joinerWith returns member 10 of four, which is linked to all others.
func joinerWith(t *testing.T, cfg transfer.Config, here ...transfer.Own) *joiner {
	cfg.KeeperConfig = transfer.KeeperConfig{Members: members(t, 4), Self: 10, Interval: interval, Every: 1}
	j := &joiner{transfer.NewMachine(cfg, here, nil, 1), cfg.Members, clock.At(1)}
	j.Stable(0)
	for _, m := range cfg.Members.List() {
		j.Linked(m.ID)
	}
	return j
}

// confirming returns a joiner that needs checkpoint certificates.
func confirming(t *testing.T, here ...transfer.Own) *joiner {
	return joinerWith(t, transfer.Config{Confirm: true}, here...)
}

// questions returns the blocks whose checkpoint certificates the joiner requests after some time, by member.
func (j *joiner) questions(after clock.Duration) map[message.ReplicaID][]message.Seq {
	j.now = j.now.Add(after)
	asked := map[message.ReplicaID][]message.Seq{}
	for _, o := range j.Output(j.now).Send {
		if q, ok := o.Msg.(*message.Fetch); ok {
			asked[o.To] = append(asked[o.To], q.Want.Seq)
		}
	}
	return asked
}

// show has a member offer a snapshot, and answer the question for its checkpoint certificate.
func (j *joiner) show(s *transfer.State, from message.ReplicaID) {
	j.hear(s.Cert, from)
	j.questions(2 * second)
	j.Take(from, s.Checkpoint, j.now)
}

// No download begins without the checkpoint certificate, which any member may send in either form (spec C7).
func TestDownloadWaitsForACheckpointCertificate(t *testing.T) {
	s := stateAt(8)
	for _, answer := range []message.Message{s.Checkpoint, &message.Blocks{Stable: s.Checkpoint}} {
		j := confirming(t)
		j.hear(s.Cert, 11, 12)
		j.Take(11, answer, j.now) // nobody has asked for it, so it is not kept
		j.Output(j.now)
		j.Take(11, &message.Blocks{}, j.now)
		j.Take(12, stateAt(9).Checkpoint, j.now)
		require.False(t, j.asks(60*second))

		j.Take(13, answer, j.now)
		require.True(t, j.asks(second))

		j.Take(11, manifestOf(s), j.now)
		require.Equal(t, s, j.Output(j.now).Open)
	}
}

// A true certificate of its block does not confirm an invented state. The certificate of another state does not
// displace one that matches (spec C7).
func TestManifestMustMatchTheCheckpointCertificate(t *testing.T) {
	j, s, other := confirming(t), stateAt(8), stateAt(8)
	other.Checkpoint.State[0]++
	j.show(other, 11)
	require.True(t, j.asks(3*second))

	j.Take(11, manifestOf(s), j.now)
	require.Nil(t, j.Output(j.now).Open)
	require.False(t, j.asks(60*second), "the manifest is not requested again")

	j.Take(12, s.Checkpoint, j.now)
	require.True(t, j.asks(second))
	j.Take(11, manifestOf(s), j.now)
	require.Equal(t, s, j.Output(j.now).Open)
}

// The operator's consent replaces the checkpoint certificate of one snapshot only (spec C7).
func TestConsentNamesOneSnapshot(t *testing.T) {
	trusted := stateAt(8)
	j := joinerWith(t, transfer.Config{Confirm: true, Trust: trusted.Cert.Root})
	j.hear(stateAt(9).Cert, 11)
	require.False(t, j.asks(60*second))

	j.hear(trusted.Cert, 12)
	require.True(t, j.asks(second))
	j.Take(12, manifestOf(trusted), j.now)
	require.Equal(t, trusted.Cert, j.Output(j.now).Open.Cert)
}

// Each linked member is asked once for each missing certificate, and again after a pause.
func TestQuestionsForCheckpointCertificates(t *testing.T) {
	j, s := confirming(t), stateAt(8)
	j.Unlinked(13)
	j.hear(s.Cert, 11, 12)
	want := map[message.ReplicaID][]message.Seq{11: {s.Cert.Seq}, 12: {s.Cert.Seq}}

	require.Equal(t, want, j.questions(0))
	require.Empty(t, j.questions(second))
	require.Equal(t, want, j.questions(second))

	j.Take(11, s.Checkpoint, j.now)
	require.Empty(t, j.questions(2*second))
}

// A member's certificate for one snapshot does not displace its certificate for another.
func TestMemberConfirmsSeveralSnapshots(t *testing.T) {
	j, older, newer := confirming(t), stateAt(8), stateAt(9)
	j.hear(older.Cert, 11)
	j.hear(newer.Cert, 12)
	j.questions(0)

	j.Take(13, newer.Checkpoint, j.now)
	j.Take(13, older.Checkpoint, j.now)

	require.Empty(t, j.questions(2*second))
}

// A certificate is forgotten when nobody offers its snapshot. A download that had not got its manifest asks again.
func TestForgottenCertificateIsRequestedAgain(t *testing.T) {
	j, s := confirming(t), stateAt(8)
	j.show(s, 11)
	require.True(t, j.asks(3*second))
	j.Unlinked(11)
	j.questions(2 * second)

	j.hear(s.Cert, 12)

	require.NotEmpty(t, j.questions(2*second))
}

// The certificate that was stored with a download confirms that snapshot and no other (spec C7).
func TestResumedDownloadConfirmsOnlyItself(t *testing.T) {
	j, resumed, other := confirming(t), stateAt(8), stateAt(9)
	j.Begin(resumed, noneHere, j.now)

	j.hear(resumed.Cert, 11)
	j.hear(other.Cert, 12)

	require.Equal(t, []message.Seq{other.Cert.Seq}, j.questions(0)[13])
}

// The operator learns of the best unconfirmed snapshot, but only once the replica has waited and has no other way to
// catch up.
func TestUnconfirmedSnapshotIsReported(t *testing.T) {
	best := stateAt(10)
	for name, c := range map[string]struct {
		event func(*joiner)
		waits clock.Duration
		want  *message.SnapshotCert
	}{
		"it has waited":     {func(*joiner) {}, 5 * second, &best.Cert},
		"it has just asked": {func(*joiner) {}, 4 * second, nil},
		"the best one is confirmed": {func(j *joiner) {
			j.Take(11, best.Checkpoint, j.now)
		}, 5 * second, &stateAt(9).Cert},
		"it downloads another": {func(j *joiner) {
			j.Begin(stateAt(8), noneHere, j.now)
		}, 5 * second, nil},
		"it can get blocks": {func(j *joiner) {
			for _, id := range []message.ReplicaID{11, 12} {
				j.Take(id, &message.Status{Stable: best.Cert.Seq}, j.now)
				j.Take(id, &message.Holds{First: 1}, j.now)
			}
			j.Output(j.now)
		}, 5 * second, nil},
	} {
		j := confirming(t)
		j.hear(stateAt(8).Cert, 11)
		j.hear(best.Cert, 12)
		j.hear(stateAt(9).Cert, 13)
		j.Output(j.now)

		c.event(j)

		require.Equal(t, c.want, j.Unconfirmed(j.now.Add(c.waits)), name)
	}
}

// refusing returns a joiner whose download from member 11 has just failed its test.
func refusing(t *testing.T) *joiner {
	j, s := joinerWith(t, transfer.Config{}), stateAt(8)
	j.hear(s.Cert, 11)
	j.Begin(s, allHere, j.now)
	require.NotNil(t, j.Output(j.now).Done)
	j.Refuse(j.now)
	require.True(t, j.Output(j.now).Drop)
	return j
}

// A snapshot that has failed its test is downloaded again only after a pause, which doubles (spec C7).
func TestRefusedSnapshotPauses(t *testing.T) {
	j := refusing(t)
	require.False(t, j.asks(60*second))
	require.True(t, j.asks(second))

	j.Refuse(j.now)
	require.False(t, j.asks(120*second))
	require.True(t, j.asks(second))
}

// Faulty members cannot delay a true snapshot with a false one (spec C7).
func TestRefusalDelaysNoOtherSnapshot(t *testing.T) {
	j := refusing(t)
	j.Refuse(j.now) // there is no download now

	j.hear(stateAt(7).Cert, 12)

	require.True(t, j.asks(3*second))
}

// A download needs no test once a quorum of the newest epoch has offered it (spec C7).
func TestWhichDownloadsAreVouchedFor(t *testing.T) {
	s := stateAt(8)
	for name, c := range map[string]struct {
		offerers []message.ReplicaID
		then     func(*joiner)
		want     bool
	}{
		"f+1 members":      {[]message.ReplicaID{11, 12}, func(*joiner) {}, false},
		"a quorum":         {[]message.ReplicaID{11, 12, 13}, func(*joiner) {}, true},
		"one has moved on": {[]message.ReplicaID{11, 12, 13}, func(j *joiner) { j.hear(stateAt(9).Cert, 13) }, true},
		"a quorum of a past epoch": {[]message.ReplicaID{11, 12, 13}, func(j *joiner) {
			j.SetEpoch(nextEpoch(t, members(t, 7)), 8*interval)
			j.Output(j.now)
		}, false},
	} {
		j := joinerWith(t, transfer.Config{})
		j.hear(s.Cert, c.offerers...)
		require.True(t, j.asks(3*second))
		j.Take(11, manifestOf(s), j.now)
		require.NotNil(t, j.Output(j.now).Open)

		c.then(j)
		j.Begin(s, allHere, j.now)

		out := j.Output(j.now)
		require.NotNil(t, out.Done, name)
		require.Equal(t, c.want, out.Vouched, name)
	}
}
