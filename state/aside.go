package state

import (
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/state/internal/access"
	"github.com/twothirds-bft/twothirds/state/result"
)

// This file keeps the deadlines whose calls the store has ended (spec X23; expire.go says when).
//
// The simple ways to handle such a deadline all fail. Dropping it may lose a payment. Leaving it at the head of the queue lets
// one user stop all deadlines. Repeating it after a pause would usually fail again, because the rules are deterministic, and
// the cluster would never be idle.
//
// So the deadline is set aside: it leaves the queue, but keeps its time and its serial number. All such deadlines return to
// their old places when something has changed that may let them succeed. That is when a migration succeeds, an index becomes
// ready, or the rules call Tx.RetrySetAside. There may be any number of them, so their return can take several blocks, in
// which no deadline runs. Hence rules can rely on these invariants:
//
//   - Deadlines that were set aside run again in their original order, before any later one that has not run yet.
//   - While Config.Expire runs, each deadline that is set aside was due before the running one.

// ErrSetAside is what Config.Expire returns to set its deadline aside, from edition 2 on. It may be wrapped. Use it if the
// deadline must not overtake one that [View.SetAside] yields. In older editions, it gives the deadline up like any error.
const ErrSetAside result.Error = "state: the rules have set the deadline aside"

// SetAside yields the deadlines that are set aside and whose names begin with prefix. It yields each name with the
// reason, in the order of the names. The loop's body may write, as that of [View.Range] may.
//
// Such a deadline is still set, so the rules can cancel it, or set it anew behind all that are due. Otherwise it runs again
// when a version begins, an index becomes ready, or the rules call [Tx.RetrySetAside].
//
// During Expire, every deadline that SetAside yields was due earlier.
func (v *View) SetAside(prefix string) iter.Seq2[string, string] {
	return func(yield func(name, reason string) bool) {
		if v.asideSummary().count == 0 { // the usual case needs no iterator
			v.countRead(0)
			return
		}
		from := asidePrefix + prefix
		v.loop(v.db().Range, from, prefixEnd(from), func(name string, value []byte) bool {
			_, reason := parseAside(name, value)
			return yield(name, reason)
		})
	}
}

// RetrySetAside lets all deadlines that are set aside run again, in their original order. Call it after you have corrected
// the data on which one has failed. Other deadlines wait for them, so let only an administrator cause this call.
// Ship such an operation before you need it, with a query that lists [View.SetAside].
func (tx *Tx) RetrySetAside() {
	tx.charge(0)
	tx.recallAside()
}

// parseAside returns a deadline as it was in the queue, and why it is set aside.
func parseAside(name string, value []byte) (d deadline, reason string) {
	d = deadline{name: name, queue: scheduledPrefix, awaits: numberAt(value, 0), serial: numberAt(value, 1)}
	return d, string(value[min(2*numberBytes, len(value)):])
}

func isAside(key []byte) bool { return len(key) > 0 && key[0] == asidePrefix[0] }

// asideSummary is the value of asideKey, which is absent while no deadline is set aside.
type asideSummary struct {
	count     uint64
	returning bool
}

func parseAsideSummary(value []byte) asideSummary {
	return asideSummary{count: numberAt(value, 0), returning: numberAt(value, 1) != 0}
}

func (v *View) asideSummary() asideSummary { return parseAsideSummary(v.get(asideKey)) }

func (v *View) setAsideSummary(s asideSummary) {
	switch {
	case s.count == 0:
		v.put(asideKey, nil)
	case s.returning:
		v.put(asideKey, numbers(s.count, 1))
	default:
		v.put(asideKey, numbers(s.count, 0))
	}
}

// putAside takes a deadline out of the queue. The reason becomes part of the state, so it must have a fixed text.
func (v *View) putAside(d deadline, reason error) {
	key := asidePrefix + d.name
	v.put(d.key(), nil)
	v.put(deadlinePrefix+d.name, []byte(key))
	v.put(key, append(numbers(d.awaits, d.serial), reason.Error()...))
	s := v.asideSummary()
	s.count++
	v.setAsideSummary(s)
}

// noteLeftAside is called after a deadline that was set aside has been removed.
func (v *View) noteLeftAside() {
	s := v.asideSummary()
	s.count--
	v.setAsideSummary(s)
}

// recallAside has the deadlines that are set aside return to the queue, beginning at the end of this block.
func (v *View) recallAside() {
	if s := v.asideSummary(); s.count > 0 {
		s.returning = true
		v.setAsideSummary(s)
	}
}

// returnAside moves recalled deadlines back to the queue, until that has written the allowance.
func (x *execution) returnAside(allowance int64) {
	if !x.asideSummary().returning {
		return
	}
	end := x.written + allowance
	x.loop(x.db().Range, asidePrefix, prefixEnd(asidePrefix), func(name string, value []byte) bool {
		d, _ := parseAside(name, value)
		tx := x.begin(new(pbft.Budget))
		tx.CancelDeadline(name)
		tx.enqueue(d)
		x.finish(tx)
		return x.written < end
	})
}

// asideReason returns why a deadline is set aside after Config.Expire has returned err, or nil if it is not. An old version
// of the rules returns ErrPanic in place of a panic that a later one has fixed. Rules that ask for Index.Ready themselves
// return ErrNotReady, and do not mean to give up either.
func asideReason(err error) error {
	for _, reason := range []error{ErrPanic, ErrSetAside, access.ErrNotReady} {
		if errors.Is(err, reason) {
			return reason
		}
	}
	return nil
}

const asideExamplesMax = 3

// AsideProblem implements extension.Store.
func (s extended) AsideProblem() (problem string) {
	s.view(func(v *View) {
		count := v.asideSummary().count
		if count == 0 {
			return
		}
		var examples []string
		for name, reason := range v.SetAside("") {
			examples = append(examples, fmt.Sprintf("%+.100q (%s)", name, reason))
			if len(examples) == asideExamplesMax {
				break
			}
		}
		problem = fmt.Sprintf("deadlines are set aside until a version begins or an index becomes ready (%d in all): %s; "+
			"see docs/recovery.md#a-deadline-is-set-aside", count, strings.Join(examples, ", "))
	})
	return problem
}
