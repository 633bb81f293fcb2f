package statements_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/statements"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// cluster has four members whose statements arrive at once. Member 0 is the primary.
type cluster struct {
	t       *testing.T
	members *message.Members
	table   *session.Table
	now     clock.Instant
	decided message.Seq
	newest  uint32         // the highest level that the members support
	lag     [4]message.Seq // by how many blocks each member is behind decided
	oldest  clock.Instant  // when the members' oldest obligation arrived; zero if they have none

	running   [4]*statements.Member // nil for a member that makes no statements
	confirmed [4]bool               // it has sent a confirmation
	submitted []message.Request
	signed    int
}

func newCluster(t *testing.T, level uint32) *cluster {
	g := message.Genesis{Interval: 2, Level: level, Sessions: 2}
	for i := range 4 {
		g.Members = append(g.Members, message.Member{ID: message.ReplicaID(i), Key: message.PublicKey{byte(i)}, Power: 1})
	}
	_, members, err := g.Cluster()
	require.NoError(t, err)
	cfg, err := session.Config{}.Agreed(&g)
	require.NoError(t, err)
	return &cluster{t: t, members: members, table: session.New(cfg), now: clock.At(1), newest: 1}
}

func (c *cluster) upgrade(members ...int) {
	for _, i := range members {
		c.running[i] = statements.New(statements.Config{
			Members: c.members, Self: message.ReplicaID(i), Interval: 2, Newest: c.newest, Repeat: clock.Second, Period: 30 * clock.Second,
			Sign:   func(*message.Request) error { c.signed++; return nil },
			Awaits: func(arrived clock.Instant) bool { return !c.oldest.IsZero() && !c.oldest.After(arrived) },
		}, c.now)
	}
}

func (c *cluster) broadcast(from int, m message.Message) {
	for to, other := range c.running {
		if other != nil && to != from {
			other.Hear(c.now, message.ReplicaID(from), m)
		}
	}
}

func (c *cluster) pass(d clock.Duration) {
	for end := c.now.Add(d); c.now.Before(end); {
		c.now = c.now.Add(clock.Second / 4)
		for i, m := range c.running {
			if m != nil {
				c.step(i, m)
			}
		}
	}
}

func (c *cluster) step(i int, m *statements.Member) {
	out, err := m.Step(c.now, c.table, c.decided-c.lag[i], i == 0)
	require.NoError(c.t, err)
	c.submitted = append(c.submitted, out.Submit...)
	if out.Broadcast != nil {
		s, _ := out.Broadcast[0].Statement()
		c.confirmed[i] = c.confirmed[i] || s.Kind == message.StatementConfirms
		c.broadcast(i, &message.Requests{List: out.Broadcast})
	}
}

// Nobody confirms while only two members state their support. With a third, the primary submits the level (spec F2, F3).
func TestLevelWaitsForAQuorum(t *testing.T) {
	c := newCluster(t, 0)
	c.upgrade(0, 3)
	c.pass(10 * clock.Second)
	require.Equal(t, [4]bool{}, c.confirmed)
	require.Equal(t, 2, c.signed, "a statement that is repeated is signed once")
	require.Equal(t, []message.ReplicaID{1, 2}, c.running[0].Waits(c.now, 0))

	c.decided = 100
	c.upgrade(2)
	c.pass(3 * clock.Second / 2)
	require.Len(t, c.submitted, 1)
	require.EqualValues(t, 100+32*2+100, c.submitted[0].Number, "100 blocks are recent for a weak quorum")
	require.True(t, c.table.Admissible(&c.submitted[0]))
}

// One member is upgraded and rolled back before a third is upgraded. The level does not begin (spec F2).
func TestMemberThatWentBackHoldsTheLevel(t *testing.T) {
	for _, reconnects := range []bool{false, true} {
		c := newCluster(t, 0)
		c.upgrade(0, 1)
		c.pass(5 * clock.Second)
		c.running[1] = nil
		if reconnects {
			c.broadcast(1, &message.Hello{})
		} else {
			c.pass(4 * clock.Second)
		}
		c.upgrade(3)
		c.pass(10 * clock.Second)
		require.Equal(t, [4]bool{}, c.confirmed, "reconnects: %v", reconnects)
		require.Empty(t, c.submitted)
		require.Equal(t, []message.ReplicaID{1, 2}, c.running[0].Waits(c.now, 0))
	}
}

