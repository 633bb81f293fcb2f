package overview

import (
	"encoding/json"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/transport"
)

// blaming returns the answer of a healthy member that finds another one slow.
func blaming(id message.ReplicaID, wait, usual uint32) message.Health {
	return message.Health{Margin: 1, Waits: &message.Waits{UsualMillis: usual, Slow: []message.SlowPrimary{{Replica: id, WaitMillis: wait}}}}
}

// A weak quorum names a slow primary in a note, and a faulty member cannot exaggerate the figures (spec S7).
func TestSlowPrimaryIsNamed(t *testing.T) {
	const advice = "To keep it from leading, add 1 to the list 'avoid' in the node.toml of every member, and send each replica SIGHUP."

	got := judgeFour(t, blaming(1, math.MaxUint32, 0), message.Health{Margin: 1}, blaming(1, 1400, 80), blaming(1, 1500, 90))

	require.Equal(t, Healthy, got.Verdict)
	require.Equal(t, []string{"Replica 1 is slow as the primary: the replicas [0 2 3] saw requests wait 1.5s in several of its turns, and 80ms under other members. " +
		"It may be faulty, or only distant, starved by its predecessor, or the target of a flood. " + advice}, got.Notes)
	text, err := json.Marshal(got)
	require.NoError(t, err)
	require.Contains(t, string(text), `"slow":[{"replica":1,"by":[0,2,3],"wait_ms":1500,"usual_ms":80,"advice":"`+advice+`"}]`)
}

func TestOneOfTwoWitnessesCannotExaggerateASlowPrimary(t *testing.T) {
	got := judgeFour(t, blaming(3, math.MaxUint32, 0), blaming(3, 1400, 80))

	require.Len(t, got.Slow, 1)
	require.EqualValues(t, 1400, got.Slow[0].WaitMillis)
	require.EqualValues(t, 80, got.Slow[0].UsualMillis)
}

func TestSlowPrimaryNeedsAWeakQuorum(t *testing.T) {
	one := blaming(1, 1500, 80)
	repeated := blaming(1, 1500, 80)
	repeated.Waits.Slow = slices.Repeat(repeated.Waits.Slow, 4)
	otherEpoch := one
	otherEpoch.Epoch = 1
	for name, answers := range map[string][]message.Health{
		"one witness":       {one},
		"it repeats itself": {repeated},
		"two that disagree": {one, blaming(2, 1500, 80)},
		"another epoch":     {one, otherEpoch},
		"no such member":    {blaming(9, 1500, 80), blaming(9, 1500, 80)},
	} {
		require.Empty(t, judgeFour(t, answers...).Slow, name)
	}
}

func TestWitnessesOfASlowPrimaryCountByPower(t *testing.T) {
	cluster := newCluster(t, 4)
	cluster.Genesis.Members[0].Power = 3
	cluster.Genesis.Members[1].Power = 2
	var err error
	cluster.Epochs, err = cluster.Genesis.Epochs(crypto.Ed25519{}, nil)
	require.NoError(t, err)
	o := &Observation{Connected: true, Health: new(blaming(0, 1500, 80))}

	light := Judge(cluster, map[transport.Peer]*Observation{key(2): o, key(3): o})
	heavy := Judge(cluster, map[transport.Peer]*Observation{key(1): o, key(2): o})

	require.Empty(t, light.Slow)
	require.Len(t, heavy.Slow, 1)
	require.Contains(t, heavy.Slow[0].Advice, "cannot be avoided, because its voting power exceeds f = 2")
}

// The advice is a step that is still missing, and that the replicas accept (spec V10).
func TestAdviceOnASlowPrimaryConsidersTheLists(t *testing.T) {
	const add, already, refused = "add 1 to the list", "It is already avoided", "It cannot be avoided together with the replicas [2]"
	avoiding := func(index int) message.Health {
		h := blaming(1, 1500, 80)
		h.Avoided.Add(index)
		return h
	}
	plain := blaming(1, 1500, 80)
	both := blaming(1, 1500, 80)
	both.Waits.Slow = append(both.Waits.Slow, message.SlowPrimary{Replica: 2, WaitMillis: 900})
	for name, tc := range map[string]struct {
		answers []message.Health
		want    string
	}{
		"others avoid it":             {[]message.Health{avoiding(1), plain, avoiding(1)}, already},
		"its own word does not count": {[]message.Health{avoiding(1), avoiding(1), plain}, add},
		"another member is avoided":   {[]message.Health{avoiding(2), plain, plain, avoiding(2)}, refused},
		"one member claims that":      {[]message.Health{plain, avoiding(2), plain}, add},
		"another member is slow":      {[]message.Health{both, plain, plain, both}, refused},
	} {
		t.Run(name, func(t *testing.T) {
			got := judgeFour(t, tc.answers...)

			require.Contains(t, got.Slow[0].Advice, tc.want)
		})
	}
}

// A faulty member can claim to avoid itself, and go on leading.
func TestSlowPrimaryCannotClaimThatItDoesNotLead(t *testing.T) {
	claim := message.Health{Margin: 1}
	claim.Avoided.Add(1)

	got := judgeFour(t, blaming(1, 1500, 80), claim, blaming(1, 1500, 80), message.Health{Margin: 1})

	require.Len(t, got.Notes, 2)
	require.Contains(t, got.Notes[1], "can say so and still lead")
}

// A slow member with more power than f can never be on the list, so it takes no other member's place there (spec V10).
func TestAdviceIgnoresAMemberThatCannotBeAvoided(t *testing.T) {
	cluster := newCluster(t, 4)
	cluster.Genesis.Members[0].Power = 2
	var err error
	cluster.Epochs, err = cluster.Genesis.Epochs(crypto.Ed25519{}, nil)
	require.NoError(t, err)
	both := blaming(0, 1500, 80)
	both.Waits.Slow = append(both.Waits.Slow, message.SlowPrimary{Replica: 1, WaitMillis: 900})
	o := &Observation{Connected: true, Health: &both}

	got := Judge(cluster, map[transport.Peer]*Observation{key(2): o, key(3): o})

	require.Len(t, got.Slow, 2)
	require.Contains(t, got.Slow[1].Advice, "add 1 to the list")
}
