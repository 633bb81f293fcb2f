package caller

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// outcomesOf returns the outcome of each operation of a settled call.
func outcomesOf(x *Call) (list []string) {
	for _, o := range x.ops {
		result, err := o.Outcome()
		var all *DifferError
		switch {
		case errors.As(err, &all):
			list = append(list, fmt.Sprint("differ ", len(all.Results)))
		case errors.Is(err, ErrResultTooLong):
			list = append(list, "too long")
		case err != nil:
			list = append(list, err.Error())
		default:
			list = append(list, string(result))
		}
	}
	return list
}

// In a bundle, only the operation whose results differ fails, and its error shows them.
func TestResultsThatDiffer(t *testing.T) {
	b, x := bundled(t, "a", "clock", "c")
	for range 2 {
		require.False(t, isSettled(x))
		b.turn()
		for i := range 4 {
			b.answer(i, part(x, 0, "a", fmt.Sprint("now ", i), "c"))
		}
	}
	require.Equal(t, []string{"a", "differ 4", "c"}, outcomesOf(x))
	_, err := x.ops[1].Outcome()
	require.ErrorIs(t, err, ErrForgotten)
	require.NotErrorAs(t, err, new(*UnknownError))
	var all *DifferError
	require.ErrorAs(t, err, &all)
	require.Equal(t, []Result{
		{10, 5, []byte("now 0")}, {11, 5, []byte("now 1")}, {12, 5, []byte("now 2")}, {13, 5, []byte("now 3")},
	}, all.Results)
	require.EqualValues(t, 2, b.stats.Done)
	require.Equal(t, 1, b.numberedOps, "the one before")
}

// A stale read must reflect a bundle in which the members agree only that one result is too long.
func TestSeenAfterResultsThatDiffer(t *testing.T) {
	b, x := bundled(t, "clock", "long")
	long := part(x, 1, string(make([]byte, 1000)))
	long.Cut()
	for range 2 {
		b.turn()
		for i := range 4 {
			b.answer(i, part(x, 0, fmt.Sprint("now ", i)))
		}
	}
	require.Zero(t, b.Seen())

	b.answer(0, long)
	b.answer(1, long)

	require.Equal(t, []string{"differ 4", "too long"}, outcomesOf(x))
	require.Equal(t, long.Seq, b.Seen())
}

// Results of different lengths may come in parts that begin at different operations.
func TestPartsThatDiffer(t *testing.T) {
	b, x := bundled(t, "a", "b", "c", "d")
	for range 2 {
		b.turn()
		b.answer(0, part(x, 0, "a", "b", "0"))
		b.answer(1, part(x, 0, "a", "b"))
		b.answer(1, part(x, 2, "11", "d"))
		b.answer(2, part(x, 0, "a"))
		b.answer(2, part(x, 1, "b", "222"))
		b.answer(3, part(x, 0, "a"))
		b.answer(3, part(x, 1, "b", "3333", "d"))
	}
	require.Equal(t, []string{"a", "b", "differ 4", "d"}, outcomesOf(x))
}

// If correct members already disagree, the client does not wait indefinitely for a silent one.
func TestResultsThatDifferWithSilentMember(t *testing.T) {
	b, x := opened(t, config(1, 1, 1, 1))
	for range 2 {
		for i := range 3 {
			require.False(t, isSettled(x))
			b.answer(i, done(x, fmt.Sprint(i)))
		}
		b.pass(b.next().Sub(b.now))
		b.turn()
	}
	require.Equal(t, []string{"differ 3"}, outcomesOf(x))
	require.Zero(t, b.flow.inFlight)
}

// A result that is too long fails only its own operation.
func TestResultsThatAreTooLong(t *testing.T) {
	b, x := bundled(t, "a", "b", "c")
	long := part(x, 1, string(make([]byte, 1000)))
	long.Cut()
	b.answer(3, part(x, 0, "a"))
	b.answer(2, part(x, 0, "a"))
	b.turn()
	b.answer(3, long)
	b.answer(1, coded(x, message.ReplyForgotten)) // forged
	b.answer(2, long)
	require.Equal(t, 2, x.firstMissing())
	b.answer(2, part(x, 2, "c"))
	b.answer(3, part(x, 2, "c"))
	require.Equal(t, []string{"a", "too long", "c"}, outcomesOf(x))
	_, err := x.ops[1].Outcome()
	require.ErrorIs(t, err, ErrForgotten)
	require.ErrorContains(t, err, "1000 bytes")

	y := b.submitted("one")
	b.turn()
	long = done(y, string(make([]byte, 500)))
	long.Cut()
	b.answer(0, long)
	b.answer(1, long)
	require.Equal(t, []string{"too long"}, outcomesOf(y))
}

