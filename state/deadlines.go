package state

import (
	"errors"
	"iter"
	"time"

	"github.com/twothirds-bft/twothirds/internal/base/readings"
)

// deadline is an entry in one of two queues. It waits in the first for the readings with which its duration starts, and
// in the second for the agreed time.
type deadline struct {
	queue    string // unstartedPrefix or scheduledPrefix
	awaits   uint64 // a block or a time, respectively
	serial   uint64 // orders the deadlines that await the same
	duration uint64
	name     string
}

func (d deadline) key() string { return d.queue + string(numbers(d.awaits, d.serial)) }

func parseDeadline(key string, value []byte) deadline {
	position := []byte(key[1:])
	return deadline{
		queue: key[:1], awaits: numberAt(position, 0), serial: numberAt(position, 1),
		duration: numberAt(value, 0), name: string(value[min(numberBytes, len(value)):]),
	}
}

// SetDeadline has Config.Expire called with a name once the agreed time has reached at. It replaces a deadline of the
// same name. Names have the limit of keys, but are separate from them.
//
// A time before [View.Now] counts as Now. So the zero Time means "after all that are due already", with which a long
// job continues in steps, one in each block. For a duration, use [Tx.SetDeadlineAfter]. The agreed time ends on
// 11 April 2262, and a later deadline gets that date.
//
// Operations run between the steps of a job, so they must accept records in both forms. A trial covers only the first
// step, and an error ends the job, so skip or mark bad records.
//
// For a daily job, let Migrate call SetDeadlineAfter("begin", 0), because Now is not fresh there. Expire then sets each
// next deadline to tx.Now().Truncate(24*time.Hour).Add(24*time.Hour).
func (tx *Tx) SetDeadline(name string, at time.Time) {
	tx.setDeadline(deadline{name: name, queue: scheduledPrefix, awaits: max(readings.Nanos(at), tx.marks().Now)})
}

// SetDeadlineAfter is like SetDeadline for a time that is at least d after this operation was committed. The duration
// counts from readings that the members take afterwards, however old [View.Now] is. A negative one counts as 0.
func (tx *Tx) SetDeadlineAfter(name string, d time.Duration) {
	tx.setDeadline(deadline{name: name, queue: unstartedPrefix, awaits: uint64(tx.block.Seq), duration: uint64(max(d, 0))})
}

// errNoExpire is a result, so its text must never change.
var errNoExpire = errors.New("state: a deadline needs Config.Expire")

func (tx *Tx) setDeadline(d deadline) {
	d.serial = tx.lastSerial() + 1
	if tx.store.cfg.Expire == nil {
		tx.end(errNoExpire)
	}
	tx.usedTime = true
	tx.put(serialKey, numbers(d.serial))
	tx.dequeue(d.name)
	tx.enqueue(d)
}

func (v *View) lastSerial() uint64 { return numberAt(v.get(serialKey), 0) }

// enqueue adds a deadline whose name is in neither queue.
func (tx *Tx) enqueue(d deadline) {
	key := d.key()
	tx.put(deadlinePrefix+d.name, []byte(key))
	tx.put(key, append(numbers(d.duration), d.name...))
	tx.chargeDeadline(d.name)
}

// CancelDeadline removes a deadline if it exists.
func (tx *Tx) CancelDeadline(name string) {
	if !tx.dequeue(name) {
		tx.countRead(len(name)) // or nothing would end a loop of such calls
	}
}

// dequeue removes a deadline, and reports whether it was set.
func (tx *Tx) dequeue(name string) bool {
	tx.limit("the name of a deadline", len(name), KeyMax)
	byName := deadlinePrefix + name
	key := tx.get(byName)
	if key == nil {
		return false
	}
	tx.put(string(key), nil)
	tx.put(byName, nil)
	if isAside(key) {
		tx.noteLeftAside()
	}
	tx.chargeDeadline(name)
	return true
}

// chargeDeadline charges for two entries, each of which has the name.
func (tx *Tx) chargeDeadline(name string) { tx.charge(2*len(name) + overhead) }

// Deadline reports whether a deadline is set, and returns its time. After SetDeadlineAfter, that is the zero Time until
// the members' readings have arrived. A deadline that is set aside counts as set.
func (v *View) Deadline(name string) (at time.Time, ok bool) {
	v.countRead(len(name))
	key := v.get(deadlinePrefix + name)
	if len(key) == 0 {
		return time.Time{}, false
	}
	d := parseDeadline(string(key), nil)
	if isAside(key) {
		d, _ = parseAside(name, v.get(string(key)))
	}
	if d.queue == scheduledPrefix {
		at = readings.Time(d.awaits)
	}
	return at, true
}

// Deadlines yields the names and times of the deadlines at or after from, in the order in which they would expire. It
// leaves out durations that have not started, and what [View.SetAside] yields. The loop's body may write, as that of
// [View.Range] may.
func (v *View) Deadlines(from time.Time) iter.Seq2[string, time.Time] {
	return func(yield func(string, time.Time) bool) {
		v.enterLoop()
		defer v.leaveLoop()
		for d := range v.queue(scheduledPrefix, readings.Nanos(from)) {
			v.countRead(len(d.name))
			if !yield(d.name, readings.Time(d.awaits)) {
				return
			}
		}
	}
}

// queue yields the deadlines of a queue that await at least from, in order. The loop's body may write, as that of Range
// may.
func (v *View) queue(prefix string, from uint64) iter.Seq[deadline] {
	return func(yield func(deadline) bool) {
		if v.lastSerial() == 0 { // no deadline was ever set, so the block needs no iterator
			return
		}
		start, end := prefix+string(numbers(from)), prefix+string(numbers(readings.None))
		v.store.must(v.db().Range(start, end, func(key string, value []byte) bool { return yield(parseDeadline(key, value)) }))
	}
}

// awaited returns the least value from a given one on that a deadline of a queue awaits, or readings.None.
func (v *View) awaited(queue string, from uint64) uint64 {
	for d := range v.queue(queue, from) {
		return d.awaits
	}
	return readings.None
}
