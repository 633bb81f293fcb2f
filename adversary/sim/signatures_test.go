package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// floods are the Byzantine behaviours that try to overload other replicas.
var floods = []string{"bad-signatures", "masks", "replay", "future", "amplify", "ask-all", "reflect", "half-valid", "overflow"}

// flooded runs a cluster in which one replica has one of the behaviours.
func flooded(seed uint64, behaviours ...string) *Result {
	return Play(Scenario{
		Seed: seed, Interval: 2, Burst: seed%2 == 0, SyncMax: 2 * clock.Millisecond,
		Links:     Links{DelayMin: clock.Millisecond / 5, DelayMax: 10 * clock.Millisecond},
		Byzantine: []Liar{{Replica: int(seed % 4), Behaviour: behaviours[int(seed)%len(behaviours)]}},
	})
}

// Floods cost correct replicas no more than I12 allows, and do not stop them.
func TestFloodsAreCheap(t *testing.T) {
	dropped := uint64(0)
	for seed := uint64(1); seed <= longtest.Pick[uint64](4, 20); seed++ {
		r := flooded(seed, floods...)
		require.Nil(t, r.Failure, "seed %d", seed)
		dropped += r.Marks[droppedUnverified]
	}
	require.NotZero(t, dropped, "the filter was idle")
}

// twice is a verifier that checks every signature twice.
type twice struct{ crypto.Verifier }

func (v twice) Verify(key crypto.PublicKey, msg, sig []byte) bool {
	v.Verifier.Verify(key, msg, sig)
	return v.Verifier.Verify(key, msg, sig)
}

// I12 catches a validator that checks a signature twice, and its bound for each message type covers what the real
// validator checks.
func TestWorkForNothingIsSeen(t *testing.T) {
	ring := cryptotest.NewRing(1)
	w := &World{sc: Scenario{Replicas: 4}.withDefaults(), now: clock.At(1), marks: map[string]uint64{}, newApp: newChainApp}
	w.build(Seed(1))
	m := &message.Suspect{View: 3, Signer: 1}
	_, err := w.validator.Sign(ring.Signer(1), 1, m)
	require.NoError(t, err)
	check := func(door *message.Door) *Failure {
		w.failure, w.hosts[0].validator = nil, door
		p := &packet{from: 1, msg: m}
		w.hosts[0].verify(p)
		w.oracle.onVerified(w.hosts[0], p)
		return w.failure
	}
	cluster, members, err := w.genesis.Cluster()
	require.NoError(t, err)
	require.Nil(t, check(w.validator))
	require.Equal(t, "I12", check(message.NewDoor(cluster, members, twice{&w.verifier}, true, message.Limits{})).Oracle)

	w.hosts[0].filter.marks.View = 4
	require.Equal(t, "I12", check(message.NewDoor(cluster, members, &w.verifier, true, message.Limits{})).Oracle, "a SUSPECT of a view that was left")
}
