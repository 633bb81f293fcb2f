package waste

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/share"
)

const (
	// payTime is the time that pays for one unit of work, which leaves a link a sixteenth of a processor.
	payTime = 16 * clock.Microsecond
	// burst is the debt that a link may have without a pause.
	burst = 2 * clock.Second
	// pauseMax bounds a pause. Debt beyond it is forgiven.
	pauseMax = 10 * clock.Second
)

// debt is a link's unpaid work, kept as the time at which it will be paid. The zero value is no debt.
type debt struct{ paid clock.Instant }

func (d *debt) owed(now clock.Instant) clock.Duration {
	if d.paid.IsZero() {
		return 0
	}
	return max(d.paid.Sub(now), 0)
}

// add charges for work, or takes a charge back if work is negative.
func (d *debt) add(now clock.Instant, work share.Work) {
	owed := max(d.owed(now)+clock.Duration(work)*payTime, 0)
	d.paid = now.Add(min(owed, burst+pauseMax))
}

func (d *debt) pause(now clock.Instant) clock.Duration { return max(d.owed(now)-burst, 0) }
