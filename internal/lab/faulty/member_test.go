package faulty

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

func TestParseExplainsErrors(t *testing.T) {
	for text, want := range map[string]string{
		"rust":                  `no parameter "rust"`,
		"mute,":                 `no parameter ""`,
		"mute,mute":             "given twice",
		"mute=no":               "takes no value",
		"votes":                 "want omit, or a delay",
		"votes=-1ns":            "want omit, or a delay",
		"own=10001":             "from 0 to 10000",
		"size=100":              "set own or invented",
		"cover=5,flood-overdue": "set own or invented",
		"large=5":               "set cover, fill, frame or overload",
		"ramp=5,direct=omit":    "remove one of them",
		"replicas=":             "such as 1 or 1+2",
		"replicas=1+1":          "different replicas",
		"replicas=7":            "want 0 to 6",
		"replicas=1+2+3":        "exceed f = 2",
	} {
		_, err := Parse(text, 7)
		require.ErrorContains(t, err, want, text)
	}
}

// A search prints its candidates as text, which must describe the same members.
func TestCandidatesSurviveTheirText(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	m := Random(rng, 7)
	for range 500 {
		m = Vary(rng, 7, m, Random(rng, 7))

		parsed, err := Parse(m.String(), 7)

		require.NoError(t, err)
		require.Equal(t, m, parsed)
	}
}

// The help of bench is the reference for the parameters.
func TestHelpDescribesEveryParameter(t *testing.T) {
	for _, p := range new(Member).parameters() {
		require.Regexp(t, `(?m)^  `+p.name+`(=\S+)? +\w`, Help())
	}
}

func TestConsecutivePrimariesWrapAround(t *testing.T) {
	require.Equal(t, 2, (&Member{Replicas: []int{0, 6}}).Consecutive(7))
	require.Equal(t, 1, (&Member{Replicas: []int{0, 5}}).Consecutive(7))
}

func TestIntakeDelaysByRoute(t *testing.T) {
	in := Intake{Member: &Member{Direct: 1, Forwarded: 2, Overdue: 3, Client: Omit}}
	victim := message.Request{Client: message.PublicKey{1}}
	other := message.Request{Client: message.PublicKey{2}}
	one := []message.Request{other}

	require.Empty(t, in.Split(&message.Requests{List: []message.Request{victim}}, true))
	require.Equal(t, []Part{{&message.Requests{List: one}, 1}}, in.Split(&message.Requests{List: one}, true))
	require.Equal(t,
		[]Part{{&message.Requests{List: one, Overdue: true}, 3}, {&message.Requests{List: one}, 2}},
		in.Split(&message.Requests{List: []message.Request{other, victim, other}, Overdue: true}, false))
}

func TestRoundsGiveEachPrimaryOneTurn(t *testing.T) {
	r := Rounds{Replicas: 4}
	var s Sample
	for ; s.View < 11; s.View++ {
		r.Observe(s)
		s.At += time.Second
		if s.View%4 != 1 {
			s.Done += 100
		}
	}
	rate, rounds, _ := r.Rate()
	require.Equal(t, 2, rounds)
	require.Equal(t, 75.0, rate)

	s.At = 100 * time.Second
	r.Observe(s)

	rate, rounds, _ = r.Rate()
	require.Zero(t, rounds, "earlier rounds must not hide a primary that stays")
	require.Equal(t, 8.0, rate)
}

func TestKnownAttacksUseAllFaultyMembers(t *testing.T) {
	for _, m := range Known(10) {
		require.NoError(t, m.validate(10))
		require.Equal(t, 3, m.Consecutive(10))
	}
}
