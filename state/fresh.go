package state

import (
	"errors"

	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
)

// The voters hold back operations while the agreed time is old, but only if the state says that the rules need that
// (spec X19). Rules that never ask for the time so need no clock. From edition 3 on, the first operation of a client that
// asks makes the state say so. It has not been held back itself, and so it is postponed (spec X14), as is each one that
// asks before a quorum has read its clocks after that block. A weak quorum would not do, because faulty members could be
// part of it with readings that are old.
//
// Members are never postponed for the time. Their readings would wait behind the postponed operation.

// errNoTime is a result only where nothing can be postponed, as in a block that the application has built. Its text must
// never change.
var errNoTime = errors.New("state: the members have not read their clocks yet; try again")

// keepsFresh reports whether the voters are to keep the agreed time fresh.
func (v *View) keepsFresh() bool {
	return v.get(freshKey) != nil || v.get(askedKey) != nil || v.expiresQueries()
}

// expiresQueries reports whether signed queries need a fresh time, without which a copy would stay valid.
func (v *View) expiresQueries() bool { return v.edition() >= 3 && v.deployment() != "" }

// timeHasBegun reports whether a quorum has read its clocks since an operation has first asked for the time.
func (v *View) timeHasBegun() bool {
	asked := v.get(askedKey)
	return asked != nil && uint64(v.marks().Answered) >= numberAt(asked, 0)
}

// awaitTime undoes an operation that has ended with errNoTime, and has the members read their clocks. It reports whether the
// operation is postponed. Otherwise that error is its result.
func (x *execution) awaitTime(tx *Tx) (postponed bool) {
	postponed = exec.AwaitTime(tx.budget)
	if postponed {
		tx.kept = tx.began
	}
	x.db().UndoTo(tx.kept)
	if x.get(askedKey) == nil {
		x.put(askedKey, numbers(uint64(x.block.Seq)))
	}
	tx.kept = x.db().Mark()
	x.usedTime = true
	return postponed
}
