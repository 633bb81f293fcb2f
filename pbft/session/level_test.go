package session_test

import (
	"encoding/hex"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

func memberKey(i int) message.PublicKey { return key(100 + i) }

// atLevel returns a table for three clients in a cluster of four members, with a checkpoint every four blocks.
func atLevel(t testing.TB, level uint32) *fixture {
	g := message.Genesis{Interval: 4, Level: level}
	for i := range 4 {
		g.Members = append(g.Members, message.Member{ID: message.ReplicaID(i), Key: memberKey(i), Power: 1})
	}
	cfg, err := small.Agreed(&g)
	require.NoError(t, err)
	return newFixture(t, cfg)
}

func tick(member message.PublicKey, period uint64) *message.Request {
	return new(message.Statement{Kind: message.StatementTick, Number: period}.Request(member))
}

// levelRequest has no confirmations, because the table leaves those to the validation of blocks.
var levelRequest = &message.Request{Type: message.RequestLevel, Client: memberKey(0), Number: 1000, Awaited: 1}

func (w *fixture) endPeriod() {
	period, _ := w.Period()
	for i := range 2 {
		require.Equal(w.t, session.Noted, w.verdict(tick(memberKey(i), period)))
	}
}

// Until a level begins, a table has the bytes of one that knows no levels, whatever members state (spec F1).
func TestLevelZeroIsUnchanged(t *testing.T) {
	w, released := atLevel(t, 0), newFixture(t, small)
	for _, r := range []*message.Request{opening(memberKey(0), 1), tick(memberKey(0), 1), opening(alice, 1), opening(bob, 1), opening(carol, 1)} {
		require.Equal(t, released.order(r), w.order(r))
	}
	requireEqualTables(t, released.Table, w.Table)

	require.Equal(t, session.Noted, w.verdict(levelRequest))
	require.EqualValues(t, 1, w.Level())
	require.NotEqual(t, released.Digest(), w.Digest())
	require.Equal(t, session.Refused, w.verdict(levelRequest), "a second member has submitted the same level")
	require.EqualValues(t, 1, w.Level())
}

// A full table refuses new clients until a session has been unused for a whole period (spec X11).
func TestOnlyIdleSessionsAreEvicted(t *testing.T) {
	w := atLevel(t, 1)
	busy, idle := w.open(alice, 1), w.open(bob, 1)
	w.open(carol, 1)
	for number := range uint64(2) {
		before := w.AppendSnapshot(nil)
		require.False(t, w.Admissible(opening(key(3), 1)))
		o := w.Judge(opening(key(3), 1))
		require.Equal(t, message.ReplyFull, o.Conclude(9, opening(key(3), 1)).Code)
		require.Equal(t, before, w.AppendSnapshot(nil))
		w.execute(alice, busy, number+1, 1, "")
		w.endPeriod()
	}
	w.open(key(3), 1)
	w.open(key(4), 1)
	require.Equal(t, session.Full, w.verdict(opening(key(5), 1)))
	require.Equal(t, session.Expired, w.verdict(operation(bob, idle, 1, 1)))
	w.execute(alice, busy, 3, 1, "")
	w.open(alice, 2) // a client may replace its own session in a full table
}

// A period ends only by ticks of f+1 different members that name it (spec X11).
func TestTicksEndPeriods(t *testing.T) {
	w := atLevel(t, 1)
	require.Equal(t, session.Noted, w.verdict(tick(memberKey(3), 1)))
	for _, r := range []*message.Request{tick(memberKey(3), 1), tick(memberKey(2), 2), tick(alice, 1)} {
		require.Equal(t, session.Expired, w.verdict(r))
	}
	period, crowded := w.Period()
	require.EqualValues(t, 1, period)
	require.False(t, crowded)

	w.open(alice, 1)
	w.open(bob, 1)
	require.Equal(t, session.Noted, w.verdict(tick(memberKey(0), 1)))
	require.Equal(t, session.Expired, w.verdict(tick(memberKey(1), 1)), "the tick is for the period before")
	period, crowded = w.Period()
	require.EqualValues(t, 2, period)
	require.True(t, crowded)
	w.endPeriod()
	_, crowded = w.Period()
	require.False(t, crowded, "all sessions are idle, so an idle cluster stops ticking")
}

// Members get a session in a full table and never lose it, so their old openings stay refused (spec X10).
func TestMembersKeepTheirSessions(t *testing.T) {
	w := atLevel(t, 1)
	own := w.open(memberKey(0), 5)
	for i := range 12 {
		w.open(key(i), 1)
		if i%3 == 2 {
			w.open(memberKey(1), uint64(i))
			w.endPeriod()
			w.endPeriod()
		}
	}
	require.Equal(t, 3+2, w.Len())
	require.Equal(t, session.Refused, w.verdict(opening(memberKey(0), 4)))
	w.execute(memberKey(0), own, 1, 1, "")
}

// A member's session is evicted at level 0, and its withdrawn offer is replayed after level 1 has begun (spec X10).
func TestOffersOfLevelZeroDoNotComeBack(t *testing.T) {
	w, offer := atLevel(t, 0), session.Offer{Newest: 1}
	old := opening(memberKey(0), 1<<40)
	old.Awaited = w.Awaited(offer)
	w.order(old)
	require.Equal(t, offer, w.Offer(memberKey(0)))
	for i := range 3 {
		w.open(key(i), 1)
	}
	w.order(levelRequest)

	require.Equal(t, session.Opened, w.verdict(old))
	require.Zero(t, w.Offer(memberKey(0)))
	fresh := opening(memberKey(0), 1<<41)
	fresh.Awaited = w.Awaited(offer)
	id := w.order(fresh).Session
	require.Equal(t, offer, w.Offer(memberKey(0)))

	restored, err := session.Restore(w.Config(), w.AppendSnapshot(nil))
	require.NoError(t, err)
	members, err := message.NewMembers(0, []message.Member{{Key: memberKey(0), Power: 1}})
	require.NoError(t, err)
	require.NoError(t, restored.Follow(members, func(got message.SessionID) (*message.Request, error) {
		require.Equal(t, id, got)
		return fresh, nil
	}))
	require.Equal(t, offer, restored.Offer(memberKey(0)), "read again from the log")
}

// A result that is no longer cached changes the next two checkpoints, and no later one (spec C9).
func TestCheckpointsCoverResults(t *testing.T) {
	a, b := atLevel(t, 1), atLevel(t, 1)
	s := a.open(alice, 1)
	b.open(alice, 1)
	a.execute(alice, s, 1, 1, "right")
	b.execute(alice, s, 1, 1, "wrong")
	for n := uint64(2); a.seq < 12; n++ {
		a.execute(alice, s, n, n, "same")
		b.execute(alice, s, n, n, "same")
		require.Equal(t, a.seq > 8, a.Digest() == b.Digest(), "after block %d", a.seq)
	}
}

// A table that is restored after every request, and a mirror, behave like a table that never stopped (spec F1, X10,
// X11, C9).
func TestLevelsAcrossSnapshots(t *testing.T) {
	seen := map[session.Verdict]bool{}
	for seed := range longtest.Pick[uint64](6, 40) {
		rng := rand.New(rand.NewPCG(seed, 0))
		w, restored := atLevel(t, uint32(seed%2)), atLevel(t, uint32(seed%2))
		sessions := map[message.PublicKey]message.SessionID{}
		for n := uint64(1); n < 150; n++ {
			period, _ := w.Period()
			client, member := key(rng.IntN(6)), memberKey(rng.IntN(4))
			r := []*message.Request{
				opening(client, n), opening(client, n), opening(member, n), tick(member, period), tick(member, period),
				operation(client, sessions[client], n, n), operation(member, sessions[member], n, n), levelRequest,
			}[rng.IntN(7+int(n)/30%2)]
			mirror, err := session.Restore(mirrorOf(w.Config()), w.AppendSnapshot(nil))
			require.NoError(t, err)
			restored.Table = restored.Clone()

			o := w.order(r)
			require.Equal(t, o, restored.order(r))
			require.Equal(t, o.Verdict, mirror.Apply(w.seq, 0, r).Verdict)
			seen[o.Verdict] = true
			switch o.Verdict {
			case session.Opened:
				sessions[r.Client] = o.Session
			case session.Execute:
				w.Store(o.Session, n, session.Reply{Seq: w.seq, Result: []byte{byte(n)}})
				restored.Store(o.Session, n, session.Reply{Seq: w.seq, Result: []byte{byte(n)}})
			}
			requireEqualTables(t, w.Table, restored.Table)
			require.Equal(t, w.Vacancies(), mirror.Vacancies())
		}
	}
	require.Len(t, seen, 6, "all verdicts but Duplicate")
}

// The digest of level 1 is part of stored checkpoints, so it must never change. Every byte of the snapshot is either
// checked or covered by it.
func TestFormatOfLevelOne(t *testing.T) {
	w := atLevel(t, 0)
	s := w.open(alice, 1)
	w.order(levelRequest)
	w.open(memberKey(1), 1)
	w.execute(alice, s, 1, 1, "one")
	w.endPeriod()
	w.execute(alice, s, 2, 2, "two")
	w.order(tick(memberKey(2), 2))
	digest, b := w.Digest(), w.AppendSnapshot(nil)
	require.Equal(t, "ef34701f2d05b392d44aa189a0cb0a90ac64eeeec3754663b1e9e2e1dd278922", hex.EncodeToString(digest[:]))

	_, err := session.Restore(small, b)
	require.ErrorIs(t, err, session.ErrOtherConfig, "a table without a genesis")
	for i := 5; i < len(b); i++ { // the application's version is covered by the manifest
		_, err := session.Restore(w.Config(), b[:i])
		require.Error(t, err)
		b[i] ^= 0x81
		if other, err := session.Restore(w.Config(), b); err == nil {
			require.NotEqual(t, digest, other.Digest(), "byte %d", i)
		}
		b[i] ^= 0x81
	}
}

// From level 2 on, a snapshot with a forged version or offer has another digest (spec X8, G9).
func TestCheckpointsCoverVersionAndOffers(t *testing.T) {
	w, other, offer := atLevel(t, 2), atLevel(t, 2), session.Offer{Newest: 1}
	r := opening(memberKey(0), 9)
	other.order(r)
	r.Awaited = w.Awaited(offer)
	w.order(r)
	require.NotEqual(t, other.Digest(), w.Digest())

	snapshot := w.AppendSnapshot(nil)
	restored, err := session.Restore(w.Config(), snapshot)
	require.NoError(t, err)
	require.NoError(t, restored.FollowOffers(w.Members(), make([]byte, 4*8)))
	require.Equal(t, offer, restored.Offer(memberKey(0)))
	requireEqualTables(t, w.Table, restored)

	snapshot[4]++ // the last byte of the version
	restored, err = session.Restore(w.Config(), snapshot)
	require.NoError(t, err)
	require.NotEqual(t, w.Digest(), restored.Digest())
}

// A member's other requests and statements do not count as its tick, and level 0 has no periods (spec X11).
func TestOnlyTicksCount(t *testing.T) {
	w := atLevel(t, 1)
	elsewhere := tick(memberKey(0), 1)
	elsewhere.Session.Pos--
	supported := message.Statement{Kind: message.StatementSupports, Level: 1, Number: 1}.Request(memberKey(0))

	require.Equal(t, session.Expired, w.verdict(elsewhere))
	require.Equal(t, session.Expired, w.verdict(&supported))
	require.Equal(t, session.Noted, w.verdict(tick(memberKey(0), 1)))
	period, _ := atLevel(t, 0).Period()
	require.Zero(t, period)
}

// Only an offer that is made after its cluster has left level 0 needs the mark (spec X10).
func TestOffersWithoutTheMark(t *testing.T) {
	offer := session.Offer{Newest: 1}
	unmarked := opening(memberKey(0), 1)
	unmarked.Awaited = offer.Awaited()
	for first := range uint32(2) {
		w := atLevel(t, first)
		w.order(unmarked)
		w.order(levelRequest)
		restored, err := session.Restore(w.Config(), w.AppendSnapshot(nil))
		require.NoError(t, err)

		err = restored.Follow(w.Members(), func(message.SessionID) (*message.Request, error) { return unmarked, nil })

		require.NoError(t, err)
		require.Equal(t, offer, restored.Offer(memberKey(0)), "from level %d", first)
		require.Zero(t, restored.Awaited(session.Offer{}), "an opening without an offer has no mark")
	}
}
