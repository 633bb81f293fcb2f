package agreed

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// In a restored cluster, the blocks of the backup lead to the states that they led to in the old one, wherever the
// snapshot was taken. From the first new block on, only the new members count, although their epoch is 0 (spec K7).
func TestTimeInRestoredCluster(t *testing.T) {
	members, later := listed(t, 0, "-----1111111"), noon.Add(time.Hour)
	genesis := message.Genesis{Interval: 8, Members: members.List()}
	genesis.Origin = &message.Origin{Cluster: message.Digest{1}, Block: 9, Backup: message.Digest{2}, Founders: four().Members}
	fresh := func() *Time {
		now, err := New(genesis)
		require.NoError(t, err)
		return now
	}
	reload := func(from *Time) *Time {
		now := fresh()
		require.NoError(t, json.Unmarshal([]byte(encoded(t, from)), now))
		require.Equal(t, encoded(t, from), encoded(t, now))
		return now
	}
	old, replayed := newTime(t), fresh()
	for i, then := range []*message.Members{listed(t, 0, "1111"), listed(t, 0, "1111"), listed(t, 2, "-1111")} {
		require.Equal(t, encoded(t, old), encoded(t, replayed))
		reload(old)
		require.True(t, old.sayIn(then, byte(i), noon))
		require.True(t, replayed.sayIn(then, byte(i), noon))
	}
	require.Equal(t, encoded(t, old), encoded(t, replayed))

	now := replayed
	require.False(t, now.sayIn(members, 1, later), "a member of the old cluster")
	for member := range byte(3) {
		require.Equal(t, noon, now.Now())
		now = reload(now)
		require.True(t, now.sayIn(members, 5+member, later))
	}
	require.Equal(t, later, now.Now())
}

// In a restored cluster, an equal list of members is no change, so a voter that has reported a time does not repeat it.
func TestEqualMembersNeedNoNewReading(t *testing.T) {
	genesis := four()
	genesis.Origin = &message.Origin{Cluster: message.Digest{1}, Block: 9, Backup: message.Digest{2}, Founders: four().Members}
	now, err := New(genesis)
	require.NoError(t, err)
	now.say(0, noon)
	require.False(t, now.Reached(noon))

	require.False(t, now.due(message.PublicKey{1}, listed(t, 0, "1111"), readings.Nanos(noon), readings.Nanos(noon)))
}
