package ration

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Supply says which bodies a replica waits for. It has the fields of core.Supply.
type Supply struct {
	Received message.Seq
	Expected message.Seq
	Patience clock.Duration
	Heard    clock.Instant
	Idle     bool
	Primary  bool
}

// A throttle takes a sample once in each tick. Its moving averages cover about half a second.
const (
	ticksPerSecond = 32
	tick           = clock.Second / ticksPerSecond
	averagedTicks  = ticksPerSecond / 2
)

// average is an exponential moving average of an amount per second.
type average int64

// add adds the amount of one tick.
func (a *average) add(amount int64) { *a += (average(amount*ticksPerSecond) - *a) / averagedTicks }

// gauge measures a replica's incoming link during one view.
type gauge struct {
	awaited          []expectation // ascending, so the window bounds it
	clients, members average       // bytes
	lateness         average       // nanoseconds during which a body was late
}

// expectation says since when the bodies up to a seq have been expected.
type expectation struct {
	seq   message.Seq
	since clock.Instant
}

// late takes a sample of the supply, and reports whether a body is late.
func (g *gauge) late(now clock.Instant, s Supply) bool {
	for len(g.awaited) > 0 && g.awaited[0].seq <= s.Received {
		g.awaited = g.awaited[1:]
	}
	if s.Expected <= s.Received {
		g.awaited = nil
		return false
	}
	if len(g.awaited) == 0 || g.awaited[len(g.awaited)-1].seq < s.Expected {
		g.awaited = append(g.awaited, expectation{s.Expected, now})
	}
	return now.Sub(g.awaited[0].since) >= s.Patience
}

// add adds one tick to the averages.
func (g *gauge) add(clientBytes, memberBytes int64, late bool) {
	g.clients.add(clientBytes)
	g.members.add(memberBytes)
	if late {
		g.lateness.add(int64(tick))
	} else {
		g.lateness.add(0)
	}
}

// crowded reports whether bodies are late most of the time, while most bytes come from clients.
func (g *gauge) crowded() bool {
	return g.lateness > average(clock.Second/2) && g.clients > max(g.members, connectionRateMin)
}
