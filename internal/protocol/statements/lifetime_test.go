package statements_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/statements"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The blocks that make a confirmation lapse lengthen the next one, until they are no longer recent (spec F2).
func TestEachLapseDoublesTheLifetime(t *testing.T) {
	l, now, decided := statements.NewLifetime(2, clock.Second), clock.At(1), message.Seq(1000)
	pass := func(d clock.Duration) message.Seq {
		now = now.Add(d)
		l.Observe(now, decided)
		return l.Until(decided) - decided
	}
	for _, want := range []message.Seq{64, 128, 256, 512} {
		require.Equal(t, want, pass(clock.Second))
		decided += want
	}

	require.EqualValues(t, 1024, pass(clock.Second))
	require.EqualValues(t, 64, pass(4*clock.Second))
}

// A hundred intervals are decided each second, so a confirmation of 32 intervals would lapse before the others have
// made theirs. A backup still submits the level, and its request outlasts several seconds of that load (spec F2, F3).
func TestLevelBeginsUnderFastBlocks(t *testing.T) {
	c := newCluster(t, 0)
	for i := range 40 {
		if i < 3 {
			c.upgrade(i + 1)
		}
		c.decided += 50
		c.pass(clock.Second / 4)
	}

	require.NotEmpty(t, c.submitted)
	require.False(t, c.submitted[len(c.submitted)-1].Lapsed(c.decided+2*200))
}

// A faulty member confirms for as short as the others accept. They do not need its confirmation, and leave it out (spec
// F3).
func TestShortConfirmationShortensNoRequest(t *testing.T) {
	c := newCluster(t, 0)
	c.upgrade(1, 2, 3)
	short := message.Statement{Kind: message.StatementConfirms, Level: 1, Alone: true, Number: 16 * 2}.Request(c.members.At(0).Key)
	for range 4 {
		c.broadcast(0, &message.Requests{List: []message.Request{short}})
		c.pass(clock.Second)
	}

	require.EqualValues(t, 32*2, c.submitted[len(c.submitted)-1].Number)
}

// A faulty member keeps member 3 far behind with load, and the level needs member 3. It confirms for as long as a weak
// quorum does, which the faulty member cannot lengthen (spec F2).
func TestLaggingMemberConfirmsLikeTheOthers(t *testing.T) {
	c := newCluster(t, 0)
	c.decided = 1000
	c.lag[3] = 900
	c.upgrade(1, 2, 3)
	long := message.Statement{Kind: message.StatementConfirms, Level: 1, Number: 1 << 40}.Request(c.members.At(0).Key)
	for range 4 {
		c.broadcast(0, &message.Requests{List: []message.Request{long}})
		c.pass(clock.Second)
	}

	require.EqualValues(t, 1000+32*2, c.submitted[len(c.submitted)-1].Number)
}
