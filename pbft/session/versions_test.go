package session_test

import (
	"bytes"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// memberTable is a table whose clients are the four members, and the log that it has applied.
type memberTable struct {
	*session.Table
	t       testing.TB
	members *message.Members
	log     [][]message.Request
}

func newMemberTable(t testing.TB, power ...uint64) *memberTable {
	var list []message.Member
	for i, p := range power {
		list = append(list, message.Member{ID: message.ReplicaID(i), Key: key(i), Power: p})
	}
	members, err := message.NewMembers(0, list)
	require.NoError(t, err)
	c := &memberTable{Table: session.New(session.Config{Sessions: 5, Window: 64, Replies: true}), t: t, members: members}
	require.NoError(t, c.Follow(members, nil))
	return c
}

// block executes a block and returns its version.
func (c *memberTable) block(reqs ...message.Request) (version uint32) {
	c.log = append(c.log, reqs)
	require.NoError(c.t, execute(c.Table, message.Seq(len(c.log)), reqs, func() { version = c.Version() }))
	require.Equal(c.t, version, c.Version())
	return version
}

func execute(t *session.Table, seq message.Seq, reqs []message.Request, during func()) error {
	return t.Execute(seq, reqs, func([]session.Outcome) ([][]byte, error) { during(); return nil, nil }, func(int, session.Outcome) {})
}

// says returns the opening with which a member makes an offer.
func says(member int, nonce uint64, o session.Offer) message.Request {
	r := opening(key(member), nonce)
	r.Awaited = o.Awaited()
	return *r
}

// opening returns the request that opened a session, as a log does.
func (c *memberTable) opening(id message.SessionID) (*message.Request, error) {
	return &c.log[id.Seq-1][id.Pos], nil
}

func supports(newest uint32) session.Offer { return session.Offer{Newest: newest} }
func insists(newest uint32) session.Offer  { return session.Offer{Newest: newest, Alone: true} }

// A block has the version of the previous block, or the next version if all members offer a higher one (spec X8).
func TestVersionRisesWhenAllMembersSupportIt(t *testing.T) {
	c := newMemberTable(t, 1, 1, 1, 1)
	require.Zero(t, c.block(says(0, 1, supports(3)), says(1, 1, supports(2)), says(2, 1, supports(7))))
	require.Zero(t, c.block(), "one has said nothing")
	require.Zero(t, c.block(says(4, 1, supports(9))), "the offer of a non-member does not count")
	require.Zero(t, c.block(says(3, 1, supports(2))), "the block in which the last one speaks is still of the old version")
	require.EqualValues(t, 1, c.block(), "one version at a time")
	require.EqualValues(t, 2, c.block())
	require.EqualValues(t, 2, c.block(), "one supports nothing newer")
}

// The version never falls. A member that rolls back before the version has risen holds it where it is (spec X8).
func TestVersionNeverFalls(t *testing.T) {
	c := newMemberTable(t, 1, 1, 1, 1)
	c.block(says(0, 1, supports(2)), says(1, 1, supports(2)), says(2, 1, supports(2)), says(3, 1, supports(2)))
	require.EqualValues(t, 1, c.block(says(1, 2, supports(1))))
	require.EqualValues(t, 1, c.block(says(0, 2, supports(0))), "1 went back to 1")
	require.EqualValues(t, 1, c.block(), "0 does not even support that")
}

// The version also rises if a quorum offers it with Alone set (spec X8).
func TestVersionRisesWithoutTheOthers(t *testing.T) {
	c := newMemberTable(t, 1, 1, 1, 1)
	c.block(says(0, 1, insists(2)), says(1, 1, supports(2)), says(2, 1, insists(2)))
	require.Zero(t, c.block(says(1, 2, insists(1))), "only two ask for it")
	require.EqualValues(t, 1, c.block())
	require.EqualValues(t, 1, c.block(), "only two support a newer one")

	c = newMemberTable(t, 1, 1, 1, 4)
	c.block(says(0, 1, insists(1)), says(1, 1, insists(1)), says(2, 1, insists(1)))
	require.Zero(t, c.block(says(3, 1, insists(1)), says(2, 2, supports(0))), "three of seven are no quorum")
	require.EqualValues(t, 1, c.block(), "six are")
}

// Only the offer of a member's live session counts, and not that of a session that was replaced (spec X8).
func TestOffersOfLiveSessionsCount(t *testing.T) {
	c := newMemberTable(t, 1, 1)
	c.block(says(0, 5, supports(1)), says(1, 5, supports(0)))
	require.Zero(t, c.block(says(1, 4, supports(1))), "an older opening")
	require.Equal(t, supports(0), c.Offer(key(1)))
	require.Zero(t, c.block(says(2, 1, supports(0)), says(3, 1, supports(0)), says(4, 1, supports(0)), says(5, 1, supports(0)), says(1, 6, supports(1))))
	require.Equal(t, session.Offer{}, c.Offer(key(0)), "evicted")
	require.Zero(t, c.block(says(0, 6, supports(1))))
	require.EqualValues(t, 1, c.block())
}

// The table accepts any value as the offer of a faulty member.
func TestOfferOfFaultyMember(t *testing.T) {
	c := newMemberTable(t, 1)
	r := says(0, 1<<63, session.Offer{})
	r.Awaited = 1<<63 - 1
	c.block(r)
	require.EqualValues(t, 1, c.block())
	require.EqualValues(t, 1<<32-1, c.Offer(key(0)).Newest)
	require.Equal(t, uint64(0), insists(0).Awaited(), "an opening without versions is as it was before there were any")
}

// So that stored snapshots from before versions stay valid, snapshots are unchanged while the version is 0, and digests never
// depend on it (spec X8).
func TestVersionZeroLeavesNoTrace(t *testing.T) {
	old, c := newMemberTable(t, 1, 1, 1, 1), newMemberTable(t, 1, 1, 1, 1)
	for i := range 4 {
		old.block(says(i, 7, supports(0)))
		c.block(says(i, 7, supports(1)))
	}
	requireEqualTables(t, old.Table, c.Table)
	require.EqualValues(t, 1, c.block())
	require.Equal(t, old.Digest(), c.Digest())
	b := c.AppendSnapshot(nil)
	require.Equal(t, append([]byte{2, 0, 0, 0, 1}, old.AppendSnapshot(nil)[1:]...), b)
}

// A table that is restored from any snapshot and follows the log behaves like one that never stopped, and so does a
// clone.
func TestVersionsAcrossSnapshots(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	rises := 0
	for range 200 {
		c := newMemberTable(t, 1, 1, 1, 1)
		others := []*session.Table{c.Clone()}
		for nonce := range uint64(30) {
			var reqs []message.Request
			for range rnd.IntN(3) {
				reqs = append(reqs, says(rnd.IntN(6), 100+nonce, session.Offer{Newest: uint32(rnd.IntN(5)), Alone: rnd.IntN(2) == 0}))
			}
			version := c.block(reqs...)
			for _, o := range others {
				require.NoError(t, execute(o, message.Seq(len(c.log)), reqs, func() { require.Equal(t, version, o.Version()) }))
			}
			restored, err := session.Restore(c.Config(), c.AppendSnapshot(nil))
			require.NoError(t, err)
			if nonce%2 == 0 {
				require.NoError(t, restored.Follow(c.members, c.opening))
			} else {
				require.NoError(t, restored.FollowOffers(c.members, c.AppendOffers(nil)))
			}
			others = append(others[max(0, len(others)-4):], restored, c.Clone())
		}
		if c.Version() > 0 {
			rises++
		}
		mirror, err := session.Restore(session.Config{Sessions: 5, Window: 64}, c.AppendSnapshot(nil))
		require.NoError(t, err)
		require.True(t, bytes.HasPrefix(mirror.AppendSnapshot(nil), []byte{1}), "a mirror executes nothing, so it has no version")
	}
	require.Greater(t, rises, 100)
}

type upgraded struct{}

func (upgraded) Versions() (oldest, newest uint32) { return 1, 3 }

// Playable returns an error if the program does not support the version of the next block or of the restored state
// (spec X8).
func TestPlayable(t *testing.T) {
	c := newMemberTable(t, 1)
	old, program := session.ProgramOf(3), session.ProgramOf(upgraded{})
	require.Equal(t, session.Program{}, old)
	require.Equal(t, session.Program{Oldest: 1, Newest: 3}, program)
	c.block(says(0, 1, supports(4)))
	require.NoError(t, c.Playable(old, 1, false))
	require.EqualError(t, c.Playable(program, 1, false),
		"block 1 is of version 0 of the application, but this program supports versions 1 to 3; start a program that supports version 0")
	for range 3 {
		c.block()
		require.NoError(t, c.Playable(program, 4, true))
	}
	c.block()
	require.Error(t, c.Playable(program, 5, false))
	require.EqualError(t, c.Playable(old, 5, true),
		"the state after block 5 is of version 4 of the application, but this program supports only version 0; start a program that supports version 4")
}

// A table does not go on with offers that it could not read, because its versions would differ from the others' (spec
// X8).
func TestUnreadableOffersAreReported(t *testing.T) {
	c := newMemberTable(t, 1, 1)
	c.block(says(1, 1, supports(1)))
	offers := c.AppendOffers(nil)
	lost := func(message.SessionID) (*message.Request, error) { return nil, io.ErrUnexpectedEOF }

	require.ErrorIs(t, c.Follow(c.members, lost), io.ErrUnexpectedEOF)
	for n := range offers {
		require.Error(t, c.FollowOffers(c.members, offers[:n:n]), "cut at %d", n)
	}
	require.Error(t, c.FollowOffers(c.members, append(offers, 0)))
	require.NoError(t, c.FollowOffers(c.members, offers))
}
