package statetest

import (
	"bytes"
	"math"
	"slices"

	"github.com/twothirds-bft/twothirds/internal/lab/refusals"
)

// submission is an operation that a run has executed.
type submission struct {
	*input
	step step
	call *call
}

// submit executes an operation and checks it.
func (m *machine) submit(s step, in *input) {
	if in.data == nil {
		return
	}
	now := m.executeInput(s, in)
	s = now.step
	in = now.input
	i := m.sentBefore(in)
	if in.signed {
		m.checkSignature(now)
	}
	if i >= 0 && in.signed {
		m.checkReplay(m.sent[i], now)
	}
	if i >= 0 {
		m.checkRepeat(in.data, m.sent[i].call, now.call)
	}
	if s.kind != replayed {
		m.checkExpectations(in, now.call)
	}
	m.checkDeadlines(now.call, func(r *replica) *call { return r.apply(in.client, in.data, "") })
	m.count(now)
	switch {
	case i < 0:
		m.sent = append(m.sent, now)
		if m.shouldBeFinal(now) {
			m.refused = append(m.refused, now)
		}
	case now.call.hasEffect():
		m.sent[i].call = now.call
	}
	switch {
	case m.rushed > 0:
		m.rushed--
		m.act(func(r *replica) { r.open = false })
	case !s.has(sharesBlock):
		m.act((*replica).settle)
	}
}

// sentBefore returns the index in sent of the same bytes, or -1.
func (m *machine) sentBefore(in *input) int {
	return slices.IndexFunc(m.sent, func(old *submission) bool { return bytes.Equal(old.data, in.data) })
}

// replay submits the bytes of an earlier operation again. It often takes a recent one, whose nonce is the likeliest to
// be accepted, or a refused one.
func (m *machine) replay(s step) {
	src := s.source()
	recent := choose(src, []int{1, 3, math.MaxInt})
	onlyRefused := src.Draw("", 3) == 0
	var best *submission
	for _, old := range slices.Backward(m.sent) {
		if recent == 0 || old.forged || old.original != nil || onlyRefused && (old.call.succeeded() || old.damaged) {
			continue
		}
		recent--
		if best == nil || rank(s.seed, old.step.seed) > rank(s.seed, best.step.seed) {
			best = old
		}
	}
	if best != nil {
		m.submit(s, best.input)
	}
}

// checkSignature checks that only the signer can cause an effect.
func (m *machine) checkSignature(s *submission) {
	c := s.call
	switch {
	case s.forged && c.succeeded():
		fail(c, acceptsForgery, "Apply accepts an operation with a wrong signature")
	case s.forged && c.hasEffect():
		fail(c, keepsForgery, "Apply keeps writes of an operation with a wrong signature")
	case s.original != nil && c.succeeded() && c.hasEffect():
		// Another spelling of the same operation does no harm.
		if meant := m.main.rewound(c).apply(s.client, s.original, ""); differ(meant.after, c.after, userKeys) {
			fail(c, acceptsAlteration, "Apply accepts an operation that was altered after it was signed")
		}
	}
}

// checkReplay checks that the first execution of a signed operation was final.
func (m *machine) checkReplay(first, again *submission) {
	switch {
	case !again.call.hasEffect():
		if first.call.succeeded() {
			m.replayRefusals[again.call.shape()] = true
		}
	case first.call.succeeded() || first.call.hasEffect():
		fail(again.call, acceptsReplay, "Apply executes a signed operation twice")
	case again.call.succeeded() && m.shouldBeFinal(first) && !m.cameEarly(first):
		fail(again.call, refusalReturns, "Apply refuses a signed operation, and later executes the same bytes")
	}
}

// cameEarly reports whether the workload has drawn a future nonce on purpose for an operation that has now succeeded.
// Its refusal then speaks of the nonce, or is the same as that of a replay.
func (m *machine) cameEarly(s *submission) bool {
	said := bytes.ToLower(slices.Concat(s.call.result, []byte(s.mustFail)))
	return s.mustFail != "" && (bytes.Contains(said, []byte("nonce")) || m.main.preview(s.input).shape() == s.call.shape())
}

// shape returns the text of a result without its numbers.
func (c *call) shape() string { return refusals.Shape(string(c.result[1:])) }

// shouldBeFinal reports whether an operation was refused without a trace, although its signature was accepted.
func (m *machine) shouldBeFinal(s *submission) bool {
	if m.RefusalsNotFinal || !s.signed || !s.intact() || s.call.succeeded() || s.call.hasEffect() || isRepeat(s.call.result) {
		return false
	}
	refusal := string(s.call.result[1:])
	if _, known := m.traceless[refusal]; !known {
		m.traceless[refusal] = m.authenticated(s)
	}
	return m.traceless[refusal]
}

// retryRefused submits such an operation again as soon as it would succeed. Random replays would often miss the moment,
// because the signer's next operation uses the nonce.
func (m *machine) retryRefused() {
	const recent = 3
	m.refused = m.refused[max(len(m.refused)-recent, 0):]
	for _, s := range m.refused {
		if c := m.main.preview(s.input); c.succeeded() && c.hasEffect() {
			m.submit(step{kind: replayed}, s.input)
		}
	}
}

// authenticated reports whether an operation was refused after its signature was accepted. That is so if it would have
// had another result with a wrong signature.
func (m *machine) authenticated(s *submission) bool {
	r := m.main.rewound(s.call)
	forgery := m.draw(step{kind: forged, seed: s.step.seed}, r, r.store.Digest())
	return !bytes.Equal(r.apply(s.client, forgery.data, "").result, s.call.result)
}