// The third member is upgraded while the statement of one that has just stopped is still current (spec F2).
func TestSupportIsNoConfirmation(t *testing.T) {
	c := newCluster(t, 0)
	c.upgrade(0, 1)
	c.pass(5 * clock.Second)
	c.running[1] = nil
	c.upgrade(3)
	c.pass(10 * clock.Second)
	require.True(t, c.confirmed[0])
	require.Empty(t, c.submitted)
}

// The backups submit the level if the primary is silent (spec F3).
func TestQuorumGoesOnAlone(t *testing.T) {
	c := newCluster(t, 0)
	c.upgrade(1, 2, 3)
	c.pass(3 * clock.Second)
	require.NotEmpty(t, c.submitted)
}

// A request has no more confirmations than it needs, so that it fits into smaller blocks (spec F3).
func TestRequestHasOnlyAQuorum(t *testing.T) {
	c := newCluster(t, 0)
	c.upgrade(0, 1, 2, 3)

	c.pass(5 * clock.Second)

	require.NotEmpty(t, c.submitted)
	for _, r := range c.submitted {
		confirmations, err := message.ParseBatch(r.Op)
		require.NoError(t, err)
		require.Len(t, confirmations.Requests, 3)
	}
}

// From level 1 on, the request for the next level is signed by its digest, however many confirmations it has (spec X12).
func TestRequestIsSignedByDigest(t *testing.T) {
	for level, want := range []bool{false, true, true} {
		c := newCluster(t, uint32(level))
		c.newest = message.NewestLevel()
		c.upgrade(0, 1, 2)

		c.pass(3 * clock.Second)

		require.Equal(t, want, c.submitted[0].ByDigest, "at level %d", level)
	}
}

// A statement counts only on its signer's own link (spec F2).
func TestForwardedStatementsAreNotHeard(t *testing.T) {
	c := newCluster(t, 0)
	c.upgrade(0)
	m := &message.Requests{List: []message.Request{message.Statement{Kind: message.StatementSupports, Level: 1, Number: 1}.Request(c.members.At(2).Key)}}
	require.False(t, c.running[0].Hear(c.now, 1, m))
	require.True(t, c.running[0].Hear(c.now, 2, m))
	require.Equal(t, []message.ReplicaID{1, 3}, c.running[0].Waits(c.now, 0))
}

// Members tick only while the table is crowded, and only after each period has lasted its time (spec X11).
func TestTicks(t *testing.T) {
	c := newCluster(t, 1)
	order := func(list ...message.Request) {
		c.decided++
		for i := range list {
			c.table.Apply(c.decided, uint32(i), &list[i])
		}
		c.submitted = nil
	}
	c.upgrade(0, 1, 2, 3)
	c.pass(60 * clock.Second)
	require.Zero(t, c.signed)

	order(message.Request{Type: message.RequestOpen, Client: message.PublicKey{8}, Number: 1}, message.Request{Type: message.RequestOpen, Client: message.PublicKey{9}, Number: 1})
	c.pass(clock.Second)
	require.Len(t, c.submitted, 4)
	order(c.submitted...)
	c.pass(29 * clock.Second)
	require.Empty(t, c.submitted)
	c.pass(2 * clock.Second)
	order(c.submitted...)
	require.Equal(t, 2, c.table.Vacancies())
	c.pass(60 * clock.Second)
	require.Empty(t, c.submitted)
}

// A tick waits for a request that arrived in the first 30 seconds of the period, but for no later one (spec X11).
func TestTickWaitsForOlderRequests(t *testing.T) {
	c := newCluster(t, 1)
	c.upgrade(0, 1, 2, 3)
	for client := range byte(2) {
		c.order(message.Request{Type: message.RequestOpen, Client: message.PublicKey{8 + client}, Number: 1})
	}
	c.pass(29 * clock.Second)
	c.oldest = c.now

	c.pass(300 * clock.Second)
	require.Empty(t, c.submitted)

	c.oldest = c.oldest.Add(2 * clock.Second)
	c.pass(clock.Second)
	require.Len(t, c.submitted, 4)
}

func (c *cluster) order(r message.Request) session.Outcome {
	c.decided++
	return c.table.Apply(c.decided, 0, &r)
}

