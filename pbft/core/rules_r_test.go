package core_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Spec R1: after a crash, a replica has the same view, base, tip, decided block, stable checkpoint and PC.
func TestRestartFindsWhereItWas(t *testing.T) {
	s := play(t, "new n=4 interval=4 byz=0", "submit 0 a b c d e", "run", "run in=200ms", "byz 0 VIEW-CHANGE view=1", "run", "submit 2 f", "run",
		"mute *->* COMMIT", "submit 2 g", "run")
	before := s.hosts[2].core.Status()
	s.play(t, "crash 2", "restart 2")
	after := s.hosts[2].core.Status()
	require.Equal(t, before.View, after.View)
	require.Equal(t, before.Base, after.Base)
	require.Equal(t, before.Tip, after.Tip)
	require.Equal(t, before.Decided, after.Decided)
	require.Equal(t, before.Stable, after.Stable)
	require.Equal(t, before.Prepare, after.Prepare)
}

// Spec R1, N4: a replica asks for view 1 and crashes. After the restart it does not vote in view 0, and retransmits the
// same VIEW-CHANGE.
func TestRestartRemembersThatItLeft(t *testing.T) {
	s := play(t, "new n=4 byz=0", "submit 0 a", "run", "mute 3->*", "mute *->3", "byz 0 VIEW-CHANGE view=1 to=3", "run", "expect 3 target=1! view=0!")
	vc := s.hosts[3].sentKind(message.KindViewChange)[0]
	s.play(t, "crash 3", "restart 3", "run", "expect 3 target=1! view=0! prepares=0! commits=0!")
	list := s.hosts[3].sentKind(message.KindViewChange)
	require.Same(t, vc, list[len(list)-1])
}

// Spec R1, V2: a higher PC whose blocks are missing does not replace the logged one.
func TestCertificateWithoutBlocksIsNotKept(t *testing.T) {
	s := play(t, "new n=4 interval=8 byz=0", "mute *->* COMMIT", "submit 0 a", "run", "mute *->3 BODY,BLOCKS", "submit 0 b", "run",
		"expect 3 certified=2 tip=1!", "crash 3", "restart 3")
	require.EqualValues(t, 1, s.hosts[3].core.Status().Prepare.Seq)
}

// Spec R2: replica 1 crashes after each of its unsynced records in turn, in a run with a view change. The oracle checks
// that it never contradicts what it has sent.
func TestCrashAtEachRecord(t *testing.T) {
	for keep := range 14 {
		s := play(t, "new n=4 interval=2 byz=0", "submit 0 a b", "turn 0", "sync 0", "deliver 0->*", "turn 1")
		for range keep / 4 {
			for _, h := range s.hosts {
				h.turn()
				if h.id != 1 {
					h.sync()
				}
			}
			for i := range 16 {
				s.deliver(i/4, i%4, anything, false)
			}
		}
		s.hosts[1].crash(keep)
		s.play(t, "restart 1", "run in=1s decided=2", "byz 0 VIEW-CHANGE view=1", "run in=2s who=1,2,3 view=1", "submit 2 c", "run in=1s who=1,2,3 decided=3")
	}
}

// Spec R2: a restarted primary resigns, also in a view above 0. A restarted backup causes no view change.
func TestRestartedPrimaryResigns(t *testing.T) {
	play(t, "new n=4 byz=0", "crash 0", "submit 1 a", "submit 2 a", "run in=1s who=1,2,3 decided=1", "expect 1,2,3 view=1!", "crash 2", "restart 2", "run",
		"expect 1,2,3 view=1! target=1!", "crash 1", "restart 1", "run", "expect 1,2,3 view=2!")
}

// Spec R2: replica 1 votes for one of a faulty primary's two blocks, and forgets that in a power failure. It sends no
// more PREPAREs in that view. It still sends COMMITs, and PREPAREs in the next view.
func TestRestartedBackupIsMute(t *testing.T) {
	play(t, "new n=4 byz=0", "byz 0 propose on=root op=a to=1", "byz 0 PREPARE at=a to=1", "deliver 0->1", "turn 1", "expect 1 prepares=1!",
		"drop *->*", "crash 1 keep=none", "restart 1", "byz 0 propose on=root op=b", "byz 0 PREPARE at=b", "mute *->* COMMIT,STATUS", "run in=100ms",
		"expect 1 prepares=0! certified=1 commits=1!", "byz 0 VIEW-CHANGE view=1", "unmute", "run in=200ms", "expect 1,2,3 view=1 prepares=1 decided=1")
}

