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
