package transfer_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/transfer"
)

// wait lets time pass, in which no member answers.
func (j *joiner) wait(d clock.Duration) {
	j.Output(j.now)
	for end := j.now.Add(d); j.now.Before(end); {
		j.now = j.now.Add(second)
		j.Output(j.now)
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
		j.wait(10 * second)

		for _, m := range c.says {
			j.Take(12, m, j.now)
		}
		j.wait(c.waits)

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
	require.Contains(t, j.Shortage(j.now), "cannot catch up")

	j.Executed(transfer.Mark{Seq: interval})
	require.Empty(t, j.Shortage(j.now))

	j.show(stateAt(8), 11)
	j.wait(40 * second)
	require.Empty(t, j.Shortage(j.now))
}
