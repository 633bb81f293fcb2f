package engine

import (
	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Fill implements statesync.Host. It has the loop propose filler blocks up to a block while this replica is the primary
// (spec C8).
func (e *Engine) Fill(seq message.Seq) {
	if e.fill.Swap(uint64(seq)) < uint64(seq) {
		e.wake()
	}
}

// fillPatience is how long a replica waits for filler blocks before it makes blocks with requests of its own.
const fillPatience = 10 * clock.Second

// watchFiller has this replica open a session at each check if filler blocks are late. They are no obligation of the
// primary, so it could otherwise withhold them in an idle cluster, or send them one by one (spec C8, T1).
func (e *Engine) watchFiller(now clock.Instant) {
	if e.watch.filler.lasted(now, e.fill.Load() > uint64(e.Exec.Executed()), 0) >= fillPatience {
		e.Local.Reopen(false)
	}
}

// watchVersion has this replica open a session if a version lacks only its first block, and no block has come since the
// last check. Any block begins that version, so a faulty member cannot make this go on (spec X8).
func (e *Engine) watchVersion(now clock.Instant) {
	if e.watch.version.lasted(now, e.Exec.VersionDue(), e.Exec.Executed()) > 0 {
		e.Local.Reopen(false)
	}
}
