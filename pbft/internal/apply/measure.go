package apply

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// countOutcomes counts the operations and the rejected requests of a block, of whose operations the application was
// offered some number. Blocks that a start executes again do not count.
func (x *Executor) countOutcomes(b exec.Batch, offered int) {
	if x.replies == nil {
		return
	}
	executed := b.Operations()
	x.Measures.Operations.Add(uint64(executed))
	x.Measures.Postponed.Add(uint64(offered - executed))
	for i := range b.Outcomes {
		x.countRejection(b.Outcomes[i].Verdict)
	}
}

// countQueries counts the ordered queries of a block that this replica answers.
func (x *Executor) countQueries(b exec.Batch) {
	for i := range b.Outcomes {
		if b.Outcomes[i].Verdict == session.Query {
			x.Measures.Reads[measure.ReadOrdered].Add(uint64(len(b.Requests[i].Queries())))
		}
	}
}

func (x *Executor) countRejection(v session.Verdict) {
	switch v {
	case session.Expired:
		x.Measures.Rejections[measure.RejectedSessionExpired].Add(1)
	case session.Full:
		x.Measures.Rejections[measure.RejectedSessionsFull].Add(1)
	case session.Refused:
		x.Measures.Rejections[measure.RejectedOutsideWindow].Add(1)
	}
}

// timeBlock records how long a decided block has waited for the executor, and how long it took to execute.
func (x *Executor) timeBlock(d *core.Decided, began, ended clock.Instant) {
	m, requests := &x.Measures, len(d.Block.Payload.Requests)
	if waited, ok := m.Blocks.Elapsed(d.Point.Seq, began); ok {
		m.Wait.Observe(waited, requests)
	}
	m.Execute.Observe(ended.Sub(began), requests)
}

// countReads counts the queries of a client's message that were answered without ordering.
func (x *Executor) countReads(stale bool, answers int) {
	kind := measure.ReadLinearizable
	if stale {
		kind = measure.ReadStale
	}
	x.Measures.Reads[kind].Add(uint64(answers))
}
