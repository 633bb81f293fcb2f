package measure

import "time"

// LoopStuck is how long a protocol loop must not have run to count as stuck. An idle one runs once a second.
const LoopStuck = 3 * time.Second

// Delays are computed when somebody asks, so they grow while a replica is stuck. They are 0 unless it runs.
type Delays struct {
	Loop  time.Duration // since the protocol loop last ran
	Write time.Duration // since the current write to the log began, or 0
}

// DelaysOf returns the delays of a *pbft.Replica. Package pbft sets it.
var DelaysOf func(replica any) Delays
