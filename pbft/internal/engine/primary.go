package engine

import (
	"context"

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

// announceView has the clients told of the entered view, and does not wait for that.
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
