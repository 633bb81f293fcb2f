package reads

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// network plays the members of a fixture. Member 0 is faulty and answers at once. The others have fixed delays that
// differ widely, lose a few messages, and lag. The answer to a query is the query and the block.
type network struct {
	*fixture
	rnd      *rand.Rand
	delays   []clock.Duration
	inFlight []delivery
	decided  message.Seq
}

type delivery struct {
	at     clock.Instant
	member int
	m      *message.Answers
}

func (n *network) answer(member int, m *message.Read) *message.Answers {
	a := &message.Answers{ID: m.ID, Seq: n.decided, Ordered: n.orders}
	if m.Stale {
		a.Seq = max(n.decided-message.Seq(n.rnd.IntN(2)), min(m.AtLeast, n.decided))
	}
	state := a.Seq
	if member == 0 {
		state, a.Seq = message.Seq(n.rnd.IntN(int(n.decided)+2)), []message.Seq{0, n.decided, 1 << 60}[n.rnd.IntN(3)]
	}
	a.List = Evaluate(m.Queries, func(q []byte) []byte { return Encode(fmt.Appendf(nil, "%s%d", q, state), nil) }, func() bool { return n.rnd.IntN(8) > 0 })
	return a
}

// step sends what is due and handles the next event. It returns false if there is none.
func (n *network) step(t *testing.T) bool {
	out := n.Output(n.now)
	for _, p := range out.Send {
		for i, asked := range p.To {
			if asked && n.rnd.IntN(20) > 0 {
				n.inFlight = append(n.inFlight, delivery{n.now.Add(n.delays[i]), i, n.answer(i, p.Read)})
			}
		}
	}
	require.True(t, out.Next.IsZero() || out.Next.After(n.now), "the driver would spin")
	slices.SortStableFunc(n.inFlight, func(a, b delivery) int { return int(a.at.Sub(b.at)) })
	if len(n.inFlight) == 0 || !out.Next.IsZero() && out.Next.Before(n.inFlight[0].at) {
		n.now = out.Next
		return !out.Next.IsZero()
	}
	d := n.inFlight[0]
	n.now, n.inFlight = d.at, n.inFlight[1:]
	n.Hear(d.member, d.m, n.now)
	return true
}

// With a faulty member and random delays, every read ends exactly once after the writes have ceased, within a bounded
// number of steps. Its answer is a correct member's, and no older than the client has seen (spec Q1, Q3, Q5).
func TestReaderAgainstFaultyMember(t *testing.T) {
	for seed := range longtest.Pick[uint64](100, 500) {
		powers := [][]uint64{{1, 1, 1, 1}, {2, 1, 1, 3}, {1, 1, 1, 1, 1, 0}}[seed%3]
		n := &network{fixture: newFixture(t, powers...), rnd: rand.New(rand.NewPCG(seed, 1)), delays: []clock.Duration{0}, decided: 1}
		for range powers[1:] {
			n.delays = append(n.delays, 100*clock.Microsecond<<n.rnd.IntN(13))
		}
		n.orders = seed%4 == 0
		n.cfg.Ended = func(x *Read) {
			n.ended++
			if x.Outcome() == Answered {
				require.Equal(t, string(x.Query), string(x.Answer()[1:4]), "seed %d", seed)
				state, err := strconv.ParseUint(string(x.Answer()[4:]), 10, 64)
				require.NoError(t, err)
				require.True(t, slices.IsSorted([]message.Seq{x.Tag.(message.Seq), message.Seq(state), n.Seen(), n.decided}), "seed %d", seed)
			}
		}
		const reads = 30
		for i := range reads {
			x := Read{Query: fmt.Appendf(nil, "%03d", i), Tag: n.decided}
			if n.rnd.IntN(2) == 0 {
				x.Stale, x.AtLeast, x.Tag = true, n.Seen(), n.Seen()
			}
			begun := n.submit(x)
			for k := n.rnd.IntN(6); k > 0 && n.ended <= i; k-- {
				n.decided += message.Seq(n.rnd.IntN(4) / 3)
				n.step(t)
			}
			if n.rnd.IntN(10) == 0 {
				n.Cancel(begun)
			}
		}
		for steps := 0; n.step(t); steps++ {
			require.Less(t, steps, 3000, "seed %d: a read does not end", seed)
		}
		require.Equal(t, reads, n.ended, "seed %d", seed)
	}
}

// A stale read ends although the faulty member and one correct member always answer long before the others (spec Q3).
func TestDistantMemberIsHeard(t *testing.T) {
	f := newFixture(t, 1, 1, 1, 1)
	x := f.submit(Read{Stale: true})
	for range 20 {
		m := f.next()
		f.round(m, "xa  ")
		if arrival := f.now.Add(2 * timeout); f.Output(f.now).Next.After(arrival) {
			f.now = arrival
			f.round(m, "  a ")
			break
		}
	}
	require.Equal(t, Answered, x.Outcome())
}
