package transfer_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// untilItWants returns how long it takes until the joiner requests a part of a snapshot, or an hour if it does not.
func (j *joiner) untilItWants(s *transfer.State) (waited clock.Duration) {
	for ; waited < hour; waited += second {
		for _, a := range j.Output(j.now).Ask {
			if a.Root == s.Cert.Root {
				return waited
			}
		}
		j.now = j.now.Add(second)
	}
	return waited
}

const hour = 3600 * second

// Spec C7: a turn ends once f+1 members have compacted the blocks after its snapshot, and offer a later one.
func TestObsoleteSnapshotEndsItsTurn(t *testing.T) {
	j, _ := awaitingManifest(t, transfer.Config{})
	later := stateAt(20)

	j.hear(later.Cert, 12, 13)

	require.Zero(t, j.untilItWants(later))
}

// Spec C7: a faulty member cannot end the turn of a correct one, and a later snapshot alone does not either.
func TestWhatMakesNoSnapshotObsolete(t *testing.T) {
	later := stateAt(20)
	for name, others := range map[string]*message.Holds{
		"one member has compacted": {First: 8*interval + 1, Snapshots: []message.SnapshotCert{later.Cert}},
		"one has a later snapshot": {First: later.Cert.Seq},
	} {
		j, _ := awaitingManifest(t, transfer.Config{})

		j.hear(later.Cert, 12)
		j.Take(13, others, j.now)

		require.Equal(t, 60*second, j.untilItWants(later), name)
	}
}

// Spec C7: a snapshot that this program cannot run does not keep it from an older one.
func TestUnusableSnapshotMakesNoneObsolete(t *testing.T) {
	j := joinerWith(t, transfer.Config{})
	old, later := stateAt(8), stateAt(20)
	later.Manifest.Version = 1
	later.Cert.Root = later.Manifest.Root()
	j.hear(old.Cert, 11)
	j.hear(later.Cert, 12, 13)
	require.Equal(t, 2*second, j.untilItWants(later))

	j.Take(12, manifestOf(later), j.now)

	require.Zero(t, j.untilItWants(old))
}

// Spec C7: an obsolete snapshot gets whole turns once the other sources have been charged more than a minute.
func TestObsoleteSnapshotIsTheLastResort(t *testing.T) {
	j := joinerWith(t, transfer.Config{})
	old, later := stateAt(8), stateAt(20)
	j.hear(old.Cert, 11)
	j.hear(later.Cert, 12, 13)

	require.Equal(t, (2+4*60)*second, j.untilItWants(old))
	require.Equal(t, 2*60*second, j.untilItWants(later))
}

// Spec C7: the manifest does not begin a turn again, and the time that the caller takes to open it does not count.
func TestManifestDoesNotRenewATurn(t *testing.T) {
	j, s := awaitingManifest(t, transfer.Config{})
	later := stateAt(20)
	j.hear(later.Cert, 12)

	j.now = j.now.Add(50 * second)
	j.Take(11, manifestOf(s), j.now)
	opened := j.Output(j.now).Open
	j.now = j.now.Add(30 * second)
	j.Begin(opened, noneHere, j.now)

	require.Equal(t, 11*second, j.untilItWants(later))
}

// Spec C7: a member is asked about its offer at once, and that costs the others nothing.
func TestEachOfferIsQuestionedAtOnce(t *testing.T) {
	j := confirming(t)
	first, later := stateAt(8), stateAt(20)
	j.show(first, 11)

	j.hear(later.Cert, 12)

	require.Equal(t, map[message.ReplicaID][]message.Seq{12: {later.Cert.Seq}}, j.questions(clock.Millisecond))
	require.Empty(t, j.questions(clock.Millisecond))
}

// startedFrom returns a joiner that has a snapshot, and whose log begins at block first.
func startedFrom(t *testing.T, s *transfer.State, first message.Seq) *joiner {
	cfg := transfer.Config{Members: members(t, 4), Self: 10, Interval: interval}
	own := transfer.Own{Seq: s.Cert.Seq, Root: s.Cert.Root, Cert: &s.Cert}
	j := &joiner{transfer.NewMachine(cfg, []transfer.Own{own}, nil, first), cfg.Members, clock.At(1)}
	j.Stable(own.Seq)
	for _, m := range cfg.Members.List() {
		j.Linked(m.ID)
	}
	return j
}

// Spec C7: old snapshots cannot keep erasing the patience that slow correct sources need.
func TestNoObsoleteSnapshotAfterAnInstallation(t *testing.T) {
	j := startedFrom(t, stateAt(4), 4*interval+1)
	old := stateAt(8)

	j.hear(old.Cert, 11)
	j.hear(stateAt(20).Cert, 12, 13)

	require.Equal(t, hour, j.untilItWants(old))
}

// Spec C7: a long download goes on from the member that keeps its snapshot for longer than the others.
func TestLongDownloadSurvivesCompaction(t *testing.T) {
	j, s := awaitingManifest(t, transfer.Config{})
	later := stateAt(20)
	j.hear(s.Cert, 12, 13)
	j.now = j.now.Add(50 * second)
	j.Take(11, manifestOf(s), j.now)

	j.now = j.now.Add(20 * second)
	j.hear(later.Cert, 12, 13)

	require.Equal(t, 40*second, j.untilItWants(later))
}

// Spec C7: after an installation, a single source is followed only once a quorum is heard, or after a minute.
func TestInstallationIsNotRepeatedOnOneOffer(t *testing.T) {
	installed, next := stateAt(4), stateAt(8)
	for name, tc := range map[string]struct {
		first message.Seq // in the log
		other message.Message
		want  clock.Duration
	}{
		"one source":              {installed.Cert.Seq + 1, nil, 60 * second},
		"a quorum is heard":       {installed.Cert.Seq + 1, &message.Status{}, 2 * second},
		"f+1 members offer it":    {installed.Cert.Seq + 1, &message.Holds{Snapshots: []message.SnapshotCert{next.Cert}}, 2 * second},
		"the snapshot is its own": {installed.Cert.Seq, nil, 2 * second},
	} {
		j := startedFrom(t, installed, tc.first)

		j.hear(next.Cert, 11)
		j.Take(12, tc.other, j.now)

		require.Equal(t, tc.want, j.untilItWants(next), name)
	}
}

// Spec C7: a lost or overtaken HOLDS delays a member that needs a snapshot by a second. Others get no extra one.
func TestHoldsIsRepeatedForALaggingMember(t *testing.T) {
	cfg := transfer.Config{Members: members(t, 4), Self: 10, Interval: interval}
	m := transfer.NewMachine(cfg, nil, nil, interval+1)
	m.Stable(2 * interval)
	m.Linked(11)
	m.Linked(12)
	sent := map[message.ReplicaID]int{}

	for now := clock.At(1); now.Before(clock.At(1).Add(2 * second)); now = now.Add(second / 4) {
		m.Take(11, &message.Status{}, now)
		m.Take(12, &message.Status{Stable: interval}, now)
		for _, o := range m.Output(now).Send {
			if o.Msg.Kind() == message.KindHolds {
				sent[o.To]++
			}
		}
	}

	require.Equal(t, map[message.ReplicaID]int{11: 2, 12: 1}, sent)
}
