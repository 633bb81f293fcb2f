package node

import (
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Proven tracks the blocks that a restart could prove decided, for an application that defers its writes until then
// (spec X7). The core logs the proof of a block no later than in the output that executes it, so a block is proven once
// all outputs up to that one are durable. The zero value is for a replica that has just started.
type Proven struct {
	taken   message.Seq // the last block in the outputs so far
	writing message.Seq // the same for the outputs that were written or are being written
	durable message.Seq // the same for those that are durable
	wanted  message.Seq
}

// Take is called with each output, before core.Release.Take.
func (p *Proven) Take(o *core.Output) {
	if n := len(o.Execute); n > 0 {
		p.taken = o.Execute[n-1].Point.Seq
	}
}

// Covers reports whether the executed blocks up to seq are proven. Those of the start have come from the log.
func (p *Proven) Covers(seq message.Seq) bool {
	return min(seq, p.taken) <= p.durable
}

// Want says that the application waits for the blocks up to seq.
func (p *Proven) Want(seq message.Seq) { p.wanted = max(p.wanted, seq) }

// Due reports whether the application waits for a sync. The driver must then write and sync even if it has no outputs,
// because an idle log would never do so.
func (p *Proven) Due() bool { return !p.Covers(p.wanted) }

// Write is called with core.Release.Write, which returns all outputs that are left.
func (p *Proven) Write() { p.writing = p.taken }

// Synced reports that the log has been synced after the last Write.
func (p *Proven) Synced() { p.durable = p.writing }
