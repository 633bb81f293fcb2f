package statedb

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/twothirds-bft/twothirds/pbft/message"
)

// The database of a running replica must never be ahead of the replica's log, so each commit waits for that log (spec
// X7).

// ErrUnproven is the only failure that is not permanent: Detach ends it.
var ErrUnproven = errors.New("the last blocks are not stored")

// CanDefer reports whether the database keeps the writes of a block from its storage until it commits them.
func (d *DB) CanDefer() bool { return d.memory == nil }

// Attach has each later commit call awaitProof with its last block first, in any goroutine. If that fails, so does the
// database.
func (d *DB) Attach(awaitProof func(message.Seq) error) { d.awaitProof = awaitProof }

// Detach ends the effect of Attach. If the log has failed, it discards the blocks that are not committed.
func (d *DB) Detach() error {
	d.awaitCommit()
	_ = d.failUnlessProven(d.awaitProof, d.seq)
	d.awaitProof = nil
	if !errors.Is(d.Err(), ErrUnproven) || d.lock == nil {
		return nil
	}
	_ = d.closeCurrent() // after a failure, that leaves the files as a kill would
	d.failure.Store(nil)
	return d.reopen()
}

func (d *DB) failUnlessProven(awaitProof func(message.Seq) error, seq message.Seq) error {
	if awaitProof == nil {
		return nil
	}
	if err := awaitProof(seq); err != nil {
		_ = d.do(func() error { return d.pebble.LogData(nil, pebble.Sync) }) // a failed database writes nothing more
		d.failure.CompareAndSwap(nil, new(fmt.Errorf("state in %s: %w: %w", d.dir, ErrUnproven, err)))
	}
	return d.Err()
}

// reopen forgets all writes that are not committed, and opens the database again.
func (d *DB) reopen() error {
	d.Keep()
	d.dropPending()
	d.gaps = gaps{}
	return cmp.Or(d.do(d.closeCurrent), d.do(d.openCurrent), d.do(d.checkOrScrub))
}
