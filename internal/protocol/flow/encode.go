package flow

import (
	"github.com/twothirds-bft/twothirds/clock"
)

// Encoder receives the fields of a Controller, for the fingerprint by which a model checker recognizes a state.
type Encoder struct {
	Num     func(...uint64)
	Flag    func(...bool)
	Instant func(...clock.Instant)
}

// Encode passes every field to e, in a fixed order.
func (c *Controller) Encode(e Encoder) {
	c.pipeline.encode(e)
	c.delivery.encode(e)
	c.trials.encode(e)
	c.backlog.encode(e)
	c.rest.encode(e)
}

func (w *pipeline) encode(e Encoder) {
	e.Num(uint64(w.depth), uint64(w.sample), uint64(w.undecided), uint64(w.least), uint64(w.next))
	e.Instant(w.sent, w.since, w.heldSince, w.until)
}

func (d *delivery) encode(e Encoder) {
	e.Num(uint64(d.delays[0]), uint64(d.delays[1]), uint64(d.peak), uint64(d.inherited), uint64(len(d.blocks)))
	e.Instant(d.lastAt, d.piecesAt)
	for _, b := range d.blocks {
		e.Num(uint64(b.seq), uint64(b.form), uint64(b.bytes), uint64(b.inFlight))
		e.Instant(b.at)
	}
	for _, g := range d.gauges {
		for _, s := range g.samples {
			e.Num(uint64(s))
		}
		e.Flag(g.settled)
		e.Num(uint64(g.round.bytes), uint64(g.round.busy))
		e.Instant(g.round.began)
	}
}

func (r *trials) encode(e Encoder) {
	e.Num(uint64(r.form), uint64(r.left), uint64(r.last), uint64(r.backlog), uint64(r.wholePerKB))
	e.Flag(r.running)
	e.Instant(r.lastAt)
	for f := range formCount {
		e.Num(uint64(r.unused[f]), uint64(r.pause[f]))
	}
}

func (b *backlog) encode(e Encoder) {
	e.Num(uint64(b.operations), uint64(b.limit), uint64(b.quickest), uint64(len(b.blocks)))
	e.Instant(b.confirmed)
	for _, p := range b.blocks {
		e.Num(uint64(p.seq), uint64(p.operations), uint64(p.backlog))
	}
}

func (r *rest) encode(e Encoder) {
	e.Num(uint64(r.phase), uint64(r.last), uint64(r.owed))
	e.Instant(r.until, r.counted, r.busyAt)
}
