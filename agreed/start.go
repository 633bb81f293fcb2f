package agreed

import (
	"cmp"
	"errors"
	"log/slog"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Config configures how a member reports its time. The zero value suits a machine whose clock is kept by NTP.
type Config struct {
	// Wall is the member's clock. The default is clock.SystemWall{}.
	Wall clock.Wall
	// Limit is the largest acceptable error of the clock, and 0 means no limit. Above it, Trouble returns ErrUncertain,
	// but the clock is still used.
	Limit time.Duration
	// Logger receives changes of Trouble and jumps of the clock. The default is slog.Default.
	Logger *slog.Logger
}

// Errors that Trouble may return, besides clock.ErrUnsynchronized. ErrUncertain means that the clock's error exceeds
// Config.Limit. ErrApart means that other members have reported times that are ahead of this member's clock, or that
// the agreed time is.
var (
	ErrUncertain = readings.ErrUncertain
	ErrApart     = readings.ErrApart
)

// errSilent is the Trouble until Start is called. Nothing else would explain why deadlines do not expire.
var errSilent = errors.New("agreed: this member submits no clock readings because Time.Start was not called; call it once the replica runs")

// Start makes r submit readings of its clock whenever the application waits for a deadline that has passed. It returns
// at once, and the work continues until r stops. r must run the application that t belongs to. An observer submits
// nothing until it becomes a voter.
//
// Do not start the Time of an instance that only tests snapshots. Adding a Time to a deployed application needs a new
// version.
func (t *Time) Start(r *pbft.Replica, cfg Config) {
	id := r.Status().Replica
	teller := &readings.Teller{
		Replica: r, Self: id, Wall: cfg.Wall, Limit: cfg.Limit, Logger: cmp.Or(cfg.Logger, slog.Default()).With("replica", id),
		Source: func() readings.Source { return source{t} },
	}
	teller.Submit = readings.Attach(r, teller)
	t.lock()
	t.teller = teller
	t.mu.Unlock()
	go teller.Run()
}

// Trouble returns the current problem with this member's clock, or nil. While it matches clock.ErrUnsynchronized, the
// member submits no readings. Deadlines still expire as long as f+1 members do, and ordering is never affected.
func (t *Time) Trouble() error {
	t.lock()
	defer t.mu.Unlock()
	if t.teller == nil {
		return errSilent
	}
	return t.teller.Trouble()
}

// source gives a readings.Teller the state of a Time.
type source struct{ time *Time }

func (s source) Agreed() uint64 { return readings.Nanos(s.time.Now()) }

func (s source) Reported() map[message.ReplicaID]uint64 { return s.time.readings() }

func (s source) Due(key message.PublicKey, members *message.Members, now *readings.Reading) []byte {
	if now == nil || !s.time.due(key, members, now.Earliest, now.Latest) {
		return nil
	}
	return Reading(readings.Time(now.Earliest))
}
