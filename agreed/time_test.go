package agreed

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

func four() message.Genesis {
	g := message.Genesis{Interval: 16}
	for i := range 4 {
		g.Members = append(g.Members, message.Member{ID: message.ReplicaID(i), Key: message.PublicKey{byte(i + 1)}, Power: 1})
	}
	return g
}

func newTime(t *testing.T) *Time {
	now, err := New(four())
	require.NoError(t, err)
	return now
}

// say applies a member's reading.
func (t *Time) say(member byte, at time.Time) bool {
	return t.Tick(pbft.Op{Client: message.PublicKey{member + 1}, Data: Reading(at)})
}

var noon = time.Date(2027, 1, 1, 12, 0, 0, 5, time.UTC)

// The agreed time is the latest that f+1 members report. One member cannot advance it, and silent members cannot hold
// it back.
func TestWeakPowerDecides(t *testing.T) {
	now := newTime(t)
	require.False(t, now.Reached(noon))
	require.True(t, now.say(0, noon.Add(time.Hour)))
	require.False(t, now.Reached(noon))
	require.Equal(t, time.Unix(0, 0).UTC(), now.Now())
	require.True(t, now.say(2, noon))
	require.True(t, now.Reached(noon))
	require.Equal(t, noon, now.Now())
	require.True(t, now.say(2, noon.Add(-time.Hour)), "late")
	require.Equal(t, noon, now.Now())
}

// Tick leaves all other operations to the application, including readings from clients that are not members.
func TestTickLeavesOtherOperations(t *testing.T) {
	now := newTime(t)
	require.False(t, now.say(4, noon))
	const good = "agreed.Time is at least 2027-01-01T12:00:00.000000005Z"
	require.Equal(t, good, string(Reading(noon)))
	require.True(t, IsReading([]byte(good)))
	for _, op := range []string{
		"", "bid 7", good[1:], good + "Z", "A" + good[1:],
		strings.Replace(good, "12", "25", 1), strings.Replace(good, "12", "+2", 1), strings.Replace(good, "12", "1_", 1),
		strings.Replace(good, "01-01", "02-30", 1), strings.Replace(good, ".", ",", 1), strings.Replace(good, "Z", "z", 1),
	} {
		require.False(t, now.Tick(pbft.Op{Client: message.PublicKey{1}, Data: []byte(op)}), op)
		require.False(t, IsReading([]byte(op)), op)
	}
}

// A restored Time keeps the awaited deadline, because no further block may make the application call Reached again.
func TestRestore(t *testing.T) {
	for _, awaits := range []time.Time{{}, noon.Add(time.Hour), time.Unix(math.MaxInt64, 0), time.Unix(-1<<62, 0)} {
		one, two := newTime(t), newTime(t)
		one.say(1, noon)
		one.say(2, noon.Add(time.Second))
		one.say(3, time.Unix(0, math.MaxInt64))
		one.Reached(awaits)
		saved, err := json.Marshal(struct{ Time *Time }{one})
		require.NoError(t, err)
		two.say(0, noon.Add(time.Minute))
		two.Reached(noon.Add(time.Minute))
		require.NoError(t, json.Unmarshal(saved, &struct{ Time *Time }{two}))
		again, err := json.Marshal(struct{ Time *Time }{two})
		require.NoError(t, err)
		require.Equal(t, string(saved), string(again))
		require.Equal(t, one.awaited, two.awaited)
		require.Equal(t, one.Now(), two.Now())
	}
}

func TestRestoreRefuses(t *testing.T) {
	saved, err := json.Marshal(newTime(t))
	require.NoError(t, err)
	require.ErrorContains(t, json.Unmarshal(saved, &Time{}), "create it with agreed.New first")
	genesis := four()
	genesis.Members = genesis.Members[:3]
	three, err := New(genesis)
	require.NoError(t, err)
	require.ErrorContains(t, json.Unmarshal(saved, three), "4 members in a cluster of 3")
	require.Error(t, json.Unmarshal([]byte(`{"Now":7}`), newTime(t)))
	_, err = New(message.Genesis{})
	require.Error(t, err)
	for _, made := range []*Time{nil, {}} {
		require.PanicsWithValue(t, "agreed: Time is not initialized; create it with agreed.New", func() { made.Reached(noon) })
	}
}

// Trouble reports that Start was not called.
func TestStartWasForgotten(t *testing.T) {
	require.ErrorContains(t, newTime(t).Trouble(), "Start was not called")
}

// Only a digit may differ from the layout of a reading, although time.Parse accepts more.
func TestReadingHasOneLayout(t *testing.T) {
	good := Reading(noon)
	isDigit := func(c byte) bool { return '0' <= c && c <= '9' }
	for i, original := range good {
		for c := range 256 {
			changed := bytes.Clone(good)
			changed[i] = byte(c)
			if changed[i] != original && IsReading(changed) {
				require.True(t, isDigit(original) && isDigit(changed[i]), "%q", changed)
			}
		}
	}
}

// An application that has not created its Time can pass it other operations than readings during the first epoch.
func TestUninitializedTimeLeavesOtherOperations(t *testing.T) {
	for _, uninitialized := range []*Time{nil, {}} {
		require.False(t, uninitialized.Tick(pbft.Op{Data: []byte("bid"), Members: listed(t, 0, "1111")}))
	}
}

// A saved Time that is wrong in one field is refused, and changes nothing.
func TestDamagedTimeIsRefused(t *testing.T) {
	now := newTime(t)
	now.say(1, noon)
	good := encoded(t, now)
	founders := base64.StdEncoding.EncodeToString(listed(t, 0, "2111").AppendFlat(nil))

	for _, field := range []string{`"Awaited":7`, `"Members":"` + founders + `"`} {
		damaged := strings.TrimSuffix(good, "}") + "," + field + "}"
		other := newTime(t)

		require.Error(t, json.Unmarshal([]byte(damaged), other), field)
		require.Equal(t, encoded(t, newTime(t)), encoded(t, other), field)
	}
}
