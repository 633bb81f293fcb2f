package reads

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

const hop = 10 * clock.Millisecond

// library plays members that all have the same page. A member with a fault changes its answer, and sends nothing for nil.
type library struct {
	*fixture

	page     []byte
	delays   []clock.Duration
	faults   map[int]func(m *message.Read, answer []byte) []byte
	inFlight []delivery

	computed, bodies int
}

func newLibrary(t *testing.T, members, pageBytes int) *library {
	return &library{
		fixture: newFixture(t, slices.Repeat([]uint64{1}, members)...),
		page:    Encode(bytes.Repeat([]byte{'p'}, pageBytes), nil),
		delays:  slices.Repeat([]clock.Duration{hop}, members),
		faults:  map[int]func(*message.Read, []byte) []byte{},
	}
}

func (l *library) serve(member int, m *message.Read) {
	answer := l.page
	if m.Hashes {
		answer = Abridge(answer)
	}
	if fault := l.faults[member]; fault != nil {
		answer = fault(m, answer)
	}
	if answer == nil {
		return
	}
	l.computed += len(m.Queries)
	if len(answer) > shortBytes {
		l.bodies += len(m.Queries)
	}
	a := &message.Answers{ID: m.ID, Ordered: true, List: slices.Repeat([][]byte{answer}, len(m.Queries))}
	l.inFlight = append(l.inFlight, delivery{l.now.Add(l.delays[member]), member, a})
	slices.SortStableFunc(l.inFlight, func(a, b delivery) int { return int(a.at.Sub(b.at)) })
}

func (l *library) step() {
	out := l.Output(l.now)
	for _, p := range out.Send {
		for member, asked := range p.To {
			if asked {
				l.serve(member, p.Read)
			}
		}
	}
	if len(l.inFlight) == 0 || out.Next.Before(l.inFlight[0].at) {
		l.now = out.Next
		return
	}
	d := l.inFlight[0]
	l.now, l.inFlight = d.at, l.inFlight[1:]
	l.Hear(d.member, d.m, l.now)
}

// read makes reads one after the other, and returns the latencies of those that took more than a hop.
func (l *library) read(t *testing.T, n int) (delayed []clock.Duration) {
	l.computed, l.bodies = 0, 0
	for range n {
		began, x := l.now, l.submit(Read{})
		for x.Outcome() == Open {
			l.step()
		}
		require.Equal(t, Answered, x.Outcome())
		require.Equal(t, l.page, x.Answer())
		if took := l.now.Sub(began); took > hop {
			delayed = append(delayed, took)
		}
	}
	return delayed
}

// Only a quorum computes a page, and one member sends it. Short answers come from everybody (spec Q6).
func TestCostOfLongAnswers(t *testing.T) {
	for _, c := range []struct{ members, bytes, computed, bodies int }{
		{4, shortBytes - 1, 4, 0}, {4, shortBytes, 4, 1}, {4, 25_000, 3, 1}, {7, 25_000, 5, 1},
	} {
		l := newLibrary(t, c.members, c.bytes)
		l.read(t, 3)

		require.Empty(t, l.read(t, 100))
		require.Equal(t, 100*c.computed, l.computed, "%+v", c)
		require.Equal(t, 100*c.bodies, l.bodies, "%+v", c)
	}
}

// Wherever a faulty member stands in the ranking, it costs at most one short delay (spec Q6).
func TestFaultyMemberIsPassedOver(t *testing.T) {
	for name, fault := range map[string]func(*message.Read, []byte) []byte{
		"silent":       func(*message.Read, []byte) []byte { return nil },
		"no body":      func(_ *message.Read, answer []byte) []byte { return Abridge(answer) },
		"wrong answer": func(_ *message.Read, answer []byte) []byte { return slices.Concat(answer[:5], []byte("x"), answer[6:]) },
	} {
		for _, size := range []int{1000, 25_000} {
			for member := range 4 {
				t.Run(fmt.Sprint(name, size, member), func(t *testing.T) {
					l := newLibrary(t, 4, size)
					l.read(t, 3)
					l.faults[member] = fault

					delayed := l.read(t, 100)

					require.LessOrEqual(t, len(delayed), 1)
					require.LessOrEqual(t, slices.Max(append(delayed, 0)), 3*hop)
					require.Less(t, l.bodies, 106)
				})
			}
		}
	}
}

