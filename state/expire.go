package state

import (
	"fmt"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/server/history"
)

// A client can repeat an operation that has failed, but nobody can repeat a deadline. So from edition 2 on, a deadline is
// used up only if Config.Expire returns of its own accord (spec X23). If the store ends the call, it undoes all of it:
//
//   - A scan ends by itself, so a deadline that needs its index stays at the head of the queue, and is tried in each block.
//   - Any other cause needs a person, and any user may be able to bring it about. The deadline must then not hold up the
//     others, and is set aside (aside.go).

// expire runs a deadline, and reports whether the next one may run in this block.
func (x *execution) expire(tx *Tx, d deadline) (next bool) {
	if x.store.cfg.Expire == nil {
		x.block.Abort(fmt.Errorf("the deadline %.64q is due, but state.Config.Expire is nil; run the program that has set it", d.name))
	}
	tx.CancelDeadline(d.name)
	tx.Keep()
	called := tx.kept
	tx.repeatable = x.edition() >= 2
	err := tx.run(func() error { return tx.callExpire(d.name) })
	if tx.repeatable && tx.ended != nil {
		return x.retain(tx, d)
	}
	if err != nil {
		x.db().UndoTo(tx.kept)
		x.store.reportFailure("Expire", d.name, err)
	}
	x.traceDeadline(d, err, called)
	return !tx.repeatable || !x.asideSummary().returning // the call may have recalled earlier deadlines
}

// callExpire calls Config.Expire. If the deadline is repeatable, it ends the transaction for each cause that keeps it.
func (tx *Tx) callExpire(name string) error {
	call := extension.Call{Function: "Expire", Data: []byte(name)}
	var reason error
	returned := false
	err := tx.call(call, 2, func() error {
		err := tx.store.cfg.Expire(tx, name)
		if tx.repeatable {
			reason, err = asideReason(err), plain(err)
		}
		returned = true
		return err
	})
	if !returned {
		reason = ErrPanic
	}
	if reason != nil {
		tx.end(reason)
	}
	return err
}

// retain undoes a deadline that the store has ended. It reports whether the next one may overtake it.
func (x *execution) retain(tx *Tx, d deadline) (next bool) {
	x.db().UndoTo(tx.began)
	if x.awaitsScan(tx) {
		// The scan advances by more than the attempt has cost, so attempts cannot hold it up. That also ends a scan whose
		// own deadline (table.Index.Build) waits behind this one.
		cost := int64(tx.written) + tx.read.bytes + overhead*tx.read.entries
		x.continueScan(tx.needs, min(cost, WritesMax))
		return false
	}
	x.putAside(d, tx.ended)
	err := extension.SetAsideError{Reason: tx.ended}
	x.store.reportFailure("Expire", d.name, err)
	x.traceDeadline(d, err, tx.began)
	return true
}

// awaitsScan reports whether a transaction has ended at an index whose scan is running. Its writes must be undone, because
// it may have begun that scan itself.
func (x *execution) awaitsScan(tx *Tx) bool { return tx.needs != nil && tx.needs.Scanning(&x.View) }

func (x *execution) traceDeadline(d deadline, err error, mark int) {
	x.trace(history.Call{Kind: history.Deadline, Data: []byte(d.name), Result: outcome(err)}, mark)
}
