package ration

import "github.com/twothirds-bft/twothirds/clock"

// trial lifts the ration of new keys for as long as the established clients keep their rate (ADR 105). A crowd of
// correct clients and a flood look alike, but only a flood on a busy cluster does harm. The clients that a trial watches
// are those that were established when it began.
type trial struct {
	began, end, next clock.Instant // the ration is lifted until end, and applies from then until next
	usual            int           // the watched clients' work in a period without the trial
	deficit          int           // by how much their work has fallen short of that
	harmful          bool          // the deficit has ended it
}

const (
	// A trial lasts until all keys that were new at its beginning are established. The ration then applies for at least
	// one whole period, which shows the rate of clients that have become active meanwhile.
	trialTime   = probationMax
	measureTime = 2 * period
	// After the watched clients have suffered, the ration applies for this long.
	holdTime = probationMax

	// Chance alone causes a deficit of up to deficitMin, and the usual work divided by deficitDivisor.
	deficitMin     = 64
	deficitDivisor = 4
)

// begin begins the next trial, after a period with the given work. The clients may just have paused, so half of what
// they did before a recent trial counts too.
func (t *trial) begin(now clock.Instant, work int) {
	if now.Before(t.next.Add(holdTime)) {
		work = max(work, t.usual/2)
	}
	*t = trial{began: now, end: now.Add(trialTime), next: now.Add(trialTime + measureTime), usual: work}
}

func (t *trial) running(now clock.Instant) bool { return now.Before(t.end) }

// judge takes the watched clients' work in a period that has ended. They may lose as much as a ration would take.
func (t *trial) judge(now clock.Instant, work int) {
	if !t.running(now) {
		return
	}
	t.deficit = max(0, t.deficit+t.usual-t.usual/rateDivisor-work)
	if t.deficit > deficitMin+t.usual/deficitDivisor {
		t.end, t.next, t.harmful = now, now.Add(holdTime), true
	}
}