// Spec R2, T8: the term of an idle primary runs while a backup cannot send PREPAREs. Otherwise every quorum would need
// all the other replicas for as long as the view lasts.
func TestTermRunsWhileAVoterIsMute(t *testing.T) {
	s := play(t, "new n=4 term=3s")
	s.play(t, "crash 2")
	s.play(t, "restart 2")

	s.play(t, "run in=2900ms")
	s.play(t, "expect all view=0!")
	s.play(t, "run in=700ms")
	s.play(t, "expect all view=1! handovers=1! suspects=0!")

	s.play(t, "submit 1 a")
	s.play(t, "run in=5s")
	s.play(t, "expect 2 prepares=1 view=1!")
}

// Spec R2, T8: a claim to be mute ends views that have decided nothing too. A false one gives each primary its whole
// term, fails no view, and lets an idle cluster come to rest once the claimant leads.
func TestMuteClaimRotatesAnIdleCluster(t *testing.T) {
	s := play(t, "new n=4 term=3s byz=3")
	s.mute = append(s.mute, func(from, _ int, m message.Message) bool {
		if status, ok := m.(*message.Status); ok && from == 3 {
			status.Mute = true
		}
		return false
	})

	s.play(t, "run in=8s")
	s.play(t, "expect all view=2!")

	s.play(t, "run in=2s")
	s.play(t, "expect all view=3! backoff=0!")

	s.play(t, "run in=10s")
	s.play(t, "expect all view=3!")
}

// Spec T3: a faulty replica claims in every view that it cannot send PREPAREs, and never leads a view. The timeouts do
// not grow.
func TestPrimariesResignForNoLiarWithoutEnd(t *testing.T) {
	s := play(t, "new n=4 byz=3 cap=30s")
	s.mute = append(s.mute, func(from, _ int, m message.Message) bool {
		switch m := m.(type) {
		case *message.Status:
			m.Mute = m.Mute || from == 3
		case *message.NewView, *message.PrePrepare, *message.Body:
			return from == 3
		}
		return false
	})
	for i := range 300 {
		s.play(t, fmt.Sprintf("submit %d c%d", i%3, i+1), "run in=1s")
		require.LessOrEqual(t, s.hosts[0].core.Status().Backoff, 1)
	}
	require.Less(t, s.hosts[0].core.Status().View, message.View(40))
}

// Spec R2: the first primary resigns after a restart, even if nothing has happened yet.
func TestOnlyTheBootstrapLeads(t *testing.T) {
	play(t, "new n=4", "crash 0", "restart 0", "expect 0 target=1!")
	play(t, "new n=4", "crash 1", "restart 1", "expect 1 target=0!")
}

// Spec R2: the only member of a cluster stays in its view after a crash.
func TestSingleMemberGoesOn(t *testing.T) {
	play(t, "new n=1", "submit 0 a", "run", "expect 0 decided=1", "crash 0", "restart 0", "submit 0 b", "run", "expect 0 decided=2 view=0!")
}

// Spec R1, S1: a replica that crashed before its CC was synced learns the decision again.
func TestDecisionIsLearntAgain(t *testing.T) {
	play(t, "new n=4 interval=8", "mute 3->*", "submit 0 a b", "turn 0", "run", "expect 3 decided=2", "crash 3", "restart 3", "unmute",
		"run in=500ms who=3 executed=2")
}

// Spec R2: New refuses a restored state that no correct run can produce.
func TestImpossibleStateIsRefused(t *testing.T) {
	s := play(t, "new n=4 interval=2", "submit 0 a b", "run", "run in=200ms")
	cfg := s.cfg
	cfg.Self = 1
	r := core.Assemble(s.hosts[1].disk, s.root)
	r.Now = s.hosts[1].now
	_, err := core.New(cfg, r)
	require.ErrorIs(t, err, core.ErrRestored, "the application is behind the stable checkpoint")
	r.Executed.Seq = 9
	_, err = core.New(cfg, r)
	require.ErrorIs(t, err, core.ErrRestored, "the application is ahead of the log (spec X7)")
}

// Spec B4, M1: New refuses an invalid configuration.
func TestConfigIsChecked(t *testing.T) {
	s := play(t, "new n=4 interval=2")
	for what, change := range map[string]func(*core.Config){
		"no member":          func(c *core.Config) { c.Self = 9 },
		"window too large":   func(c *core.Config) { c.Window = 3 },
		"floor above cap":    func(c *core.Config) { c.TimeoutFloor = c.TimeoutCap + 1 },
		"negative limit":     func(c *core.Config) { c.PoolBytes = -1 },
		"no members at all":  func(c *core.Config) { c.Members = nil },
		"negative floor":     func(c *core.Config) { c.TimeoutFloor = -1 },
		"negative per block": func(c *core.Config) { c.BlockRequests = -1 },
	} {
		cfg := s.cfg
		change(&cfg)
		_, err := core.New(cfg, core.Restored{State: core.HardState{Base: s.root, Tip: s.root, Low: s.root}})
		require.ErrorIs(t, err, core.ErrConfig, what)
	}
}

