package core

import "github.com/twothirds-bft/twothirds/clock"

// pace is a moving average of the rate at which requests or bytes are decided, sampled at intervals of at least
// paceSpan.
type pace struct {
	from      clock.Instant
	count     uint64
	perSecond uint64
}

const paceSpan = 100 * clock.Millisecond

// admittedMin is a number of requests that any cluster can order within the shortest timeout.
const admittedMin = 1024

func (p *pace) note(now clock.Instant, decided int) {
	p.count += uint64(decided)
	span := now.Sub(p.from)
	if span < paceSpan {
		return
	}
	rate := p.count * uint64(clock.Second) / uint64(span)
	p.perSecond = (3*p.perSecond + rate) / 4
	p.from, p.count = now, 0
}

// within returns how much is decided in the given time at the recent rate.
func (p *pace) within(d clock.Duration) int {
	return int(min(p.perSecond*uint64(d/clock.Millisecond)/1000, 1<<29))
}

// limit returns how many requests can be ordered within the given time at the recent rate. It is at least admittedMin,
// because the rate of an idle cluster says nothing about its capacity (spec T10).
func (p *pace) limit(within clock.Duration) int {
	return max(admittedMin, p.within(within))
}
