package caller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// form has an operation of some length executed. It reports whether its request was signed by digest, and whether the
// members were asked for the feature level.
func (b *bench) form(size int) [2]bool {
	x, _ := b.submit(make([]byte, size))
	b.turn()
	byDigest := x.req.ByDigest
	for i := range b.members.Len() {
		b.answer(i, done(x, "result"))
	}
	return [2]bool{byDigest, b.Output(b.now).Fetch}
}

// Only a long request makes a client ask for the level, and rarely. It signs by digest once f+1 members have reported
// level 1, and no longer when the cluster has been restored from a backup (spec X12).
func TestLevelIsLearned(t *testing.T) {
	plain, asks, byDigest := [2]bool{}, [2]bool{false, true}, [2]bool{true, false}
	open := func(cfg Config) *bench {
		b := newBench(t, cfg)
		b.Open()
		b.openSession(session1())
		return b
	}
	b := open(config(1, 1, 1, 1))
	require.Equal(t, plain, b.form(10))
	require.Equal(t, asks, b.form(300))
	b.NoteLevel(0, 7)
	b.NoteLevel(0, 7)
	b.NoteLevel(1, 0)
	require.Equal(t, plain, b.form(300))
	b.passInUse(levelRepeat)
	require.Equal(t, asks, b.form(300))
	b.NoteLevel(1, 1)
	require.EqualValues(t, 1, b.Level())
	require.Equal(t, byDigest, b.form(300))
	require.Equal(t, plain, b.form(10))
	for member := range 2 {
		b.countRecheck(member, &message.Reply{Code: message.ReplyRefused}, b.now)
	}
	require.Zero(t, b.Level())

	cfg := config(1, 1, 1, 1)
	cfg.Level = message.DigestLevel
	require.Equal(t, byDigest, open(cfg).form(300))
	require.Equal(t, plain, open(unauthenticated(1, 1, 1, 1)).form(300))
}

// A request that may be too long for an external signer waits for the level. One faulty member can neither end nor
// prolong the wait (spec X12).
func TestLongRequestAwaitsLevel(t *testing.T) {
	cfg := config(1, 1, 1, 1)
	cfg.External, cfg.OpBytesMax = true, 1<<16
	b := newBench(t, cfg)
	b.Open()
	b.openSession(session1())
	// step returns what the next Output does.
	step := func() string {
		out := b.Output(b.now)
		switch {
		case len(out.Sign) == 0 && out.Fetch:
			require.False(t, out.Next.IsZero())
			return "asks"
		case len(out.Sign) == 0:
			return "waits"
		}
		x := out.Sign[0]
		b.settle(x, nil)
		return map[bool]string{false: "whole", true: "digest"}[x.req.ByDigest]
	}
	long := make([]byte, 4000)

	b.submit(long)
	require.Equal(t, "asks", step())
	b.LinkUp(3, b.now)
	require.Equal(t, "asks", step())
	b.pass(levelWait)
	require.Equal(t, "whole", step(), "old replicas never answer")
	b.submit(long)
	require.Equal(t, "whole", step())

	b.passInUse(levelRepeat)
	b.submit(long)
	require.Equal(t, "asks", step())
	for member, level := range []uint32{1, 0, 0, 0} {
		require.Equal(t, "waits", step())
		b.NoteLevel(member, level)
	}
	require.Equal(t, "whole", step())

	for member := range 3 {
		b.LinkUp(member, b.now)
		b.LinkDown(member, b.now)
	}
	b.submit(long)
	require.Equal(t, "waits", step())
	b.pass(levelWait)
	b.LinkUp(0, b.now)
	require.Equal(t, "asks", step(), "the level may have begun since the last answers")
	for member, level := range []uint32{0, 0, 1, 1} {
		require.Equal(t, "waits", step())
		b.NoteLevel(member, level)
	}
	require.Equal(t, "digest", step())
}