// Spec T3: a restart begins without backoff, however many views have passed since the last decision.
func TestRestartBeginsWithoutBackoff(t *testing.T) {
	s := backedOff(t, "")

	s.play(t, "crash 1")
	s.play(t, "restart 1")

	s.play(t, "expect 1 view=6! backoff=0!")
}

// Spec T3: the highest CC also counts if a stable checkpoint covers it, as in a cluster that is idle at a checkpoint.
func TestRestartAtACheckpointIsNotPatient(t *testing.T) {
	s := play(t, "new n=4 byz=2,3 cap=4s interval=2", "byz 2 VIEW-CHANGE view=3", "byz 3 VIEW-CHANGE view=3", "run", "expect 0 view=3!",
		"submit 0 a b", "run", "expect all stable=2!", "crash 0", "restart 0")
	require.Zero(t, s.hosts[0].core.Status().Backoff)
}

// Spec R2: a replica logs a checkpoint certificate ahead of execution and restarts from there. It continues to send
// COMMITs.
func TestCommitsGoOnAboveACheckpoint(t *testing.T) {
	for name, end := range lives {
		t.Run(name, func(t *testing.T) {
			play(t, "new n=4 interval=4", "submit 0 a", "run", "expect 3 commits=1!", "cut 0,1,2|3", "submit 0 b c d e f", "run", "heal", "busy 3", "run in=2s",
				end+" 3", "restart 3", "busy 3", "run in=1s", "submit 0 g", "run in=1s", "submit 0 h", "run in=1s", "expect 3 commits=1")
		})
	}
}

// Spec R2, T1: a replica that sends no PREPAREs after a crash still accepts blocks, which become its obligations. Two
// backups have crashed, and then the primary proposes a block and fails. The view changes.
func TestMuteReplicasMissTheirPrimary(t *testing.T) {
	play(t, "new n=4", "crash 1", "crash 2", "restart 1,2", "run", "submit 0 a", "turn 0", "sync 0", "deliver 0->*", "crash 0",
		"run in=2s", "expect 1,2,3 view=1")
}

// Spec R2: such a replica also accepts blocks after it has caught up past a checkpoint above its tip.
func TestMuteReplicaAcceptsAboveACheckpoint(t *testing.T) {
	play(t, "new n=4 interval=4", "submit 0 a", "run", "cut 0,1,2|3", "submit 0 b c d e f g h", "run", "crash 3", "restart 3", "heal", "run in=1s",
		"submit 0 i", "run in=10ms", "expect 3 decided=9! tip=9!")
}

// Spec T8: such a replica also suspects a primary that overstays its term.
func TestMuteReplicaSuspectsAnOverstayingPrimary(t *testing.T) {
	s := play(t, "new n=4 term=3s overstay=0")
	s.play(t, "crash 1")
	s.play(t, "restart 1")
	s.play(t, "mute 3->* SUSPECT")
	s.play(t, "mute *->3 SUSPECT")

	s.play(t, "load 0 every=250ms in=4500ms")

	s.play(t, "expect 1 slow=1! view=1!")
}

// Spec C1, C6: a sole voter's logged CHECKPOINT is a quorum. A start that has executed that block again signs no second
// one, and compares its state with the first.
func TestSoleVoterResumesItsCheckpoint(t *testing.T) {
	s := play(t, "new n=1 interval=1")
	s.play(t, "submit 0 a")
	s.play(t, "run")
	log := s.hosts[0].disk
	last := slices.IndexFunc(log, func(r core.Record) bool { return r.Kind == core.RecordCheckpoint })
	signed := log[last].Message.(*message.Checkpoint)
	restart := func(state message.Digest) core.Output {
		r := core.Assemble(log[:last+1], s.root)
		r.Now = s.hosts[0].now
		r.Executed = core.Executed{Seq: signed.Seq, State: state, Clients: signed.Clients}
		r.Passed = []core.Executed{r.Executed}
		c, err := core.New(s.cfg, r)
		require.NoError(t, err)
		return c.Output()
	}

	same := restart(signed.State)
	other := restart(message.Digest{1})

	require.NoError(t, same.Fault)
	require.False(t, slices.ContainsFunc(same.Sign, func(m message.Signed) bool { return m.Kind() == message.KindCheckpoint }))
	require.ErrorAs(t, other.Fault, new(*core.DivergedError))
}
