package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// heir is member 1 of four. It lacks the blocks of a PC of view 0, and holder answers its pulls for all peers.
type heir struct {
	*Core
	holder *Core
	cert   *message.PrepareCert
}

type sentPull struct {
	*message.Fetch
	to int
}

func (p sentPull) isRange() bool { return p.From.Chain == message.Digest{} }

// newHeir returns an heir of so many blocks, two of which make a range. The given members claim to have them.
func newHeir(t *testing.T, blocks int, claimants ...int) *heir {
	h := &heir{Core: rated(t, 4, 1), holder: rated(t, 4, 3)}
	payload := &message.Payload{Raw: make([]byte, answerLeast/2)}
	at := h.decided
	for range blocks {
		n := h.holder.learn(at.Chain, &message.Header{Seq: at.Seq + 1, PayloadSize: answerLeast / 2})
		h.holder.setPayload(n, payload)
		at = n.point
	}
	h.cert = &message.PrepareCert{Seq: at.Seq, Chain: at.Chain}
	for _, i := range claimants {
		h.peers[i].status.Tip = at.Seq
	}
	return h
}

// inherit enters a view whose base is the PC, and returns the first pulls of ranges.
func (h *heir) inherit() []sentPull {
	h.enter(&message.NewView{View: 2, Cert: h.cert})
	h.pullInherited()
	return h.takePulls()
}

// inheritHeaders is like inherit, but answers the pull of headers and returns those that follow.
func (h *heir) inheritHeaders() []sentPull { return h.answerAll(h.inherit()) }

// lead makes the heir the primary of the target view, to which only member 3 reports the PC.
func (h *heir) lead() {
	h.leave(1, nil)
	h.onPrepareCert(3, h.cert)
}

// pullsAfter lets time pass, and returns the pulls that are then due.
func (h *heir) pullsAfter(d clock.Duration) []sentPull {
	h.planPulls()
	h.now = h.now.Add(d)
	h.pull()
	return h.takePulls()
}

func (h *heir) takePulls() (list []sentPull) {
	for _, o := range h.out.Send {
		if m, ok := o.Msg.(*message.Fetch); ok {
			list = append(list, sentPull{m, int(o.To)})
		}
	}
	h.out = Output{}
	return list
}

func (h *heir) answerTo(p sentPull) *message.Blocks {
	h.holder.out = Output{}
	h.holder.resetServed()
	h.holder.onFetch(h.self, p.Fetch)
	return h.holder.out.Send[0].Msg.(*message.Blocks)
}

// answerAll plays one round trip, and returns the pulls that the answers cause.
func (h *heir) answerAll(list []sentPull) []sentPull {
	for _, p := range list {
		h.onBlocks(p.to, h.answerTo(p))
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
	require.EqualValues(t, 256, h.held)
	require.EqualValues(t, 256, h.stats.Pulled)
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
		h.cert.Seq = tc.base
		h.peers[2].status = message.Status{Tip: tc.tip, Decided: tc.decided}
		h.peers[3].status = h.peers[2].status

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
		"no first body":  func(m *message.Blocks) { m.Blocks[0] = message.BlockData{Header: m.Blocks[0].Header} },
		"a higher start": func(m *message.Blocks) {
			m.From = topOf(&message.Blocks{From: m.From, Blocks: m.Blocks[:1]})
			m.Blocks = m.Blocks[1:]
		},
	} {
		h := newHeir(t, 10, 3)
		list := h.inheritHeaders()
		m := h.answerTo(list[0])
		falsify(m)

		h.onBlocks(3, m)

		require.EqualValues(t, 1, h.stats.Drops[DropUnasked], name)
		require.Equal(t, len(list), countOpen(h.prefetch.pullsTo(3)), name)
		require.Len(t, h.nodes, 10, name)
	}
}

// Spec D1: only the member that was asked can answer, and only once, however late.
func TestInheritedAnswerCountsOnce(t *testing.T) {
	h := newHeir(t, 10, 3)
	m := h.answerTo(h.inheritHeaders()[0])
	h.now = h.now.Add(60 * clock.Second)

	h.onBlocks(2, m)
	h.onBlocks(3, m)
	h.onBlocks(3, m)

	require.EqualValues(t, 2, h.held)
	require.EqualValues(t, 2, h.stats.Drops[DropUnasked])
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
	require.True(t, h.blocksAvailable(h.cert))
	require.Zero(t, h.loose)
}

// Spec V3, N9: a member of release 0.4 ignores pulls of ranges. Each of its ordinary answers must then be progress.
func TestReportedCertOfAnOlderRelease(t *testing.T) {
	h := newHeir(t, 10, 3)
	h.holder.cfg.AnswerBytes = 1
	h.lead()

	for range 10 {
		for _, p := range h.pullsAfter(clock.Second) {
			if !p.isRange() {
				h.onBlocks(p.to, h.answerTo(p))
			}
		}
	}

	require.True(t, h.blocksAvailable(h.cert))
}

// Spec N9: an answer that arrives after a later view has abandoned its blocks causes no further pulls.
func TestAbandonedInheritance(t *testing.T) {
	h := newHeir(t, 10, 3)
	list := h.inherit()
	h.enter(&message.NewView{View: 3})

	require.Empty(t, h.answerAll(list))
	require.Zero(t, h.top)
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
		"headers":        {message.Fetch{Want: end}, PullsMost},
		"an empty range": {message.Fetch{From: message.Point{Seq: 8}, Want: end}, 0},
		"a false seq":    {message.Fetch{Want: message.Point{Seq: 7, Chain: end.Chain}}, 0},
	} {
		h.holder.out = Output{}
		h.holder.resetServed()

		for range 2 * PullsMost {
			h.holder.onFetch(1, &tc.pull)
		}

		require.Len(t, h.holder.out.Send, tc.answers, name)
	}
}

// Spec N9, D2: a range comes with the primary's PREPARE, and does not replace another answer in the queue.
func TestFormOfAServedRange(t *testing.T) {
	h := newHeir(t, 10, 3)
	h.holder.onPrepare(0, &message.Prepare{Seq: h.cert.Seq, Chain: h.cert.Chain, Sig: []byte{1}})

	m := h.answerTo(h.inherit()[0])

	require.NotNil(t, m.Prepare)
	require.False(t, h.holder.out.Send[0].Copy)
}

// Spec D2: however many headers a peer asks for, an answer has at most answerBlocks, and links for the others.
func TestServedHeadersAreBounded(t *testing.T) {
	h := newHeir(t, answerBlocks+2)

	m := h.answerTo(sentPull{Fetch: &message.Fetch{Want: h.cert.Point()}})

	require.Len(t, m.Blocks, answerBlocks)
	require.Equal(t, h.cert.Point(), topOf(m))
}
