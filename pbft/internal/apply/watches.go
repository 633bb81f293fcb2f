package apply

import (
	"github.com/twothirds-bft/twothirds/internal/protocol/reads"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Watch queues a client's WATCH among the reads, and does not wait for the answer (spec W4).
func (x *Executor) Watch(client message.PublicKey, m *message.Watch) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.reads.AddWatch(client, m)
	x.cond.Signal()
}

// serveWatch answers a WATCH or parks it. A full batch may take thousands of calls, so it ends early if others wait.
func (x *Executor) serveWatch(p *reads.Pending, more func() bool) {
	began := x.Clock.Now()
	mayKeepTurn := func() bool {
		x.mu.Lock()
		defer x.mu.Unlock()
		return x.reads.Ready() == 0 || x.Clock.Now().Sub(began) <= querySlice
	}
	m := &message.Events{ID: p.Watch.ID, Seq: x.Point().Seq, Refusal: message.WatchFailed} // stays after a panic
	x.readEvents(func() (err error) {
		m, err = x.AnswerWatch(p.Client, p.Watch, x.generation, func() bool { return more() && mayKeepTurn() })
		return err
	})
	if m == nil {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.reads.Park(p, x.replies.Connected)
		x.querying.watched = true
	} else if x.Err() == nil {
		x.replies.Answer(p.Client, m, m.Refusal == 0)
	}
}

// wakeWatches makes the WATCHes ready for which the last block has emitted an event.
func (x *Executor) wakeWatches() {
	if !x.querying.watched {
		return
	}
	var last uint64
	x.readEvents(func() (err error) {
		_, last, err = x.App.Events.EventRange()
		return err
	})
	x.mu.Lock()
	defer x.mu.Unlock()
	x.reads.Emitted(last)
	x.querying.watched = x.reads.Parked() > 0
}

// readEvents makes calls of the application's pbft.EventSource, and logs their failure.
func (x *Executor) readEvents(f func() error) {
	var err error
	_ = x.call(func() { err = x.surviveRead("a method of EventSource", f) }) // its error has stopped the replica
	if err != nil && x.Err() == nil && x.mayLogRead() {
		x.Log.Error("the application cannot read its events", "error", err)
	}
}
