package transfer_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// wait lets time pass, in which the given members answer without a certificate, and the others are silent.
func (j *joiner) wait(d clock.Duration, answering ...message.ReplicaID) {
	j.Output(j.now)
	for end := j.now.Add(d); j.now.Before(end); {
		j.now = j.now.Add(second)
		for _, id := range answering {
			j.Take(id, &message.Blocks{}, j.now)
		}
		j.Output(j.now)
	}
}

// The last words of members that are cut off do not support one faulty member's offer (spec C7).
func TestSilentMembersCauseNoRequestForConsent(t *testing.T) {
	j := confirming(t)
	j.Take(12, &message.Status{}, j.now)
	j.Take(13, &message.Status{}, j.now)

	j.hear(stateAt(8).Cert, 11)

	for range 20 {
		j.wait(second, 11)
		require.Nil(t, j.Unconfirmed(j.now))
	}
}

// Member 11 offers a true snapshot and withholds its checkpoint certificate. The operator is asked for consent only if
// member 12, which completes a quorum, has nothing better either (spec C7).
func TestOneMemberCannotCauseARequestForConsent(t *testing.T) {
	offer, ahead := stateAt(8).Cert, &message.Status{Stable: 10 * interval}
	pastEpoch := stateAt(6).Cert
	offer.Epoch = 1
	compacted := func(list ...message.SnapshotCert) *message.Holds {
		return &message.Holds{First: 6 * interval, Snapshots: list}
	}
	for name, c := range map[string]struct {
		says  []message.Message
		waits clock.Duration
		asks  bool
	}{
		"it is not heard":            {nil, 600 * second, false},
		"it has the blocks":          {[]message.Message{ahead}, 200 * second, false},
		"its snapshot is not tried":  {[]message.Message{ahead, compacted(pastEpoch)}, 30 * second, false},
		"it has only just been seen": {[]message.Message{ahead, compacted(offer)}, 4 * second, false},
		"it has the same snapshot":   {[]message.Message{ahead, compacted(offer)}, 5 * second, true},
		"it has no snapshot":         {[]message.Message{ahead, compacted()}, 5 * second, true},
		"it lags too":                {[]message.Message{&message.Status{}}, 5 * second, true},
		"its blocks never come":      {[]message.Message{ahead}, 300 * second, true},
	} {
		j := confirming(t)
		j.SetEpoch(nextEpoch(t, members(t, 4)), 7*interval)
		j.hear(offer, 11)
		j.wait(10*second, 11)

		for _, m := range c.says {
			j.Take(12, m, j.now)
		}
		j.wait(c.waits, 11, 12)

		require.Equal(t, c.asks, j.Unconfirmed(j.now) != nil, name)
	}
}

// A lagging replica reports that it gets no snapshot, but not on the word of one member, nor while it makes progress
// (spec C8).
func TestShortageOfALaggingReplica(t *testing.T) {
	j, compacted := confirming(t), &message.Holds{First: 8 * interval}
	j.Take(11, compacted, j.now)
	j.Take(13, &message.Holds{First: 1}, j.now)
	j.wait(60 * second)
	require.Empty(t, j.Shortage(j.now))

	j.Take(12, compacted, j.now)
	j.wait(29 * second)
	require.Empty(t, j.Shortage(j.now))
	j.wait(second)
	require.Contains(t, j.Shortage(j.now), "cannot catch up, because its peers have compacted their logs")

	j.Executed(transfer.Mark{Seq: interval})
	require.Empty(t, j.Shortage(j.now))

	j.show(stateAt(8), 11)
	j.wait(40 * second)
	require.Empty(t, j.Shortage(j.now))
}

// A replica reports that it has no snapshot only if a lagging member may have no other source (spec C8).
func TestShortageOfAnUpToDateReplica(t *testing.T) {
	const root = 4 * interval
	s, founders := stateAt(8), members(t, 4)
	for name, c := range map[string]struct {
		members  *message.Members
		first    message.Seq
		here     []transfer.Own
		offerers []message.ReplicaID
		reports  bool
	}{
		"it has a snapshot":            {founders, root + 2, []transfer.Own{ownOf(s)}, nil, false},
		"one peer claims to have one":  {founders, root + 2, nil, []message.ReplicaID{11}, true},
		"a correct peer has one":       {founders, root + 2, nil, []message.ReplicaID{11, 12}, false},
		"its log begins at the backup": {founders, root + 1, nil, nil, false},
		"its log begins with an epoch": {nextEpoch(t, founders), root + 1, nil, nil, true},
	} {
		cfg := transfer.KeeperConfig{Members: c.members, Self: 10, Interval: interval, Root: root}
		log := []transfer.Mark{{Seq: 10 * interval}}
		j := &joiner{transfer.NewMachine(transfer.Config{KeeperConfig: cfg}, c.here, log, c.first), c.members, clock.At(1)}
		j.Stable(10 * interval)
		for _, m := range c.members.List() {
			j.Linked(m.ID)
		}
		j.Take(13, &message.Holds{First: root}, j.now)
		j.hear(s.Cert, c.offerers...)

		j.wait(30 * second)

		require.Equal(t, c.reports, j.Shortage(j.now) != "", name)
	}
}

// The wait for a certificate begins with the question, however long the replica has lacked a snapshot before.
func TestWaitForConsentBeginsWithTheQuestion(t *testing.T) {
	j, offer := confirming(t), stateAt(8).Cert
	j.hear(offer, 11, 12)
	j.Take(11, &message.Holds{First: offer.Seq}, j.now)
	j.Take(12, &message.Holds{First: offer.Seq}, j.now)
	j.wait(10*second, 11, 12)

	j.hear(offer, 11)
	j.wait(4*second, 11, 12)
	require.Nil(t, j.Unconfirmed(j.now))
	j.wait(second, 11, 12)
	require.NotNil(t, j.Unconfirmed(j.now))

	j.Stable(offer.Seq) // blocks have brought it there
	j.Take(11, &message.Holds{First: offer.Seq + 2}, j.now)
	j.Take(12, &message.Holds{First: offer.Seq + 2}, j.now)
	j.wait(10*second, 11, 12)
	j.Take(11, &message.Holds{First: offer.Seq + 2, Snapshots: []message.SnapshotCert{stateAt(12).Cert}}, j.now)
	j.wait(second, 11, 12)
	require.Nil(t, j.Unconfirmed(j.now), "the earlier question does not count")
}