// A member that is slow, but never late enough for the spares, loses its place in the next race (spec Q6).
func TestSlowMemberLosesARace(t *testing.T) {
	for member := range 4 {
		l := newLibrary(t, 4, 25_000)
		l.read(t, 3)
		l.delays[member] = hop * 3 / 2

		l.read(t, raceEvery)

		require.Empty(t, l.read(t, 2*raceEvery))
	}
}

// A client that has had only short answers sends one READ to all. From its first long answer on, it asks for hashes, also on new
// links (spec Q6).
func TestHashesAreAskedForAfterALongAnswer(t *testing.T) {
	l := newLibrary(t, 4, shortBytes-1)
	forHashes := 0
	for member := range 4 {
		l.faults[member] = func(m *message.Read, answer []byte) []byte {
			if m.Hashes {
				forHashes++
			}
			return answer
		}
	}

	l.read(t, 3)
	l.page = Encode(make([]byte, shortBytes), nil)
	l.read(t, 1)
	require.Zero(t, forHashes)

	for member := range 4 {
		l.LinkUp(member)
	}
	l.read(t, 1)
	require.Equal(t, 3, forHashes)
	require.Equal(t, 1, l.bodies)
}

// Members whose queues vary seldom have the spares asked, and the longer wait ends with the load (spec Q6).
func TestSparesRestUnderLoad(t *testing.T) {
	l := newLibrary(t, 4, 25_000)
	rng := rand.New(rand.NewPCG(1, 2))
	computed := 0
	for range 1000 {
		for member := range l.delays {
			l.delays[member] = clock.Duration(rng.Int64N(int64(4 * hop)))
		}
		l.read(t, 1)
		computed += l.computed
	}
	require.Less(t, computed, 3100)

	l.delays = slices.Repeat([]clock.Duration{hop}, 4)
	l.read(t, 30)
	l.faults[l.ranking[0]] = func(*message.Read, []byte) []byte { return nil }
	require.Equal(t, []clock.Duration{3 * hop}, l.read(t, 10))
}

// If nobody responds, the spares are asked with the first retransmission (spec Q3, Q6).
func TestStalledReadAsksSpares(t *testing.T) {
	l := newLibrary(t, 4, 25_000)
	l.read(t, 3)
	x := l.submit(Read{})
	l.Output(l.now)

	asked := make([]bool, 4)
	for _, p := range l.Output(l.now.Add(timeout)).Send {
		for i := range asked {
			asked[i] = asked[i] || p.To[i]
		}
	}

	require.NotContains(t, asked, false)
	require.Equal(t, Open, x.Outcome())
}

// A round that fails costs the sender its place only if it alone was asked for a body that is still missing (spec Q6).
func TestSenderIsDemotedOnlyForAMissingBody(t *testing.T) {
	body := Encode(make([]byte, shortBytes), nil)
	hash := Abridge(body)
	for name, tc := range map[string]struct {
		sender []byte
		rounds int
		want   []int
	}{
		"late body":                 {body, 1, []int{0, 1, 2, 3}},
		"no body":                   {hash, 1, []int{1, 2, 3, 0}},
		"all were asked for bodies": {hash, 2, []int{1, 2, 3, 0}},
	} {
		f := newFixture(t, 1, 1, 1, 1)
		f.submit(Read{})
		f.submit(Read{}) // its answers differ, so that each round fails
		m := f.next()

		for range tc.rounds {
			for member, answer := range slices.Backward([][]byte{tc.sender, hash, hash, hash}) {
				f.Hear(member, &message.Answers{ID: m.ID, List: [][]byte{answer, Encode([]byte{byte(member)}, nil)}}, f.now)
			}
			m = f.next()
		}

		require.Equal(t, tc.want, f.ranking, name)
	}
}

// After one long answer, a client asks for hashes even if short answers have followed (spec Q6).
func TestLongAnswerIsRemembered(t *testing.T) {
	l := newLibrary(t, 4, shortBytes)
	l.read(t, 1)
	l.page = Encode(nil, nil)
	l.read(t, 1)

	l.submit(Read{})

	sent := l.Output(l.now).Send
	require.Len(t, sent, 2)
	require.True(t, sent[1].Read.Hashes)
}
