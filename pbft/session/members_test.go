package session_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// changingTable executes whole blocks in a cluster of four founders, with a checkpoint every four blocks.
type changingTable struct {
	*fixture

	founders *message.Members
}

func newChangingTable(t testing.TB, level uint32) changingTable {
	w := atLevel(t, level)
	require.NoError(t, w.Follow(w.Members(), nil))
	return changingTable{w, w.Members()}
}

// block executes a block and returns its verdicts.
func (w changingTable) block(reqs ...message.Request) (verdicts []session.Verdict) {
	w.seq++
	none := func([]session.Outcome) ([][]byte, error) { return nil, nil }
	require.NoError(w.t, w.Execute(w.seq, reqs, none, func(_ int, o session.Outcome) { verdicts = append(verdicts, o.Verdict) }))
	return verdicts
}

// change returns a change to these powers; -1 stands for no member. It has no votes, because the table leaves those to
// the validation of blocks.
func (w changingTable) change(powers ...int) message.Request {
	var c message.Change
	for i, p := range powers {
		if p >= 0 {
			c.To = append(c.To, message.Member{ID: message.ReplicaID(i), Key: memberKey(i), Power: uint64(p)})
		}
	}
	return c.Request(alice, w.Members().Epoch())
}

// finish executes blocks without effect until the next epoch begins.
func (w changingTable) finish() {
	end, _ := w.Ends(w.Members().Epoch())
	for w.seq < end {
		w.block(*operation(alice, id(1, 99), 1, 1))
	}
}

func (w changingTable) offer(member int, nonce uint64, newest uint32) message.Request {
	r := opening(memberKey(member), nonce)
	r.Awaited = w.Awaited(supports(newest))
	return *r
}

// restored returns the table of a replica that starts from a snapshot.
func (w changingTable) restored() changingTable {
	table, err := session.Restore(w.Config(), w.AppendSnapshot(nil))
	require.NoError(w.t, err)
	require.NoError(w.t, table.FollowOffers(w.founders, w.AppendOffers(nil)))
	return changingTable{&fixture{Table: table, t: w.t, seq: w.seq}, w.founders}
}

// A change has no effect at level 0 (spec G3).
func TestChangeNeedsLevelOne(t *testing.T) {
	w := newChangingTable(t, 0)
	before, change := w.Digest(), w.change(2, 1, 1, 1)
	require.False(t, w.Admissible(&change))
	require.Equal(t, []session.Verdict{session.Refused}, w.block(change))
	require.Equal(t, before, w.Digest())

	require.Equal(t, []session.Verdict{session.Noted, session.Noted}, w.block(*levelRequest, change))
}

// A change that does not parse, or names no valid members, does not end the epoch (spec G3).
func TestInvalidChangeEndsNoEpoch(t *testing.T) {
	w := newChangingTable(t, 1)
	w.block(w.change(2, 1, 1, 1))
	w.finish()
	malformed, powerless := w.change(3, 1, 1, 1), w.change(0, 0, 0, 0)
	malformed.Op = malformed.Op[:1]

	w.block(malformed, powerless)

	end, next := w.Ends(1)
	require.Zero(t, end)
	require.Nil(t, next)
}

// Only the first change of an epoch has an effect, and it has none in the next epoch (spec G3).
func TestOneChangeInAnEpoch(t *testing.T) {
	w := newChangingTable(t, 1)
	first, second := w.change(2, 1, 1, 1), w.change(3, 1, 1, 1)
	require.Equal(t, []session.Verdict{session.Noted, session.Refused}, w.block(first, second))
	w.finish()
	require.EqualValues(t, 2, w.Members().At(0).Power)
	require.False(t, w.Admissible(&second))
	require.True(t, w.Admissible(new(w.change(3, 1, 1, 1))))
}

// The members stay until the second checkpoint after a change, including all of its block (spec G5).
func TestMembersChangeAfterTheLastBlock(t *testing.T) {
	for at, want := range map[message.Seq]message.Seq{1: 8, 4: 8, 5: 12} {
		w := newChangingTable(t, 1)
		w.seq = at - 1
		w.block(w.change(2, 1, 1, 1))
		for w.Members().Epoch() == 0 {
			w.seq++
			require.NoError(t, execute(w.Table, w.seq, nil, func() { require.Zero(t, w.Members().Epoch()) }))
		}
		end, next := w.Ends(0)
		require.Equal(t, []message.Seq{want, want}, []message.Seq{w.seq, end})
		require.Same(t, w.Members(), next)
	}
}

// The digest and the snapshot cover the next members, the end of the epoch, and the current members (spec G4).
func TestCheckpointsCoverTheMembers(t *testing.T) {
	digests := map[message.Digest]bool{newChangingTable(t, 1).Digest(): true}
	for _, row := range [][2]int{{0, 2}, {0, 3}, {4, 2}} {
		w := newChangingTable(t, 1)
		w.seq = message.Seq(row[0])
		w.block(w.change(row[1], 1, 1, 1))
		for range 2 {
			digests[w.Digest()] = true
			requireEqualTables(t, w.Table, w.restored().Table)
			w.finish()
		}
	}
	require.Len(t, digests, 7)
}