// Up to f Byzantine members send random replies. They can neither make equal results appear to differ nor block an
// answer. An operation whose results really differ fails, and the others get their results.
func TestResultsThatDifferWithByzantineMembers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		powers := rapid.SampledFrom([][]uint64{{1, 1, 1, 1}, {2, 1, 1, 1, 1, 1}, {1, 1, 1, 1, 1, 1, 1}}).Draw(t, "powers")
		b, _ := opened(t, config(powers...))
		b.cfg.Bundle = 3
		var x *Call
		for range 3 {
			x, _ = b.submit([]byte("op"))
		}
		b.turn()
		byzantine, left := map[int]bool{}, b.members.Quorums().F()
		for _, i := range rapid.Permutation(members(len(powers))).Draw(t, "byzantine") {
			if powers[i] <= left {
				left -= powers[i]
				byzantine[i] = true
			}
		}
		differ := rapid.Bool().Draw(t, "differ")
		say := func(i int) {
			middle := "b"
			if differ {
				middle = fmt.Sprint(i)
			}
			truth := []message.Reply{part(x, 0, "a", middle, "c")}
			if rapid.Bool().Draw(t, "in parts") {
				truth = []message.Reply{part(x, 0, "a", middle), part(x, 2, "c")}
			}
			if byzantine[i] {
				cut := part(x, 1, "lie")
				cut.Cut()
				truth = []message.Reply{rapid.SampledFrom([]message.Reply{
					part(x, 0, "lie"), part(x, 1, "lie"), part(x, 0, "a", "lie", "lie"), part(x, 2, "lie"), cut, coded(x, message.ReplyForgotten),
					coded(x, message.ReplyExpired), coded(x, message.ReplyBusy), truth[0],
				}).Draw(t, "lie")}
			}
			for _, r := range truth {
				b.answer(i, r)
			}
		}
		for range 12 {
			for _, i := range rapid.Permutation(members(len(powers))).Draw(t, "order") {
				if !byzantine[i] || rapid.Bool().Draw(t, "speaks") {
					say(i)
				}
			}
			b.pass(max(b.next().Sub(b.now), 0))
			b.turn()
		}
		require.True(t, isSettled(x))
		got := outcomesOf(x)
		require.Equal(t, []string{"a", "c"}, []string{got[0], got[2]})
		if !differ {
			require.Equal(t, "b", got[1])
		}
	})
}

func members(n int) (list []int) {
	for i := range n {
		list = append(list, i)
	}
	return list
}

// diverging returns a bench whose members have disagreed on the second result of a bundle, and are about to be asked
// again.
func diverging(t *testing.T) (*bench, *Call) {
	b, x := alone(t, "a", "clock")
	for member := range 3 {
		b.answer(member, part(x, 0, "a", fmt.Sprint(member)))
	}
	require.NotNil(t, x.answers)
	return b, x
}

// After results have diverged, f+1 equal replies of every kind still have their usual effect (spec X2).
func TestOtherRepliesBesideResultsThatDiffer(t *testing.T) {
	t.Run("too long", func(t *testing.T) {
		b, x := diverging(t)
		long := part(x, 1, string(make([]byte, 1000)))
		long.Cut()

		b.agree(part(x, 0, "a"))
		b.agree(long)

		require.Equal(t, []string{"a", "too long"}, outcomesOf(x))
		require.ErrorContains(t, x.failed[1], "1000 bytes")
	})
	t.Run("postponed", func(t *testing.T) {
		b, x := diverging(t)

		b.agree(postponed(x, message.Postponement{}))

		require.Equal(t, []*Call{x}, b.launched())
	})
	t.Run("expired", func(t *testing.T) {
		b, x := diverging(t)

		b.agree(coded(x, message.ReplyExpired))

		require.ErrorIs(t, x.err, ErrSessionExpired)
	})
}

// After results have diverged, a faulty member can still neither crash the client nor choose the block that it has
// seen. Only that member is blamed (spec D1, Q5).
func TestFaultyMemberBesideResultsThatDiffer(t *testing.T) {
	b, x := diverging(t)
	truncated, forged := part(x, 0, "a", "b"), part(x, 0, "forged", "forged")
	truncated.Result = truncated.Result[:9]
	forged.Seq = 1 << 60

	b.answer(3, truncated)
	b.answer(3, forged)
	b.agree(part(x, 0, "a"))
	b.answer(3, forged)
	require.EqualValues(t, 7, x.Seq())

	require.EqualValues(t, 1, b.reports[3].Malformed)
	require.EqualValues(t, 1, b.reports[3].Disagreed)
	require.Zero(t, b.reports[1].Disagreed+b.reports[2].Disagreed)
}

// A timeout fails an operation only if the members were asked again, and two correct ones disagree.
func TestTimeoutAfterResultsHaveDiverged(t *testing.T) {
	for name, tc := range map[string]struct {
		askedAgain bool
		results    []string
	}{
		"not asked again":    {false, []string{"0", "1", "2"}},
		"one may be correct": {true, []string{"0", "1"}},
	} {
		b, x := diverging(t)
		b.agree(part(x, 0, "a"))
		if tc.askedAgain {
			b.turn()
		}
		for member, result := range tc.results {
			b.answer(member, part(x, 0, "a", result))
		}

		b.pass(b.cfg.RetryMax)
		_, again := b.turn()
		require.Equal(t, []*Call{x}, again, name)

		b.answer(3, part(x, 0, "a", "0"))
		require.Equal(t, []string{"a", "0"}, outcomesOf(x), name)
	}
}
