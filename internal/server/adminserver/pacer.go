package adminserver

import (
	"context"
	"time"

	"github.com/twothirds-bft/twothirds/clock"
)

// Pacer limits the rate of some work by making its callers wait in turn. It refuses nobody, because a refused probe
// would get a healthy replica restarted.
type Pacer struct {
	every time.Duration
	turn  chan struct{} // holds a value while a caller owns next
	next  clock.Instant
}

// NewPacer returns a pacer that lets one caller pass in each interval.
func NewPacer(every time.Duration) *Pacer {
	return &Pacer{every: every, turn: make(chan struct{}, 1), next: clock.System().Now()}
}

// Wait returns true when it is the caller's turn, or false when ctx ends. A caller that gives up delays nobody.
func (p *Pacer) Wait(ctx context.Context) bool {
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return false
	}
	if !Pause(ctx, p.next.Sub(clock.System().Now())) {
		return false
	}
	p.next = clock.System().Now().Add(p.every)
	return true
}

// Pause returns true after d, or false when ctx ends.
func Pause(ctx context.Context, d time.Duration) bool {
	limit, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	<-limit.Done()
	return ctx.Err() == nil
}
