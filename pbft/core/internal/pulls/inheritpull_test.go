package pulls

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/ranges"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// heir is member 1 of four. It lacks the blocks of a PC of view 0, and holder answers its pulls for all peers.
type heir struct {
	*replica
	holder *replica
	cert   *message.PrepareCert
}

type sentPull struct {
	*message.Fetch
	to int
}

func (p sentPull) isRange() bool { return p.From.Chain == message.Digest{} }

// newHeir returns an heir of so many blocks, two of which make a range. The given members claim to have them.
func newHeir(t *testing.T, blocks int, claimants ...int) *heir {
	h := &heir{replica: newReplica(t, 4, 1), holder: newBackup(t)}
	m, end := h.host.Chain(h.Root, blocks, answerLeast/2)
	h.holder.host.Learn(m)
	h.cert = h.host.FirstViewCert(end)
	for _, i := range claimants {
		h.peers.OnStatus(i, &message.Status{Tip: end.Seq})
	}
	return h
}

// inherit enters a view whose base is the PC, and returns the first pulls of ranges.
func (h *heir) inherit() []sentPull {
	h.host.EnterAt(2, h.cert)
	h.pullInherited()
	return h.takePulls()
}

// inheritHeaders is like inherit, but answers the pull of headers and returns those that follow.
func (h *heir) inheritHeaders() []sentPull { return h.answerAll(h.inherit()) }

// lead makes the heir the primary of the target view, to which only member 3 reports the PC.
func (h *heir) lead() {
	h.Actions.Leave(1, nil)
	h.host.Receive(3, h.cert)
}

// pullsAfter lets time pass, and returns the pulls that are then due.
func (h *heir) pullsAfter(d clock.Duration) []sentPull {
	h.planPulls()
	h.Now = h.Now.Add(d)
	h.pull()
	return h.takePulls()
}

func (h *heir) takePulls() (list []sentPull) {
	for _, o := range h.takeSent() {
		if m, ok := o.Msg.(*message.Fetch); ok {
			list = append(list, sentPull{m, int(o.To)})
		}
	}
	return list
}

// serve has the holder get a pull so many times in one turn, and returns its answers.
func (h *heir) serve(pull *message.Fetch, times int) []kernel.Outgoing {
	h.holder.takeSent()
	h.holder.resetServed()
	for range times {
		h.holder.OnFetch(h.Self, pull)
	}
	return h.holder.takeSent()
}

func (h *heir) answerTo(p sentPull) *message.Blocks {
	return h.serve(p.Fetch, 1)[0].Msg.(*message.Blocks)
}

// answerAll plays one round trip, and returns the pulls that the answers cause.
func (h *heir) answerAll(list []sentPull) []sentPull {
	for _, p := range list {
		h.deliver(p.to, h.answerTo(p))
	}
	return h.takePulls()
}

// Spec N9: a full window takes two round trips for its headers and four for its bodies, each of which comes once.
func TestInheritedWindowTakesFewRoundTrips(t *testing.T) {
	h := newHeir(t, 256, 0, 2, 3)
	list := h.inherit()

	for range 6 {
		list = h.answerAll(list)
	}

	require.Empty(t, list)
	require.EqualValues(t, 256, h.Held())
	require.EqualValues(t, 256, h.Stats.Pulled)
}

// Spec N9: ranges are pulled only for a long inheritance within the window, and from a member that claims it.
func TestWhenInheritedRangesArePulled(t *testing.T) {
	for name, tc := range map[string]struct {
		base, tip, decided message.Seq
		pulls              int
	}{
		"nine blocks":       {9, 9, 0, 1},
		"eight blocks":      {8, 8, 0, 0},
		"decided elsewhere": {9, 9, 1, 0},
		"not claimed":       {9, 8, 0, 0},
		"above the window":  {257, 257, 0, 0},
	} {
		h := newHeir(t, 1)
		h.cert = h.host.FirstViewCert(message.Point{Seq: tc.base, Chain: h.cert.Chain})
		status := &message.Status{Tip: tc.tip, Decided: tc.decided}
		h.peers.OnStatus(2, status)
		h.peers.OnStatus(3, status)

		require.Len(t, h.inherit(), tc.pulls, name)
	}
}

// Spec N9: the window of prefetching bounds the outstanding pulls.
func TestInheritedPullsAreBounded(t *testing.T) {
	h := newHeir(t, 128, 0, 2, 3)

	require.Len(t, h.inheritHeaders(), pullsFirst)
}

// Spec N9, D1: a false answer is dropped, and leaves its pull to time out.
func TestFalseInheritedAnswers(t *testing.T) {
	for name, falsify := range map[string]func(*message.Blocks){
		"another block":  func(m *message.Blocks) { m.Blocks[1].Header.View++ },
		"another parent": func(m *message.Blocks) { m.From.Chain[0]++ },
		"no link":        func(m *message.Blocks) { m.Blocks = m.Blocks[:1] },
		"no blocks":      func(m *message.Blocks) { m.Blocks = nil },
		"no first body":  func(m *message.Blocks) { omitBody(m, 1) },
		"a higher start": func(m *message.Blocks) {
			m.From = topOf(&message.Blocks{From: m.From, Blocks: m.Blocks[:1]})
			m.Blocks = m.Blocks[1:]
		},
	} {
		h := newHeir(t, 10, 3)
		list := h.inheritHeaders()
		m := h.answerTo(list[0])
		falsify(m)

		h.deliver(3, m)

		require.EqualValues(t, 1, h.Stats.Drops[kernel.DropUnasked], name)
		require.Equal(t, len(list), countOpen(h.prefetch.pullsTo(3)), name)
		require.Equal(t, 10, h.host.Kernel.Footprint().Blocks, name)
	}
}

