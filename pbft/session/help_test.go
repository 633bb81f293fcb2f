package session_test

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// Three clients. The first has the zero key, which must work like any other.
var alice, bob, carol = key(0), key(1), key(2)

func key(i int) (k message.PublicKey) {
	k[0], k[31] = byte(i), byte(i>>8)
	return k
}

func id(seq message.Seq, pos uint32) message.SessionID { return message.SessionID{Seq: seq, Pos: pos} }

func opening(client message.PublicKey, nonce uint64) *message.Request {
	return &message.Request{Type: message.RequestOpen, Client: client, Number: nonce}
}

func operation(client message.PublicKey, s message.SessionID, number, awaited uint64) *message.Request {
	return &message.Request{Client: client, Session: s, Number: number, Awaited: awaited, Op: []byte("op")}
}

// small is a config with low limits.
var small = session.Config{Sessions: 3, Window: 64, ReplyBytes: 2000, Replies: true}

// fixture is a table and the seq of the last block. Each request is ordered in a block of its own.
type fixture struct {
	*session.Table
	t   require.TestingT
	seq message.Seq
}

func newFixture(t require.TestingT, cfg session.Config) *fixture {
	return &fixture{Table: session.New(cfg), t: t}
}

func (w *fixture) order(r *message.Request) session.Outcome {
	w.seq++
	return w.Apply(w.seq, 0, r)
}

func (w *fixture) open(client message.PublicKey, nonce uint64) message.SessionID {
	o := w.order(opening(client, nonce))
	require.Equal(w.t, session.Opened, o.Verdict)
	return o.Session
}

// execute orders a request, checks that it is executed, and stores its reply.
func (w *fixture) execute(client message.PublicKey, s message.SessionID, number, awaited uint64, result string) {
	require.Equal(w.t, session.Execute, w.order(operation(client, s, number, awaited)).Verdict)
	w.Store(s, number, session.Reply{Seq: w.seq, Result: []byte(result)})
}

func (w *fixture) verdict(r *message.Request) session.Verdict { return w.order(r).Verdict }

// requireEqualTables checks that two tables have the same snapshot, digest and length.
func requireEqualTables(t require.TestingT, a, b *session.Table) {
	require.Equal(t, a.AppendSnapshot(nil), b.AppendSnapshot(nil))
	require.Equal(t, a.Digest(), b.Digest())
	require.Equal(t, a.Len(), b.Len())
}

func TestConfig(t *testing.T) {
	require.NoError(t, session.Config{}.Validate())
	require.Equal(t, session.Config{Sessions: 4096, Window: 1024, ReplyBytes: 64 << 20}, session.New(session.Config{}).Config())
	require.NoError(t, session.Config{Sessions: 1, Window: 64, ReplyBytes: 1}.Validate())
	bad := []session.Config{
		{Sessions: -1}, {Sessions: session.SessionsMax + 1},
		{Window: 32}, {Window: 96}, {Window: session.WindowMax * 2},
		{ReplyBytes: -1},
	}
	if most := int64(session.ReplyBytesMax); most < math.MaxInt { // not on 32 bits
		bad = append(bad, session.Config{ReplyBytes: int(most) + 1})
	}
	for _, bad := range bad {
		require.ErrorIs(t, bad.Validate(), session.ErrConfig, "%+v", bad)
		require.Panics(t, func() { session.New(bad) }, "%+v", bad)
		_, err := session.Restore(bad, nil)
		require.ErrorIs(t, err, session.ErrConfig, "%+v", bad)
	}
}

func TestVerdictString(t *testing.T) {
	for v, name := range map[session.Verdict]string{
		session.Execute: "execute", session.Opened: "opened", session.Duplicate: "duplicate",
		session.Expired: "expired", session.Refused: "refused", 0: "verdict-0",
	} {
		require.Equal(t, name, v.String())
	}
}

// A replica may repeat a limit of the genesis or leave it unset, but not choose another (spec X1).
func TestConfigMustAgreeWithTheGenesis(t *testing.T) {
	g := &message.Genesis{Sessions: small.Sessions, SessionWindow: small.Window, ReplyBytes: small.ReplyBytes}
	for _, own := range []session.Config{{Replies: true}, small} {
		agreed, err := own.Agreed(g)
		require.NoError(t, err)
		require.Equal(t, small, agreed)
	}
	for _, own := range []session.Config{{Sessions: 4}, {Window: 128}, {ReplyBytes: 1}} {
		_, err := own.Agreed(g)
		require.ErrorIs(t, err, session.ErrConfig, "%+v", own)
	}
}

// A table that has no valid genesis stays at level 0, and knows no members.
func TestLevelsNeedAGenesis(t *testing.T) {
	for name, g := range map[string]message.Genesis{
		"no members":  {Level: 1, Interval: 4},
		"no interval": {Level: 1, Members: []message.Member{{Key: memberKey(0), Power: 1}}},
	} {
		cfg, err := small.Agreed(&g)
		require.NoError(t, err, name)
		w := newFixture(t, cfg)

		require.Equal(t, session.Refused, w.verdict(levelRequest), name)
		require.Zero(t, w.Level(), name)
		require.Nil(t, w.Members(), name)
	}
}
