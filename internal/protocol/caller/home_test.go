package caller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// homeAt returns the configuration of a client that trusts one of four members.
func homeAt(member int) Config {
	cfg := config(1, 1, 1, 1)
	cfg.Home = cfg.Members.At(member).Key
	return cfg
}

// hear passes a reply through the filter that a driver applies.
func (b *bench) hear(member int, r message.Reply) {
	r.Replica = b.members.At(member).ID
	b.Hear(member, &message.Replies{List: []message.Reply{r}}, b.now)
}

// A false result that arrives first is not accepted, even from the primary. The home's result is (spec H5).
func TestOnlyTheHomeIsTrusted(t *testing.T) {
	for faulty := range 3 {
		b, x := opened(t, homeAt(3))
		forged := done(x, "forged")
		b.hear(faulty, forged)
		forged.Replica = b.members.At(3).ID
		b.Hear(faulty, &message.Replies{List: []message.Reply{forged}}, b.now)
		require.False(t, isSettled(x))

		b.hear(3, done(x, "result"))
		require.Equal(t, "result", string(x.results[0]))
		require.EqualValues(t, 1, b.reports[faulty].Disagreed)
	}
}

// The home also answers an ordered query alone, whether or not earlier answers have differed (spec H6).
func TestHomeAnswersOrderedQueries(t *testing.T) {
	for _, differed := range []bool{false, true} {
		b, _ := opened(t, homeAt(3))
		b.queriesDiffer = differed
		o := &Op{Data: []byte("query"), Query: true}
		require.NoError(t, b.Submit(o))
		b.turn()

		b.hear(3, done(o.call, string(message.AppendParts(nil, [][]byte{[]byte("answer")}))))
		require.True(t, isSettled(o.call))
		require.Equal(t, "answer", string(o.call.results[0]))
	}
}

// The home alone cannot fail an operation, change the view or open a session (spec H6).
func TestHomeIsTrustedForResultsOnly(t *testing.T) {
	b, x := opened(t, homeAt(3))
	for code := 1; code < 256; code++ {
		b.hear(3, coded(x, message.ReplyCode(code)))
		require.Equal(t, outstanding, x.state, "code %d", code)
	}
	b.Hear(3, &message.Replies{View: 3}, b.now)
	require.Zero(t, b.view)

	b = b.again()
	b.Open()
	b.turn()
	opening := done(b.opener.call, "")
	opening.Session = session1()
	b.hear(3, opening)
	require.False(t, b.session.live())
	b.hear(0, opening)
	require.True(t, b.session.live())
}

// When the members change under a request, only a voter with the home's key is trusted (spec H8).
func TestTrustFollowsTheKey(t *testing.T) {
	const nobody = -1
	for powers, home := range map[string]int{"-1111": 2, "111-1": nobody, "11101": nobody} {
		for member := range 4 {
			b, x := opened(t, homeAt(3))
			b.change(powers)
			b.hear(member, done(x, "result"))
			require.Equal(t, member == home, isSettled(x), "member %d of %s", member, powers)

			b.hear(0, done(x, "result"))
			b.hear(1, done(x, "result"))
			require.True(t, isSettled(x))
		}
	}
}

// newHomeCrowd returns a client with a home that has chosen its repliers.
func newHomeCrowd(t *testing.T, home int) *crowd {
	cfg := homeAt(home)
	cfg.Prefer = true
	w := &crowd{bench: newBench(t, cfg), executed: map[*Call]bool{}}
	w.run(8)
	return w
}

// Only the home and the primary reply, and no other member can delay a result (spec H7).
func TestHomeIsTheReplier(t *testing.T) {
	for home, want := range [][]int{{0}, {0, 1}, {0, 2}, {0, 3}} {
		require.Equal(t, want, newHomeCrowd(t, home).replying())
	}
	for _, fault := range []conduct{wrong, silent, lateBy(20 * ms), lateBy(clock.Second)} {
		for faulty := range 3 {
			w := newHomeCrowd(t, 3)
			w.conducts[faulty] = fault
			require.Zero(t, delayed(w.run(100), usual))
		}
	}
}

// A home that is silent or lags delays few operations, and is chosen again after it has recovered (spec H7).
func TestFailingHomeIsReplaced(t *testing.T) {
	for _, fault := range []conduct{silent, lateBy(clock.Second)} {
		for home := range 2 {
			w := newHomeCrowd(t, home)
			w.conducts[home] = fault
			require.LessOrEqual(t, delayed(w.run(100), usual), 2)
			require.False(t, w.repliers.members[home].chosen)

			w.conducts[home] = nil
			require.Zero(t, delayed(w.run(2*trialRounds), usual))
			require.Equal(t, home, w.repliers.order[0])
		}
	}
}

// A client does not wait for a home whose link closes under a request (spec H4, H7).
func TestCrashedHomeIsNotAwaited(t *testing.T) {
	for home := range 2 {
		w := newHomeCrowd(t, home)
		w.conducts[home] = silent
		w.after(2*hop, func() { w.LinkDown(home, w.now) })
		require.Zero(t, delayed(w.run(20), usual))
	}
}
