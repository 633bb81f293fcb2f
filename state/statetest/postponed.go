package statetest

import (
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/state/result"
)

// From edition 3 on, the first operation that asks for the time is postponed until the members have read their clocks, and
// its client then submits it again (spec X14). The log has both calls, because releases must agree on the first one too.

// apply executes an operation. Until settle is called, further ones see the same Tx.Block and no new readings.
func (r *replica) apply(client message.PublicKey, data []byte, text string) *call {
	c := r.attempt(client, data, text)
	if !c.awaitsTime {
		return c
	}
	r.settle()
	return r.attempt(client, data, text)
}

// attempt is like apply, but submits the operation only once.
func (r *replica) attempt(client message.PublicKey, data []byte, text string) *call {
	c, op := r.beginApply(client, data, text)
	encoded, postponed := r.lend(op, nil, r.store.Execute)
	c.result = encoded
	if postponed { // no budget postpones the only operation of a block
		c.awaitsTime = true
		c.result = encode(nil, result.Error("postponed until the members have read their clocks"))
		c.after = c.before
	}
	return c
}

// lend executes an operation in a block that can postpone it.
func (r *replica) lend(op pbft.Op, cache exec.ReplyCache, execute func(*pbft.Block) [][]byte) (encoded []byte, postponed bool) {
	var results [][]byte
	r.executeWith(func() { results, postponed = storeprobe.Lend(r.blockOf([]pbft.Op{op}), cache, execute) })
	return results[0], postponed
}

// executeInput executes an operation with each release. If it has to wait for the time, the readings may let deadlines
// expire. The step is then drawn again, because the workload's expectations would be outdated.
func (m *machine) executeInput(s step, in *input) *submission {
	first := m.attemptInput(s, in)
	if !first.call.awaitsTime {
		return first
	}
	m.rushed = 0
	m.act((*replica).settle)
	if s.kind != replayed {
		if again := m.draw(s, m.main, m.main.store.Digest()); again.data != nil {
			in = again
		} else {
			s.kind = replayed // so that nothing is expected of it
		}
	}
	second := m.attemptInput(s, in)
	if second.call.awaitsTime {
		fail(second.call, libraryFault, "an operation still waits for the time, although all members have read their clocks")
	}
	return second
}

func (m *machine) attemptInput(s step, in *input) *submission {
	text := in.String()
	if m.sentBefore(in) >= 0 && (in.signed || s.kind == replayed) {
		text += " (the same bytes again)"
	}
	now := &submission{input: in, step: s}
	m.act(func(r *replica) {
		c := r.attempt(in.client, in.data, text)
		if r == m.main {
			now.call = c
		}
	})
	return now
}
