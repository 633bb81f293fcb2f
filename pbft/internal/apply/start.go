package apply

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/internal/sleep"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// Package boot brings an Executor to the state with which the replica starts, by the methods of exec.Executor and those
// in this file. They must not be called after Start.

// WatchStart calls WarnIfStuck until stop is called. An operation that has never returned does not return in the replay
// either, and no other goroutine runs then.
func (x *Executor) WatchStart() (stop func()) {
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		for ctx.Err() == nil {
			x.WarnIfStuck()
			sleep.For(time.Second, ctx.Done(), nil)
		}
	}()
	return stop
}

// KeepTables makes durable which of the session tables in the log count.
func (x *Executor) KeepTables(tables []message.Seq) error {
	x.SetTables(tables)
	x.logged = slices.Clone(tables)
	return x.Store.KeepTables(tables)
}

// Restore is exec.Executor.Restore, and remembers the snapshot.
func (x *Executor) Restore(stream io.Reader) (message.Digest, error) {
	x.restored = x.Point().Seq
	return x.Executor.Restore(stream)
}

// Replay executes a block of the log again. observe gets the application's results, and nobody else does.
func (x *Executor) Replay(d *core.Decided, observe exec.Observer) (core.Executed, error) {
	e, err := x.Execute(d, nil, observe)
	if err != nil {
		return e, err
	}
	return e, x.save(e)
}

// LogResults queues the results of a block for the log, unless CheckResults refuses them (spec X9).
func (x *Executor) LogResults(b exec.Batch, results [][]byte) error {
	if !slices.ContainsFunc(b.Outcomes, func(o session.Outcome) bool { return o.Verdict == session.Execute }) {
		return nil
	}
	if x.CheckResults != nil {
		if err := x.CheckResults(b, results); err != nil {
			return err
		}
	}
	x.Store.PutResults(b.Point.Seq, results, b.Postponed()...)
	return nil
}

// SaveOffer records the highest offer that this replica has made, or may make after a trial (spec X10).
func (x *Executor) SaveOffer() error {
	highest, err := x.Store.RaiseOffer(session.Offer{Newest: x.Program().Newest, Alone: x.Alone}.Awaited())
	x.Offered(highest)
	return err
}
