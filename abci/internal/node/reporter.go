package node

import (
	"context"
	"time"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/abci/internal/turns"
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// reporter submits a report whenever the schedule's copy of this voter's report is not what the voter would say now.
// That also repairs reports that were lost, overtaken or made before a restart.
type reporter struct {
	self   message.PublicKey
	view   func() *chain.View
	claims func() bool
	wake   <-chan struct{} // says that the result of claims or leaves may have changed
	submit func(ctx context.Context, op []byte) ([]byte, error)
	wall   clock.Wall
	leaves func() bool     // reports whether the replica has made its last proposal, and claims nothing any more
	left   chan<- struct{} // then gets signals while the voter neither holds a turn nor can get one

	// remaining returns how long pacing still keeps the holder from proposing. The first step begins after that.
	remaining func() time.Duration

	// The step in progress follows these steps of this turn, and ends at due.
	turn  uint64
	steps uint8
	due   time.Time
}

// reportAgain is the pause after a report that could not be submitted.
const reportAgain = 50 * time.Millisecond

func (x *reporter) run(ctx context.Context) {
	for ctx.Err() == nil {
		leaves := x.leaves() // read first, so that the view has the last proposal
		v := x.view()
		r, news, timer := x.next(v)
		if news {
			if now, err := x.wall.Now(); err == nil {
				r.Clock = now.Earliest.UnixNano()
			}
			if _, err := x.submit(ctx, r.Encode()); err == nil {
				continue
			}
			timer = time.After(reportAgain)
		}
		var left chan<- struct{}
		if leaves && !news {
			left = x.left
		}
		select {
		case left <- struct{}{}:
		case <-v.Outdated:
		case <-x.wake:
		case <-timer:
		case <-ctx.Done():
		}
	}
}

// next returns this voter's report, whether the schedule lacks it, and a timer for the step in progress.
func (x *reporter) next(v *chain.View) (r turns.Report, news bool, timer <-chan time.Time) {
	if !v.TakesTurns || !v.Ready {
		return r, false, nil
	}
	s, me := v.Turns, v.Turns.Voter(x.self)
	if me == nil {
		return r, false, nil
	}
	r = v.Report
	r.Turn, r.Steps, r.Clock, r.Claims = me.Said.Turn, me.Said.Steps, me.Said.Clock, x.claims()
	if steps := s.Steps(me); s.Holder() != nil && steps < turns.StepsMax {
		if x.turn != s.Turn || x.steps != steps {
			x.turn, x.steps, x.due = s.Turn, steps, time.Now().Add(x.remaining()+turns.Wait(steps+1)-turns.Wait(steps))
		}
		if left := time.Until(x.due); left > 0 {
			timer = time.After(left)
		} else {
			r.Turn, r.Steps = s.Turn, steps+1
		}
	}
	return r, r != me.Said, timer
}