// The members have run for a minute at level 0. The first period of level 1 must still last 30 seconds (spec X11).
func TestFirstPeriodIsWhole(t *testing.T) {
	c := newCluster(t, 0)
	open := func(k byte) session.Outcome {
		return c.order(message.Request{Type: message.RequestOpen, Client: message.PublicKey{k}, Number: 1})
	}
	c.upgrade(0, 1)
	c.pass(60 * clock.Second)
	c.upgrade(2)
	c.pass(3 * clock.Second / 2)
	use := message.Request{Client: message.PublicKey{10}, Session: open(10).Session, Number: 1, Awaited: 1}
	require.Equal(t, session.Execute, c.order(use).Verdict)
	open(11)
	require.Equal(t, session.Noted, c.order(c.submitted[0]).Verdict)

	c.submitted = nil
	c.pass(clock.Second)
	for _, r := range c.submitted {
		c.order(r)
	}
	open(12)
	use.Number = 2
	require.Equal(t, session.Execute.String(), c.order(use).Verdict.String(), "the session was used a second ago")
}

// A faulty member gives and withdraws its support in turns. Correct members do not sign and broadcast each time.
func TestFlappingMemberIsNotAmplified(t *testing.T) {
	c := newCluster(t, 0)
	c.upgrade(0, 1)
	c.pass(2 * clock.Second)
	c.signed = 0
	for n := range uint32(1000) {
		s := message.Statement{Kind: message.StatementSupports, Level: 1 + n%2, Alone: true, Number: 2}
		c.broadcast(3, &message.Requests{List: []message.Request{s.Request(c.members.At(3).Key)}})
		for i, m := range c.running[:2] {
			c.step(i, m)
		}
	}
	require.Less(t, c.signed, 20, "signatures, each broadcast, at one instant")
}

// say has a member send statements to member 0 in one message, and reports whether that is kept from the core.
func (c *cluster) say(from int, list ...message.Statement) bool {
	m := new(message.Requests)
	for _, s := range list {
		m.List = append(m.List, s.Request(c.members.At(from).Key))
	}
	return c.running[0].Hear(c.now, message.ReplicaID(from), m)
}

// Ticks and longer lists are requests for the core, and say nothing about a level (spec F2, X11).
func TestOnlySingleStatementsAboutALevelAreHeard(t *testing.T) {
	c := newCluster(t, 0)
	c.upgrade(0)
	supports := message.Statement{Kind: message.StatementSupports, Level: 1, Number: 1}

	require.False(t, c.say(1))
	require.False(t, c.say(1, supports, supports))
	require.False(t, c.say(1, message.Statement{Kind: message.StatementTick, Number: 1}))
	require.True(t, c.say(1, supports))
}

// The primary submits a level only with confirmations of that level which will not lapse on their way (spec F3).
func TestWhichStatementsBeginALevel(t *testing.T) {
	for name, last := range map[string]message.Statement{
		"valid":          {Kind: message.StatementConfirms, Level: 1, Number: 32},
		"only support":   {Kind: message.StatementSupports, Level: 1, Number: 32},
		"another level":  {Kind: message.StatementConfirms, Level: 2, Number: 32},
		"about to lapse": {Kind: message.StatementConfirms, Level: 1, Number: 31},
	} {
		c := newCluster(t, 0)
		c.upgrade(0, 1)
		last.Alone = true
		c.broadcast(3, &message.Requests{List: []message.Request{last.Request(c.members.At(3).Key)}})

		c.pass(2 * clock.Second)

		require.Equal(t, name == "valid", len(c.submitted) > 0, name)
	}
}

// Between its repetitions a member speaks once at most: when it begins to confirm. A faulty member can cause no more
// by giving and withdrawing its support (spec F2).
func TestStatementsBetweenRepetitions(t *testing.T) {
	c := newCluster(t, 0)
	c.upgrade(0)
	speaks := func(level uint32) bool {
		for i := 1; i < 4; i++ {
			c.say(i, message.Statement{Kind: message.StatementSupports, Level: level, Number: 2})
		}
		out, err := c.running[0].Step(c.now, c.table, 0, false)
		require.NoError(t, err)
		return out.Broadcast != nil
	}
	require.False(t, speaks(1), "before its first repetition")
	c.now = c.now.Add(clock.Second)
	require.True(t, speaks(1), "it confirms in the repetition")
	require.False(t, speaks(1), "it has confirmed already")
	require.False(t, speaks(2), "it has nothing to confirm")

	c.now = c.now.Add(clock.Second)
	require.True(t, speaks(2), "it only supports in the repetition")
	require.True(t, speaks(1), "it begins to confirm")
	require.False(t, speaks(1))
}
