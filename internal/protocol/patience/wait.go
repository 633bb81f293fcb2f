package patience

import "github.com/twothirds-bft/twothirds/clock"

const (
	unitBytes   = 1 << 10
	creditUnits = 16 // buy one timeout
)

// wait measures for how long the entered view has neglected this replica's clients.
type wait struct {
	running bool // a request is timed
	length  clock.Duration
	served  int64 // the units that were decided while it was
}

// Stamp returns the time of a request's arrival, for [Judge.Time].
func (j *Judge) Stamp(now clock.Instant) clock.Instant { return now.Add(-j.clock.lost) }

// Served notes that a request of one of this replica's clients is decided.
func (j *Judge) Served(bytes int) {
	if j.wait.running {
		j.wait.served += int64(1 + bytes/unitBytes)
	}
}

// Time passes on to another request, which has the given [Judge.Stamp].
func (j *Judge) Time(stamp clock.Instant, timeout clock.Duration) {
	age := j.Stamp(j.clock.read).Sub(stamp)
	unit := max(timeout/creditUnits, 1)
	credit := unit * min(clock.Duration(j.wait.served), j.wait.length/unit+1) // more would change nothing, but could overflow
	j.wait = wait{running: true, length: max(min(j.wait.length-credit, age), 0)}
}

// Rest ends the wait, because no request is left or the view has ended.
func (j *Judge) Rest() { j.wait = wait{} }

// Wait returns the present wait.
func (j *Judge) Wait() clock.Duration { return j.wait.length }
