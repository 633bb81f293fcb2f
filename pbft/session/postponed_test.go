package session_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// postponing is a table at the budget's level with one session, whose requests are bundles of three operations.
type postponing struct {
	*session.Table
	t   *testing.T
	id  message.SessionID
	seq message.Seq
}

func newPostponing(t *testing.T) *postponing {
	w := atLevel(t, message.BudgetLevel)
	id := w.open(alice, 1)
	return &postponing{Table: w.Table, t: t, id: id, seq: id.Seq}
}

func (p *postponing) request(number, awaited uint64) *message.Request {
	ops := message.AppendBundle(nil, make([][]byte, 3))
	return &message.Request{Type: message.RequestBundle, Client: alice, Session: p.id, Number: number, Awaited: awaited, Op: ops}
}

// execute has the first operations of a request return results of some size, and postpones the others.
func (p *postponing) execute(r *message.Request, executed, size int) {
	p.seq++
	run := func(outcomes []session.Outcome) ([][]byte, error) {
		outcomes[0].Postponed = executed < 3
		outcomes[0].Executed = uint8(executed)
		return slices.Repeat([][]byte{make([]byte, size)}, executed), nil
	}
	require.NoError(p.t, p.Execute(p.seq, []message.Request{*r}, run, func(int, session.Outcome) {}))
}

// The table remembers what was postponed after it has dropped the results, across snapshots and while the window moves
// (spec X15).
func TestPostponementOutlastsItsReply(t *testing.T) {
	p := newPostponing(t)
	p.execute(p.request(5, 1), 2, p.Config().ReplyBytes)
	p.execute(p.request(1, 1), 1, 0)
	p.execute(p.request(3, 1), 0, 0)
	p.execute(p.request(4, 2), 1, 0)
	p.execute(p.request(6, 3), 3, 0)

	restored := p.Clone()
	requireEqualTables(t, p.Table, restored)
	for number, want := range map[uint64]message.Postponement{3: {}, 4: {Executed: 1}, 5: {Executed: 2, Forgotten: true}} {
		r := p.request(number, 1)
		o := restored.Judge(r)
		require.True(t, o.Postponed)
		require.Equal(t, want.Append(nil), o.Postponement().Result)
		require.NotEqual(t, message.ReplyForgotten, o.Conclude(0, r).Code)
	}
	require.False(t, restored.Judge(p.request(1, 1)).Postponed)
	require.False(t, restored.Judge(p.request(6, 1)).Postponed)
}

// Restore accepts only the one encoding of a table with postponements, whichever bit is damaged.
func TestDamagedPostponements(t *testing.T) {
	p := newPostponing(t)
	p.execute(p.request(1, 1), 0, 0)
	p.execute(p.request(2, 1), 0, 0)
	valid := p.AppendSnapshot(nil)

	for bit := range 8 * len(valid) {
		damaged := slices.Clone(valid)
		damaged[bit/8] ^= 1 << (bit % 8)
		if table, err := session.Restore(p.Config(), damaged); err == nil {
			require.Equal(t, damaged, table.AppendSnapshot(nil))
			require.NotEqual(t, p.Digest(), table.Digest())
		}
	}
}

// The budget's level changes the digest of sessions that were hashed before it began (spec F1).
func TestBudgetLevelHashesSessionsAgain(t *testing.T) {
	w := atLevel(t, message.BudgetLevel-1)
	w.open(alice, 1)
	w.Digest()
	raise := *levelRequest
	raise.Awaited = message.BudgetLevel

	require.Equal(t, session.Noted, w.verdict(&raise))

	require.Equal(t, w.Clone().Digest(), w.Digest())
}

// A postponement leaves no trace in the session if a later request of the same block has withdrawn its number or ended
// its session (spec X15).
func TestPostponementThatNobodyAwaits(t *testing.T) {
	for _, later := range []*message.Request{query(alice, id(1, 0), 2), opening(alice, 2)} {
		p := newPostponing(t)
		later.Awaited = 2
		run := func(outcomes []session.Outcome) ([][]byte, error) {
			outcomes[0].Postponed = true
			return nil, nil
		}

		err := p.Execute(2, []message.Request{*p.request(1, 1), *later}, run, func(int, session.Outcome) {})

		require.NoError(t, err)
		requireEqualTables(t, p.Table, p.Clone())
		require.False(t, p.Judge(p.request(1, 1)).Postponed)
	}
}

// Results and postponements do not change a mirror, so it stays equal to one that is restored from the executor's table.
func TestMirrorKeepsNoResults(t *testing.T) {
	executor, mirror := newPostponing(t), newPostponing(t)
	cfg := mirrorOf(executor.Config())
	var err error
	mirror.Table, err = session.Restore(cfg, executor.AppendSnapshot(nil))
	require.NoError(t, err)

	executor.execute(executor.request(1, 1), 1, 5)
	mirror.execute(mirror.request(1, 1), 1, 5)

	restored, err := session.Restore(cfg, executor.AppendSnapshot(nil))
	require.NoError(t, err)
	requireEqualTables(t, restored, mirror.Table)
}
