package agreed

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// listed returns the members of an epoch. powers has a digit for each member's power, or a dash for an absent one.
func listed(t *testing.T, epoch message.Epoch, powers string) *message.Members {
	var list []message.Member
	for i, p := range powers {
		if p != '-' {
			list = append(list, message.Member{ID: message.ReplicaID(i), Key: message.PublicKey{byte(i + 1)}, Power: uint64(p - '0')})
		}
	}
	members, err := message.NewMembers(epoch, list)
	require.NoError(t, err)
	return members
}

// sayIn applies a reading in a block of an epoch.
func (t *Time) sayIn(members *message.Members, member byte, at time.Time) bool {
	return t.Tick(pbft.Op{Client: message.PublicKey{member + 1}, Data: Reading(at), Members: members})
}

func encoded(t *testing.T, now *Time) string {
	b, err := json.Marshal(now)
	require.NoError(t, err)
	return string(b)
}

// Neither the old nor the new readings of observers and removed members move the time, and it does not go back when all
// who confirmed it have left (spec G12).
func TestRetiredKeysDoNotCount(t *testing.T) {
	now, later := newTime(t), noon.Add(time.Hour)
	now.say(0, later)
	now.say(1, noon)

	members := listed(t, 2, "00--1111")
	require.True(t, now.sayIn(members, 1, later), "an observer's reading is not the application's business")
	require.True(t, now.sayIn(members, 4, later))
	require.False(t, now.sayIn(members, 2, later))
	require.False(t, now.say(3, later), "an operation without members does not bring the founders back")
	require.Equal(t, noon, now.Now())

	members = listed(t, 3, "11--1111")
	require.True(t, now.sayIn(members, 5, noon))
	require.Equal(t, noon, now.Now(), "power does not revive earlier readings")
	require.True(t, now.sayIn(members, 5, later))
	require.Equal(t, later, now.Now())
}

// An operation with the members of an earlier epoch does not bring them back (spec G12).
func TestEarlierEpochDoesNotReturn(t *testing.T) {
	now := newTime(t)
	now.sayIn(listed(t, 2, "--1111"), 2, noon)
	before := encoded(t, now)

	require.False(t, now.sayIn(listed(t, 1, "1111"), 0, noon))

	require.Equal(t, before, encoded(t, now))
}

// A voter that stays keeps its own reading, wherever it is in the new list (spec G12).
func TestReadingsGoByKey(t *testing.T) {
	now := newTime(t)
	now.say(1, noon)
	members := listed(t, 3, "-1111")
	now.sayIn(members, 1, noon)
	require.False(t, now.Reached(noon), "one voter counts twice")

	members = listed(t, 6, "-1-111")
	now.sayIn(members, 5, noon)
	require.True(t, now.Reached(noon))
}

// Two readings are too few among seven voters, and enough among four. Their senders submit again, because Tick needs an
// operation to see the change, and the other two clocks may be silent (spec G12).
func TestSmallerQuorumEndsDeadline(t *testing.T) {
	now, seven := newTime(t), listed(t, 2, "1111111")
	now.sayIn(seven, 0, noon)
	now.sayIn(seven, 1, noon)
	require.False(t, now.Reached(noon))
	require.False(t, now.due(message.PublicKey{1}, seven, readings.Nanos(noon), readings.Nanos(noon)))
	require.True(t, now.due(message.PublicKey{1}, listed(t, 3, "1111000"), readings.Nanos(noon), readings.Nanos(noon)))

	require.False(t, now.Tick(pbft.Op{Data: []byte("bid"), Members: listed(t, 3, "1111000")}))
	require.True(t, now.Reached(noon))
	require.False(t, now.due(message.PublicKey{1}, listed(t, 4, "1111000"), readings.Nanos(noon), readings.Nanos(noon)), "no deadline is awaited")
}

// A Time that is restored before every operation, into a new instance or into one of a later epoch, has the same states
// as one that never is (spec G12).
func TestRestoreAcrossEpochs(t *testing.T) {
	steady, ahead, at := newTime(t), newTime(t), noon
	for epoch, powers := range []string{"1111", "11110", "01111", "-1111", "-311100", "-101122"} {
		members := listed(t, message.Epoch(epoch), powers)
		for _, sender := range []byte{3, 0, 4, 6, 1} {
			at = at.Add(time.Second)
			saved := encoded(t, steady)
			steady.sayIn(members, sender, at)
			ahead.sayIn(listed(t, 9, "--1111"), 2, at.Add(time.Hour))
			for _, restored := range []*Time{newTime(t), ahead} {
				require.NoError(t, json.Unmarshal([]byte(saved), restored))
				restored.sayIn(members, sender, at)
				require.Equal(t, encoded(t, steady), encoded(t, restored))
			}
		}
	}
	require.ErrorContains(t, json.Unmarshal([]byte(`{"Members":"AAAA"}`), steady), "damaged list of members")
}

// Released programs have hashed this encoding into their states.
func TestEncodingOfEpochZero(t *testing.T) {
	now := newTime(t)
	now.sayIn(listed(t, 0, "1111"), 1, noon)
	const zero = `"1970-01-01T00:00:00Z"`
	require.Equal(t, `{"Now":`+zero+`,"Readings":[`+zero+`,"2027-01-01T12:00:00.000000005Z",`+zero+`,`+zero+`]}`, encoded(t, now)) //nolint:testifylint // the bytes matter
}
