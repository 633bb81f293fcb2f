package ration

import "github.com/twothirds-bft/twothirds/clock"

// trial lifts the ration of new keys for as long as the established clients keep their rate (ADR 105). A crowd of
// correct clients and a flood look alike, but only a flood on a busy cluster does harm.
type trial struct {
	end, next clock.Instant // the ration is lifted until end, and applies from then until next
	usual     int           // the established clients' work in the period before the trial
	deficit   int           // by how much their work has fallen short of that since
}

const (
	// A trial lasts until all keys that were new at its beginning are established. The ration then applies for at least
	// one whole period, which shows the rate of clients that have become active meanwhile.
	trialTime   = probationMax
	measureTime = 2 * period
	// After established clients have suffered, the ration applies for this long.
	holdTime = probationMax

	// Chance alone causes a deficit of up to deficitMin, and the usual work divided by deficitDivisor.
	deficitMin     = 64
	deficitDivisor = 4
)

func beginTrial(now clock.Instant, usual int) trial {
	return trial{end: now.Add(trialTime), next: now.Add(trialTime + measureTime), usual: usual}
}

func (t *trial) running(now clock.Instant) bool { return now.Before(t.end) }

// judge takes the established clients' work in a period that has ended. They may lose as much as a ration would take.
func (t *trial) judge(now clock.Instant, work int) {
	if !t.running(now) {
		return
	}
	t.deficit = max(0, t.deficit+t.usual-t.usual/rateDivisor-work)
	if t.deficit > deficitMin+t.usual/deficitDivisor {
		*t = trial{next: now.Add(holdTime)}
	}
}
