package pbft

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/twothirds-bft/twothirds/clock"
)

// quorumWatch notices when too few voting members answer to decide anything, whether the others are down or are
// learners, so that the cluster does not stall in silence.
type quorumWatch struct {
	since    clock.Instant // the loop's: since when there has been no quorum, or zero
	lacking  atomic.Bool   // the last two checks found no quorum; right after a start nobody has answered yet
	reported atomic.Bool   // the log says that there is none
}

// watchQuorum logs when the quorum has been lost for a while, and when it is back. Only the loop calls it.
func (r *Replica) watchQuorum(now clock.Instant) {
	q, margin := &r.quorum, r.core.Status().Margin
	q.lacking.Store(margin < 0 && !q.since.IsZero())
	switch {
	case margin >= 0:
		if q.reported.Swap(false) {
			r.log.Info("a quorum answers again", "after", now.Sub(q.since).Round(clock.Second))
		}
		q.since = clock.Instant{}
	case q.since.IsZero():
		q.since = now
	case now.Sub(q.since) >= reportAfter && !q.reported.Swap(true):
		r.log.Warn("no quorum, so nothing can be decided", "why", r.lackOfQuorum(margin))
	}
}

// lackOfQuorum describes a negative Status.Margin.
func (r *Replica) lackOfQuorum(margin int64) string {
	needed := int64(r.members.Quorums().Quorum())
	return fmt.Sprintf("members with voting power %d answer and %d is needed; the others are down, unreachable or learners", needed+margin, needed)
}

// blameQuorum adds ErrNoQuorum to err if ctx has ended while there was no quorum.
func (r *Replica) blameQuorum(ctx context.Context, err error) error {
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) && r.quorum.lacking.Load() {
		return fmt.Errorf("%w: %w", ErrNoQuorum, err)
	}
	return err
}
