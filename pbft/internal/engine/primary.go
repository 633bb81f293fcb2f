package engine

import (
	"context"
	"log/slog"
	"slices"

	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/life"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Primary is the primary of an entered view. See pbft.Primary.
type Primary struct {
	ID    message.ReplicaID
	Epoch message.Epoch
	View  message.View
}

// term is a Primary as the loop publishes it.
type term struct {
	Primary

	ended chan struct{} // closed when the next term has been published
}

// publishPrimary begins a new term if the core has entered another view or epoch.
func (e *Engine) publishPrimary(epoch message.Epoch, view message.View) {
	old := e.term.Load()
	if old != nil && old.Epoch == epoch && old.View == view {
		return
	}
	e.term.Store(&term{Primary{e.node.Core().Members().Primary(view), epoch, view}, make(chan struct{})})
	if old != nil {
		close(old.ended)
	}
}

// SetAvoid replaces the operator's list of the members that should not lead. The next turn of the loop applies it.
func (e *Engine) SetAvoid(ids []message.ReplicaID) { e.avoid.Store(new(slices.Clone(ids))) }

// logView logs a view that was just entered. Planned hand-overs would fill the log, so they have the level debug.
func (e *Engine) logView(s *Status) {
	if s.Core.View == e.logged {
		return
	}
	e.logged = s.Core.View
	level := slog.LevelInfo
	if planned(s.Left) {
		level = slog.LevelDebug
	}
	e.Log.Log(context.Background(), level, "view entered", "view", e.logged, "primary", e.node.Core().Members().Primary(e.logged), "why", core.Why(s.Left))
}

// planned reports whether a view change began at the end of a term, and has skipped only avoided members.
func planned(left []core.Left) bool {
	if len(left) == 0 || left[0].Cause != core.CauseTerm {
		return false
	}
	return !slices.ContainsFunc(left[1:], func(l core.Left) bool { return l.Cause != core.CauseAvoided })
}

// announceView has the clients told of the target view, and does not wait for that.
func (e *Engine) announceView() {
	select {
	case e.newView <- struct{}{}:
	default: // an announcement is due already, and will name the newest view
	}
}

// runAnnouncer carries out announceView. The loop must not, because a write to each of thousands of clients can take
// longer than a view change.
func (e *Engine) runAnnouncer() error {
	for {
		select {
		case <-e.Done():
			return nil
		case <-e.newView:
			e.Peers.TellViewToAll()
		}
	}
}

// WatchPrimary calls yield with the current primary and then with the newest one after each change, until yield returns
// false. Its last call has an error if ctx ends or the replica stops.
func (e *Engine) WatchPrimary(ctx context.Context, yield func(Primary, error) bool) {
	for ctx.Err() == nil && e.Err() == nil {
		t := e.term.Load()
		if !yield(t.Primary, nil) {
			return
		}
		if e.Inside() {
			yield(Primary{}, life.ErrReentrant)
			return
		}
		select {
		case <-t.ended:
		case <-ctx.Done():
		case <-e.Done():
		}
	}
	err := ctx.Err()
	if err == nil {
		err = e.Err()
	}
	yield(Primary{}, err)
}