// Spec D1: only the member that was asked can answer, and only once, however late.
func TestInheritedAnswerCountsOnce(t *testing.T) {
	h := newHeir(t, 10, 3)
	m := h.answerTo(h.inheritHeaders()[0])
	h.Now = h.Now.Add(60 * clock.Second)

	h.deliver(2, m)
	h.deliver(3, m)
	h.deliver(3, m)

	require.EqualValues(t, 2, h.Held())
	require.EqualValues(t, 2, h.Stats.Drops[kernel.DropUnasked])
}

// Spec N9: the rest of a partial answer is pulled at once, and nothing else is pulled twice.
func TestRestOfAnInheritedRange(t *testing.T) {
	h := newHeir(t, 10, 2, 3)
	first := h.inheritHeaders()[:1]
	h.holder.cfg.AnswerBytes = 1

	rest := h.answerAll(first)

	require.Len(t, rest, 1)
	require.EqualValues(t, 1, rest[0].From.Seq)
	require.EqualValues(t, 2, rest[0].Want.Seq)
}

// Spec N9: the range of a member that claims the blocks and does not answer goes to another one after its timeout.
func TestFalseClaimOfInheritedBlocks(t *testing.T) {
	h := newHeir(t, 10, 0, 3)
	ignored := h.inherit()[0]
	require.Equal(t, 0, ignored.to)

	list := h.pullsAfter(clock.Second)

	require.Contains(t, list, sentPull{ignored.Fetch, 3})
}

// Spec V3, D1: a new primary pulls ranges of a reported PC. They lie off its chain, and a flood must not displace them.
func TestRangesOfAReportedCert(t *testing.T) {
	h := newHeir(t, 16, 3)
	h.lead()
	headers := h.pullsAfter(0)[:1]

	bodies := h.answerAll(headers)
	h.answerAll(bodies)

	require.Len(t, bodies, 8)
	require.True(t, h.BlocksAvailable(h.cert))
	require.Zero(t, h.host.Kernel.Footprint().Loose)
}

// Spec V3, N9: if a member ignores pulls of ranges, each of its ordinary answers must be progress.
func TestReportedCertWithoutRanges(t *testing.T) {
	h := newHeir(t, 10, 3)
	h.holder.cfg.AnswerBytes = 1
	h.lead()

	for range 10 {
		for _, p := range h.pullsAfter(clock.Second) {
			if !p.isRange() {
				h.deliver(p.to, h.answerTo(p))
			}
		}
	}

	require.True(t, h.BlocksAvailable(h.cert))
}

// Spec N9: an answer that arrives after a later view has abandoned its blocks causes no further pulls.
func TestAbandonedInheritance(t *testing.T) {
	h := newHeir(t, 10, 3)
	list := h.inherit()
	h.host.Enter(3)

	require.Empty(t, h.answerAll(list))
	require.Zero(t, h.Top())
}

// Spec D2: the ranges of one turn end at the size of one answer, and an impossible range gets none.
func TestServedRangesAreBounded(t *testing.T) {
	h := newHeir(t, 8)
	end := h.cert.Point()
	for name, tc := range map[string]struct {
		pull    message.Fetch
		answers int
	}{
		"half an answer": {message.Fetch{Want: end, Bodies: true}, 2},
		"headers":        {message.Fetch{Want: end}, ranges.PerMember},
		"an empty range": {message.Fetch{From: message.Point{Seq: 8}, Want: end}, 0},
		"a false seq":    {message.Fetch{Want: message.Point{Seq: 7, Chain: end.Chain}}, 0},
	} {
		answers := h.serve(&tc.pull, 2*ranges.PerMember)

		require.Len(t, answers, tc.answers, name)
	}
}

// Spec N9, D2: a range comes with the primary's PREPARE, and does not replace another answer in the queue.
func TestFormOfAServedRange(t *testing.T) {
	h := newHeir(t, 10, 3)
	h.holder.host.PrepareBy(h.cert.Point(), 0)

	answer := h.serve(h.inherit()[0].Fetch, 1)[0]

	require.NotNil(t, answer.Msg.(*message.Blocks).Prepare)
	require.False(t, answer.Copy)
}

// Spec D2: however many headers a peer asks for, an answer has at most AnswerBlocks, and links for the others.
func TestServedHeadersAreBounded(t *testing.T) {
	h := newHeir(t, AnswerBlocks+2)

	m := h.answerTo(sentPull{Fetch: &message.Fetch{Want: h.cert.Point()}})

	require.Len(t, m.Blocks, AnswerBlocks)
	require.Equal(t, h.cert.Point(), topOf(m))
}
