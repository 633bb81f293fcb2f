package state

import (
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Now returns the agreed time in UTC, which has certainly passed. Only [Tx.ResetTime] lowers it. For a duration, use
// [Tx.SetDeadlineAfter].
//
// In an operation of a client, the time is at most about five seconds old, with the exceptions of docs/time.md. The first
// such operation that calls Now is postponed until a quorum has read its clocks. In Expire, the time is at least that of
// the deadline. In Migrate, Query and the operations of members (pbft.Replica.Submit), it can be as old as its last use,
// and is the beginning of 1970 before the first. Before edition 3, that also holds for clients, unless a migration has
// called [Tx.RequireFreshNow].
//
// The first call adds the time to the state, and so a deployed application needs a new version for it.
func (v *View) Now() time.Time {
	v.usedTime = true
	v.readNow = true
	if v.awaitsTime {
		v.end(errNoTime)
	}
	if v.now != nil {
		return readings.Time(*v.now)
	}
	return readings.Time(v.marks().Now)
}

// RequireFreshNow has the voters hold back the operations of clients while the agreed time is over about five seconds
// old, until they have read their clocks. Only Config.Migrate may call this method. From edition 3 on, the first
// operation that calls [View.Now] does the same, and so does [Tx.RequireSignatures]. Deployed rules must keep their call,
// because it writes to the state.
func (tx *Tx) RequireFreshNow() {
	tx.requireMigration("RequireFreshNow")
	tx.usedTime = true
	tx.put(freshKey, []byte{})
}

// ResetTime sets the agreed time back to what the members' newest readings show. It repairs a time that more than f wrong
// clocks have moved into the future, once they are right again. Existing deadlines keep their times; see
// [View.Deadlines] and [View.SetAside]. Only Config.Migrate may call this method.
//
// When you set the deadlines again (docs/time.md), skip those with fixed times, and restart the recurring ones. Those that
// were set aside run in the order in which you set them. One migration can set about 20,000 deadlines with names of 70
// bytes, so do more in steps.
func (tx *Tx) ResetTime() {
	tx.requireMigration("ResetTime")
	tx.usedTime = true
	if stored := tx.get(timeKey); stored != nil {
		a := readings.Decode(stored)
		a.Reset(exec.MembersOf(tx.block))
		tx.put(timeKey, a.Bytes())
	}
}

func (v *View) marks() readings.Marks { return readings.DecodeMarks(v.get(timeKey)) }

func isMember(op pbft.Op) bool { return op.Members != nil && op.Members.IndexOfKey(op.Client) >= 0 }

// takeReading reports whether an operation is a member's reading or request for readings, and keeps it for the end of the
// block. A store that has never used the time knows neither, so that its results stay those of release 0.4.
func (x *execution) takeReading(op pbft.Op) bool {
	r, isReading := readings.Parse(op.Data)
	if !isReading && string(op.Data) != readings.Request || !isMember(op) {
		return false
	}
	if !isReading {
		fresh := x.keepsFresh()
		x.usedTime = x.usedTime || fresh
		return fresh
	}
	if x.get(timeKey) == nil {
		return false
	}
	if x.readings == nil {
		x.readings = make(map[message.PublicKey]readings.Reading)
	}
	x.readings[op.Client] = r
	x.members = op.Members
	return true
}

// Each queue of deadlines may write stepBytes in a block. So that it keeps up with the load, it may also write as much
// as the block's operations have, up to WritesMax. These numbers decide outcomes, and must never change (spec X16).
const stepBytes = 256 << 10

// passTime ends a block. It counts the readings, starts the durations that they allow, and runs what is due.
func (x *execution) passTime() {
	stored := x.get(timeKey)
	if stored == nil && !x.usedTime && !x.expiresQueries() {
		return
	}
	a := readings.Decode(stored)
	if x.readings != nil {
		a.Take(x.members, x.readings)
	}
	if x.readings != nil || stored == nil {
		x.put(timeKey, a.Bytes())
	}
	allowance := stepBytes + min(x.written, WritesMax)
	x.drain(unstartedPrefix, uint64(a.Answered), allowance, func(tx *Tx, d deadline) bool {
		at := min(a.Start, readings.Latest-d.duration) + d.duration
		tx.put(d.key(), nil) // not charged, so that starting a duration costs no more than setting it has earned
		tx.enqueue(deadline{name: d.name, queue: scheduledPrefix, awaits: max(at, a.Now), serial: d.serial})
		return true
	})
	x.returnAside(allowance)
	if !x.asideSummary().returning {
		x.drain(scheduledPrefix, a.Now, allowance, x.expire)
	}
	if x.usedTime {
		x.store.asked = x.block.Seq
	}
}

// drain gives each deadline of a queue that awaits no more than reached a transaction of its own, until these have
// written the allowance, or have read more than one call may. Each still has its whole limits, so that none fails because
// of the others. step must remove the deadline from the queue, or return false. One that a step sets waits for the next
// block, so that a job which only reads cannot hold up the operations.
func (x *execution) drain(queue string, reached uint64, allowance int64, step func(*Tx, deadline) (next bool)) {
	last := x.lastSerial()
	end := x.written + allowance
	var read reads
	var unlimited pbft.Budget // nobody could submit a deadline again
	for d := range x.queue(queue, 0) {
		if d.awaits > reached || d.serial > last || x.written >= end || read.exceeds(callReadLimit) {
			return
		}
		tx := x.begin(&unlimited)
		next := step(tx, d)
		x.finish(tx)
		read.add(tx.read)
		if !next {
			return
		}
	}
}

// Agenda implements extension.Store.
func (s extended) Agenda() (agenda *readings.Agenda) {
	s.view(func(v *View) {
		if stored := v.get(timeKey); stored != nil {
			agenda = &readings.Agenda{
				Agreement: readings.Decode(stored), Block: s.db.Seq(), Asked: min(s.asked, s.db.Seq()),
				Deadline: v.awaited(scheduledPrefix, 0), Unstarted: v.awaited(unstartedPrefix, 0), Fresh: v.keepsFresh(),
			}
			agenda.Coming = agenda.Deadline
			if agenda.Deadline <= agenda.Now {
				agenda.Coming = v.awaited(scheduledPrefix, agenda.Now+1)
			}
			if len(v.scans()) > 0 || v.asideSummary().returning { // their next steps are due
				agenda.Deadline = min(agenda.Deadline, agenda.Now)
			}
		}
	})
	return agenda
}

// KeepsTime reports whether the store has ever used the time.
func (s extended) KeepsTime() bool { return s.Agenda() != nil }

// ReadingDue returns the reading that a voter with a synchronized clock should submit, or nil.
func (s extended) ReadingDue(key message.PublicKey, members *message.Members, earliest, latest uint64) []byte {
	if a := s.Agenda(); a != nil {
		return a.Due(key, members, &readings.Reading{Earliest: earliest, Latest: latest})
	}
	return nil
}

// NextDeadline returns the earliest deadline whose time is known.
func (s extended) NextDeadline() (time.Time, bool) {
	if a := s.Agenda(); a != nil && a.Deadline != readings.None {
		return readings.Time(a.Deadline), true
	}
	return time.Time{}, false
}
