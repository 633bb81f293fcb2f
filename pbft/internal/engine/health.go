package engine

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/pbft/internal/health"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
)

// Health runs the health checks. It waits for neither the loop nor the disk.
func (e *Engine) Health() health.Report {
	r := e.health.Check(e.Clock.Now())
	r.Reachable = e.Peers.Reachable()
	if e.Measures.CurrentProblems()[measure.ProblemDeleted] != "" { // its text has paths, which not every caller may read
		r.Files = errors.New(measure.ProblemDeleted.Summary())
	}
	if fault := e.ownFault(); fault != "" && r.Quorum != nil {
		r.Quorum = fmt.Errorf("%s; %w", fault, r.Quorum)
	}
	if e.Validator().Members().Votes(e.Core.Self) {
		r.Voting = cmp.Or(e.Origin.CheckGeneration(), r.Voting)
	}
	if why := cmp.Or(e.signer.waiting(), e.stuck()); why != "" {
		r.Progress = errors.New("waiting for " + why)
	}
	switch err := e.Err(); {
	case errors.Is(err, life.ErrStateFetched), errors.Is(err, life.ErrStartAgain): // the program restarts the replica, and killing it would only delay that
		r.Loop, r.CaughtUp = nil, err
	case err != nil:
		r.Running = fmt.Errorf("the replica has stopped: %w", err)
	case r.CaughtUp != nil:
		if d := e.Snapshots.Status().Download; d != nil {
			r.CaughtUp = fmt.Errorf("%w; it has downloaded %d of %d MB of a snapshot", r.CaughtUp, d.Bytes>>20, d.Of>>20)
		}
	}
	return r
}

// Delays says how long the loop and the log have been silent. It waits for neither.
func (e *Engine) Delays() measure.Delays {
	now, turned := e.Clock.Now(), clock.At(e.lastTurn.Load())
	if turned.IsZero() || e.Err() != nil {
		return measure.Delays{}
	}
	return measure.Delays{Loop: max(now.Sub(turned), 0), Write: e.health.WriteAge(now)}
}

// stuck says that the replica waits for its loop, or for the disk that holds it up. It returns "" if the loop runs.
func (e *Engine) stuck() string {
	d := e.Delays()
	switch {
	case d.Loop < measure.LoopStuck:
		return ""
	case d.Write >= hungAfter: // the loop waits once too many records are not synced
		return fmt.Sprintf("its disk: a write to this replica's log has not returned for %v, and its protocol loop does not run", d.Write.Round(clock.Second))
	}
	return fmt.Sprintf("its protocol loop, which has not run for %v", d.Loop.Round(clock.Second))
}
