package message_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	. "github.com/twothirds-bft/twothirds/pbft/message"
)

var confirms = Statement{Kind: StatementConfirms, Level: 1, Number: 20}

// statements returns the same signed statement of several members.
func (w *fixture) statements(s Statement, members ...int) (list []Request) {
	for _, i := range members {
		list = append(list, w.signedBy(i, s.Request(w.signer(i).Public())))
	}
	return list
}

func (w *fixture) signedBy(i int, r Request) Request {
	require.NoError(w.t, w.validator.SignRequest(w.signer(i), &r))
	return r
}

func (w *fixture) levelRequest(confirmations ...Request) Request {
	return w.signedBy(0, LevelRequest(w.signer(0).Public(), confirmations))
}

// A level request needs signed confirmations of all members, or of a quorum that has set Alone (spec F3).
func TestLevelRequestNeedsConfirmations(t *testing.T) {
	w := newFixtureOf(t, Digest{1}, 0, true, Limits{OpBytes: 1}, 1, 1, 1, 1)
	three, alone, supports, second := w.statements(confirms, 0, 1, 2), confirms, confirms, confirms
	alone.Alone, supports.Kind, second.Level = true, StatementSupports, NewestLevel()+1
	with := func(last ...Request) Request { return w.levelRequest(append(three[:3:3], last...)...) }
	valid, forged := with(w.statements(confirms, 3)...), w.signedBy(2, confirms.Request(w.signer(3).Public()))
	longer, strangers := valid, LevelRequest(w.signer(outsider).Public(), w.statements(confirms, 0, 1, 2, 3))
	longer.Number++
	operation, noBatch := confirms.Request(w.signer(3).Public()), valid
	operation.Session, noBatch.Op = SessionID{Seq: 1}, valid.Op[1:]
	for name, c := range map[string]struct {
		r    Request
		want error
	}{
		"all members":                   {valid, nil},
		"a quorum that goes on alone":   {w.levelRequest(w.statements(alone, 0, 1, 3)...), nil},
		"a quorum":                      {with(), ErrForm},
		"a quorum, of which two alone":  {w.levelRequest(append(three[:1:1], w.statements(alone, 1, 2)...)...), ErrForm},
		"one member twice":              {with(three[2]), ErrForm},
		"a stranger":                    {with(w.statements(confirms, outsider)...), ErrForm},
		"support without confirmation":  {with(w.statements(supports, 3)...), ErrForm},
		"different levels":              {w.levelRequest(append(w.statements(second, 0), w.statements(confirms, 1, 2, 3)...)...), ErrForm},
		"an unknown level":              {w.levelRequest(w.statements(second, 0, 1, 2, 3)...), ErrBatch},
		"a forged confirmation":         {with(forged), ErrSignature},
		"a level request inside":        {with(valid), ErrForm},
		"beyond its confirmations":      {w.signedBy(0, longer), ErrForm},
		"an operation that looks alike": {with(w.signedBy(3, operation)), ErrForm},
		"no batch of confirmations":     {w.signedBy(0, noBatch), ErrBatch},
		"submitted by a stranger":       {w.signedBy(outsider, strangers), ErrForm},
	} {
		_, err := w.validator.Verify(memberID(1), requestsOf(c.r))
		require.ErrorIs(t, err, c.want, name)
	}
	small := newFixtureOf(t, Digest{1}, 0, true, Limits{OpBytes: 1, PayloadBytes: 600}, 1, 1, 1, 1)
	_, err := small.validator.Verify(memberID(1), requestsOf(valid))
	require.ErrorIs(t, err, ErrForm, "no primary could put it into a valid block")
}

// A block begins a level only under a header that older programs refuse, and only in time (spec F3, F4).
func TestBlockThatBeginsALevel(t *testing.T) {
	w := newFixture(t, 1, 1, 1, 1)
	level := w.levelRequest(w.statements(confirms, 0, 1, 2, 3)...)
	check := func(kind PayloadKind, seq Seq, list ...Request) error {
		h, raw := &Header{Seq: seq, PayloadKind: kind}, AppendBatch(nil, list)
		h.SetPayload(raw)
		_, err := w.validator.Payload(h, raw)
		return err
	}
	require.NoError(t, check(PayloadBatch+1, 20, w.request(0, 1), level))
	require.ErrorIs(t, check(PayloadBatch+1, 21, w.request(0, 1), level), ErrForm, "the confirmations have lapsed")
	require.ErrorIs(t, check(PayloadBatch, 20, level), ErrForm)
	require.ErrorIs(t, check(PayloadBatch+1, 20, w.request(0, 1)), ErrForm)
	require.NoError(t, check(PayloadBatch, 21, w.statements(confirms, 0, 1, 2, 3)...), "statements alone begin nothing")
}

// A request needs every level that its block's header names, except the one that it begins (spec F4, F5).
func TestOnlyALevelRequestGetsAheadOfTheLevel(t *testing.T) {
	for kind := range RequestQuery + 1 {
		for _, awaited := range []uint64{1, 2, 3} {
			p := Payload{Requests: []Request{{Type: kind, Awaited: awaited}}}
			want := uint32(p.Kind() - PayloadBatch)
			if kind == RequestLevel {
				want--
			}
			require.Equal(t, want, p.Requests[0].MinLevel(), "type %d", kind)
		}
	}
}

func TestLevelIsPartOfTheCluster(t *testing.T) {
	g := Genesis{Interval: 1, Members: []Member{{Power: 1}}}
	before, _, err := g.Cluster()
	require.NoError(t, err)
	g.Level = FoundingLevel
	after, _, err := g.Cluster()
	require.NoError(t, err)
	require.NotEqual(t, before, after)
	g.Level++
	_, _, err = g.Cluster()
	require.ErrorContains(t, err, "upgrade the program")
}

// A request carries a statement only in exactly the form that Statement.Request gives it (spec F2, X11).
func TestFormOfAStatement(t *testing.T) {
	for _, kind := range []StatementKind{StatementSupports, StatementConfirms, StatementTick} {
		s := Statement{Kind: kind, Level: 1, Alone: true, Number: 20}
		valid := s.Request(PublicKey{1})
		parsed, ok := valid.Statement()
		require.True(t, ok)
		require.Equal(t, s, parsed)

		for name, alter := range map[string]func(*Request){
			"another type":           func(r *Request) { r.Type = RequestBundle },
			"a session of a block":   func(r *Request) { r.Session.Seq++ },
			"an ordinary position":   func(r *Request) { r.Session.Pos = 0 },
			"another kind's session": func(r *Request) { r.Session.Pos ^= 1 },
			"no operation":           func(r *Request) { r.Op = nil },
			"a longer operation":     func(r *Request) { r.Op = append(r.Op, 0) },
			"kind 0":                 func(r *Request) { r.Op = []byte{0} },
			"an unknown kind":        func(r *Request) { r.Op = []byte{byte(StatementTick) + 1} },
			"a level above 32 bits":  func(r *Request) { r.Awaited += 1 << 32 },
		} {
			r := valid
			alter(&r)

			_, ok := r.Statement()

			require.False(t, ok, "kind %d: %s", kind, name)
		}
	}
}

// A request is identified by session and number, so no other statement may share the session of a tick (spec T1).
func TestTicksHaveTheirOwnSession(t *testing.T) {
	tick := Statement{Kind: StatementTick}.Request(PublicKey{})
	for _, kind := range []StatementKind{StatementSupports, StatementConfirms} {
		other := Statement{Kind: kind}.Request(PublicKey{})
		require.NotEqual(t, tick.Session, other.Session)
	}
}
