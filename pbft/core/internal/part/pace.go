package part

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/core/internal/fingerprint"
)

// Pace is a moving average of the rate at which requests or bytes are decided, sampled at intervals of at least
// paceSpan.
type Pace struct {
	From      clock.Instant // when the present sample began
	count     uint64
	perSecond uint64
}

const paceSpan = 100 * clock.Millisecond

// Note adds what has just been decided.
func (p *Pace) Note(now clock.Instant, decided int) {
	p.count += uint64(decided)
	span := now.Sub(p.From)
	if span < paceSpan {
		return
	}
	rate := p.count * uint64(clock.Second) / uint64(span)
	p.perSecond = (3*p.perSecond + rate) / 4
	p.From, p.count = now, 0
}

// Within returns how much is decided in the given time at the recent rate.
func (p *Pace) Within(d clock.Duration) int {
	return int(min(p.perSecond*uint64(d/clock.Millisecond)/1000, 1<<29))
}

// Encode appends the state, for model checkers.
func (p *Pace) Encode(e *fingerprint.Encoder) {
	e.Instant(p.From)
	e.Num(p.count, p.perSecond)
}
