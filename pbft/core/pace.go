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

// peakPace is the highest value of a pace. Like a probe's sample, it expires.
type peakPace struct {
	pace      pace
	perSecond uint64
	at        clock.Instant
}

func (p *peakPace) note(now clock.Instant, decided int) {
	if p.pace.note(now, decided); p.pace.perSecond >= p.perSecond || now.Sub(p.at) > probeLifetime {
		p.perSecond, p.at = p.pace.perSecond, now
	}
}

// limit returns how many requests can be ordered within the given time at the recent rate. It is at least admittedMin,
// because the rate of an idle cluster says nothing about its capacity (spec T1).
func (p *pace) limit(within clock.Duration) int {
	return max(admittedMin, int(p.perSecond*uint64(within/clock.Millisecond)/1000))
}
