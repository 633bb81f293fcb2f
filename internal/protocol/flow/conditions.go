package flow

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/protocol/dispersal"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Conditions is all that the controller knows of its replica. It holds only copies of numbers, so the controller can
// change nothing there.
type Conditions struct {
	// These come from the configuration.
	Members       int
	BlockBytes    int
	BlockRequests int
	WindowBytes   int
	Unsigned      bool           // clients do not sign, so backups cannot report their requests as overdue (spec X6)
	Floor, Cap    clock.Duration // the bounds of the timeout

	// These come from the timers.
	Now        clock.Instant
	Timeout    clock.Duration
	FlightTime clock.Duration // F
	BaseRTT    clock.Duration // Qmin
	RoundTrip  clock.Duration // t, or 0 while it is unknown
	Distant    bool           // the members are so far apart that they sync ahead (spec N7)

	// These describe the chain.
	View      message.View
	Top       message.Seq // its last block
	Decided   message.Seq
	Applied   message.Seq
	Undecided Bytes
	EpochEnds bool           // filler blocks take the rest of the window (spec G5)
	Code      dispersal.Code // zero if dispersal is turned off, or its feature level has not begun

	// These describe the pool.
	PoolBytes int  // including the requests in undecided blocks
	Waiting   int  // requests that are in no block yet
	Overdue   bool // one of those is overdue (spec T9)

	// These come from the peers' statuses, which may be false.
	BackupsBehind bool // a weak quorum says that its execution lags (spec B5)
	VoterLags     bool // a rest would help a voter to catch up (spec B6)
}

// waitingBytes returns about how large the requests are that are in no block yet. It may be negative, because the pool
// does not count the framing of blocks.
func (in *Conditions) waitingBytes() int { return in.PoolBytes - in.Undecided.total() }

func (in *Conditions) due(at clock.Instant) bool { return !at.IsZero() && !in.Now.Before(at) }
