package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A message that a correct peer lacks must be retransmitted (S3). Time during which the process was paused does not
// count.
func TestRepeatsAreDue(t *testing.T) {
	w := still()
	o, h := w.oracle, w.hosts[1]
	x := o.received[1]
	wait := func(d clock.Duration) (what string) {
		for ; d > 0 && what == ""; d -= checkInterval {
			w.now = w.now.Add(checkInterval)
			what = x.checkRepeats(o, h)
		}
		return what
	}
	say := func(m message.Message, to message.ReplicaID, all bool) {
		x.repeats.onSent(&core.Outgoing{All: all, To: to, Msg: m})
	}
	commit := &message.Commit{Seq: 1, Chain: w.root.Chain, Signer: 1}
	x.onSent(h, commit)
	say(commit, 0, true)
	long := o.grace + h.core.Status().Timeout
	require.Empty(t, wait(long))
	say(commit, 0, false)
	require.Contains(t, wait(checkInterval), "COMMIT to replica 2")
	x.statuses[2].Decided = 1
	require.Empty(t, wait(long-checkInterval), "it has decided")
	say(commit, 0, true)
	w.now = w.now.Add(10 * clock.Second)
	require.Empty(t, x.checkRepeats(o, h), "it was paused")
	require.Contains(t, wait(long), "COMMIT to replica 0")

	x.commits[1] = vote{}
	x.repeats.reset(w.now, &core.Restored{})
	require.Empty(t, wait(2*long))
	say(&message.Checkpoint{Seq: 8}, 0, true)
	require.Contains(t, wait(2*long), "CHECKPOINT")
	x.state.Low.Seq = 8
	require.Empty(t, wait(2*long), "it is stable here")
}

// An answer to a pull must include the primary's PREPARE if the replica has it (N9).
func TestAnswersShowPrepare(t *testing.T) {
	w := still()
	o, h := w.oracle, w.hosts[1]
	x := o.received[1]
	head := message.Header{Seq: 1}
	o.recordParent(w.root.Chain, &head)
	at := message.Point{Seq: 1, Chain: w.root.Chain.Extend(head.Digest())}
	before := &core.HardState{Base: w.root, Tip: at}
	answer := &message.Blocks{From: w.root, Blocks: []message.BlockData{{Header: head}}}
	require.Empty(t, x.checkBlocksAnswer(h, before, answer), "forgotten in a crash")
	x.primaryVote = vote{at: at}
	require.NotEmpty(t, x.checkBlocksAnswer(h, before, answer))
	answer.Prepare = &message.Prepare{}
	require.Empty(t, x.checkBlocksAnswer(h, before, answer))
}

// A turn that is one second late counts as a pause (T5), and a timeout never exceeds its cap (T3).
func TestPausesAndTimeouts(t *testing.T) {
	w := still()
	h := w.hosts[1]
	x := w.oracle.received[1]
	paused, what := x.checkPause(h)
	require.False(t, paused)
	require.Empty(t, what)
	h.tickAt = w.now
	w.now = w.now.Add(clock.Second)
	paused, what = x.checkPause(h)
	require.True(t, paused)
	require.NotEmpty(t, what)
	require.Empty(t, x.checkTimeout(h))
	w.tune = func(c *core.Config) { c.TimeoutCap /= 4 }
	require.NotEmpty(t, x.checkTimeout(h))
}