// An observer without an offer holds up no version (spec G12).
func TestOnlyVotersDecideVersions(t *testing.T) {
	w := newChangingTable(t, 1)
	w.block(w.change(0, 1, 1, 1), w.offer(1, 1, 1), w.offer(2, 1, 1), w.offer(3, 1, 1))
	w.finish()
	require.Zero(t, w.Version())
	w.block(w.offer(1, 1, 1))
	require.EqualValues(t, 1, w.Version())
}

// A key made an offer as a client. A snapshot does not have it, so it must not count once the key is a member's (spec
// G12).
func TestOffersOfNewMembersAreCleared(t *testing.T) {
	w := newChangingTable(t, 1)
	w.block(w.change(1, 1, 1, 1, 0), w.offer(3, 1, 1), w.offer(4, 1, 1))
	w.finish()
	require.Equal(t, supports(1), w.Offer(memberKey(3)))
	require.Zero(t, w.Offer(memberKey(4)))
}

// Ticks of the former epoch do not count, and the session of a removed member is evicted like a client's (spec G12).
func TestFormerMemberBecomesAClient(t *testing.T) {
	w := newChangingTable(t, 1)
	w.block(w.change(0, 2, 2, 2), w.offer(0, 1, 0), *opening(alice, 1), *opening(bob, 1), *opening(carol, 1))
	w.finish()
	w.block(w.change(-1, 2, 2, 2), *tick(memberKey(0), 1))
	w.finish()
	w = w.restored()
	require.Equal(t, []session.Verdict{session.Expired, session.Full}, w.block(*tick(memberKey(0), 1), *opening(key(3), 1)))

	w.block(*tick(memberKey(1), 1), *tick(memberKey(1), 2), *opening(key(3), 1))

	require.False(t, w.Admissible(operation(memberKey(0), id(1, 1), 1, 1)))
	require.Equal(t, 4, w.Len())
}

// A replica that restores a snapshot before each block stays equal to one that never does (spec G4, G12).
func TestSnapshotsMakeNoDifferenceAcrossEpochs(t *testing.T) {
	for seed := range longtest.Pick[uint64](5, 40) {
		rnd := rand.New(rand.NewPCG(seed, 36))
		w, other := newChangingTable(t, 1), newChangingTable(t, 1)
		for n := range uint64(120) {
			powers := []int{-1, -1, -1, -1, -1, -1, -1, -1, -1, -1}
			for i, at := 0, int(w.Members().Epoch()+1)/2; i < 4; i++ {
				powers[min(at, 6)+i] = rnd.IntN(2) + i/3
			}
			period, _ := w.Period()
			reqs := []message.Request{
				w.change(powers...), w.offer(rnd.IntN(10), n+1, uint32(n/16)), w.offer(rnd.IntN(10), n+1, uint32(n/16)),
				*tick(memberKey(rnd.IntN(10)), period), *opening(key(rnd.IntN(6)), n+1),
			}[min(rnd.IntN(4), 1):]
			other = other.restored()
			require.Equal(t, w.block(reqs...), other.block(reqs...))
			requireEqualTables(t, w.Table, other.Table)
			require.Equal(t, w.Vacancies(), other.Vacancies())
			require.Equal(t, w.AppendOffers(nil), other.AppendOffers(nil))
		}
		require.Greater(t, w.Members().Epoch(), message.Epoch(5))
	}
}

// FuzzRestoreMembers is like FuzzRestore, for tables whose members have changed.
func FuzzRestoreMembers(f *testing.F) {
	w := newChangingTable(f, 1)
	for _, first := range []int{0, -1} {
		w.block(w.change(first, 1, 1, 1, 1), *tick(memberKey(1), 1), w.offer(0, 1, 1))
		f.Add(w.AppendSnapshot(nil))
		w.finish()
		f.Add(w.AppendSnapshot(nil))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		table, err := session.Restore(w.Config(), b)
		if err != nil {
			return
		}
		require.Equal(t, b, table.AppendSnapshot(nil))
		c := changingTable{&fixture{Table: table, t: t, seq: 1 << 62}, w.founders}
		period, _ := c.Period()
		c.block(*tick(memberKey(2), period), *opening(key(7), 1), c.change(1, 1))
		c.block(*opening(key(8), 1))
		c.Digest()
	})
}

// A table that does not follow the offers keeps its version, also after a change of members.
func TestChangeStartsNoVersionUnlessOffersAreFollowed(t *testing.T) {
	w := changingTable{fixture: atLevel(t, 1)}
	w.block(w.change(1), w.offer(0, 1, 1))

	w.finish()
	w.block()

	require.EqualValues(t, 1, w.Members().Epoch())
	require.Zero(t, w.Version())
}
