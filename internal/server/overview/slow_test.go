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
