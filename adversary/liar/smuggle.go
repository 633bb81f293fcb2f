package liar

import (
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// newSmuggle hides one forged request at a random position of a long block. It breaks validators that verify the
// signatures of a block in several batches, and lose the verdict of one (A47).
func newSmuggle(e *Env) Sender {
	const padding = 600 // more than two of the validator's batches
	q := &equivocator{seesTwins: everyone}
	q.twin = func(e *Env, m *message.Body) (message.Header, []byte) {
		p, err := message.ParseBatch(m.Raw)
		if err != nil {
			return m.Header, m.Raw
		}
		i := slices.IndexFunc(p.Requests, func(r message.Request) bool { return r.Type == message.RequestOperation })
		if i < 0 {
			return m.Header, m.Raw
		}
		forged := p.Requests[i]
		forged.Number++
		forged.Op = []byte("forged")
		copies := slices.Repeat(p.Requests[i:i+1], padding)
		copies[e.Draw("position", padding)] = forged
		return repacked(m, message.AppendBatch(nil, slices.Concat(p.Requests, copies)))
	}
	return q.sender(e)
}
