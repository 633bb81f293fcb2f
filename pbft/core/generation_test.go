package core_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec C6: one replica computes a wrong state, signs it, and restarts with a fixed application. It continues regardless
// of what it signed, whether the certificate arrives before or after it has executed its log again.
func TestOneIsMended(t *testing.T) {
	for name, busy := range map[string]string{"after": "", "before": "busy 3"} {
		t.Run(name, func(t *testing.T) {
			s := play(t, "new n=4 interval=2 byz=3", "rot 3", "mute *->* CHECKPOINT", "submit 0 a b", "run", "expect 3 executed=2! stable=0!",
				"crash 3", "mend 3", busy, "restart 3", "run", "unmute", "run in=200ms", busy, "submit 1 c d", "run in=3s executed=4 stable=4")
			require.Equal(t, s.hosts[0].state, s.hosts[3].state)
		})
	}
}

// Spec C6, X7: a replica has signed a wrong state, and starts from a state above that checkpoint. It continues if that
// state is right, and otherwise stops at the next checkpoint.
func TestStartAboveAWrongCheckpoint(t *testing.T) {
	start := func(t *testing.T, fix ...string) *script {
		t.Helper()
		s := play(t, "new n=4 interval=2 byz=3", "rot 3", "mute *->* CHECKPOINT", "submit 0 a b c", "run", "expect 3 executed=3! stable=0!", "crash 3 keep=all")
		s.hosts[3].resumes = true
		s.play(t, fix...)
		s.play(t, "restart 3", "run", "unmute", "run in=3s stable=2", "submit 1 d")
		return s
	}
	t.Run("fixed", func(t *testing.T) {
		s := start(t, "mend 3")
		s.play(t, "run in=3s executed=4 stable=4")
		require.Equal(t, s.hosts[0].state, s.hosts[3].state)
	})
	t.Run("still wrong", func(t *testing.T) { start(t).play(t, "run in=3s", "stops 3 diverged at seq 4") })
}

// Spec C6: no state has a quorum, so all replicas halt. With a fixed application they halt again, because their old
// CHECKPOINTs still count. With a higher recovery generation they continue, in whatever order they start.
func TestAllAreMended(t *testing.T) {
	s := play(t, "new n=4 interval=2 byz=0,1,2,3", "rot 1,2", "mute *->* CHECKPOINT", "submit 0 a b", "run", "unmute", "run in=100ms", "stops all deterministic",
		"mend all", "restart all", "run in=100ms", "stops all deterministic", "mend all again=1", "restart 0,1", "run in=1s", "expect 0,1 stable=0!",
		"restart 2,3", "run in=3s stable=2", "submit 1 c d", "run in=3s stable=4")
	for _, h := range s.hosts {
		require.Equal(t, s.hosts[0].state, h.state)
		cert := h.written(core.RecordStable)[0].Message.(*message.CheckpointCert)
		require.EqualValues(t, 1, cert.Again())
	}
}

// Spec C6: all replicas agree on a wrong state, and are fixed one by one. A fixed replica runs beside the others and
// uses their certificates only for the order of blocks. The last unfixed replica halts with an error that names the
// generation.
func TestWrongEverywhere(t *testing.T) {
	s := play(t, "new n=4 interval=2 byz=0,1,2,3", "rot all like=9", "submit 0 a b c", "run", "run in=1s stable=2!",
		"crash 3", "mend 3 again=1", "restart 3", "run in=3s", "submit 1 d e", "run in=3s stable=4!",
		"crash 2", "mend 2 again=1", "restart 2", "run in=3s", "crash 1", "mend 1 again=1", "restart 1", "run in=3s",
		"submit 1 f g", "run in=5s who=1,2,3 stable=6", "stops 0 generation",
		"mend 0", "restart 0", "submit 1 h i", "run in=3s executed=9 stable=8")
	for _, h := range s.hosts {
		require.Equal(t, s.hosts[0].state, h.state)
	}
}

// Spec C6: a replica never adopts a recovery generation from its peers. Replica 2 agrees with a checkpoint of fixed
// members before its own bug shows. What it signs then must not count against it once it is fixed too, because replica
// 3 is silent and replica 2 is needed for a quorum.
func TestNumberIsNotTakenFromOthers(t *testing.T) {
	play(t, "new n=4 interval=2 byz=3", "mute *->* CHECKPOINT", "busy 3", "submit 0 a b", "run", "cut 0,1,2|3", "busy 2",
		"rot all like=9", "submit 0 c d", "run", "expect 0,1 executed=4!", "expect 2 executed=2!", "expect 3 executed=0!",
		"crash 0 keep=all", "crash 1 keep=all", "crash 3 keep=all", "mend 0,1,3 again=1", "unmute", "heal", "mute *->3", "busy 3",
		"restart 0", "run", "restart 1", "run", "restart 3", "run", "crash 3", "run in=3s", "expect 2 stable=2!",
		"busy 2", "submit 0 e f", "run in=3s", "expect 0,1,2 executed=6! stable=2!",
		"crash 2", "mend 2 again=1", "restart 2", "submit 0 g h", "run in=20s executed=8 stable=6")
}
