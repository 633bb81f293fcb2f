package statetest

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twothirds-bft/twothirds/state"
	"github.com/twothirds-bft/twothirds/state/internal/access"
)

// From edition 2 on, the store may undo a call of Expire and keep its deadline. The log has such a call, because its
// charge decides outcomes, but the rules have done nothing in it that could be checked.

// fate is what a call of Expire has done to its deadline.
type fate byte

const (
	usedUp fate = iota
	waiting
	setAside
)

// expiry is the part of a call that only Expire has.
type expiry struct {
	name    string // of the deadline
	fate    fate
	err     error           // as the rules have returned it; the store may pass on only its text
	needs   string          // an index that was not ready, or ""
	blocked bool            // that index waits for the correction of records
	found   map[string]bool // the result of the first look-up of each key, if the replica is logging
}

var errEndless = errors.New("the test has stopped the deadlines")

// expire records a call of Expire.
func (r *replica) expire(tx *state.Tx, name string) error {
	c := r.note("Expire", fmt.Sprintf("the deadline %q expires at %s", name, formatTime(r.clock)))
	c.name = name
	r.expiries++
	if r.expiries-r.asides > r.expiriesMax {
		c.err = errEndless
		return c.err
	}
	defer r.noteWait(c, tx)
	c.err = r.rules.Expire(tx, name)
	return r.returned(c, c.err)
}

// noteWait takes a deadline that the store has ended at an index to be waiting. Otherwise noteAside follows.
func (r *replica) noteWait(c *call, tx *state.Tx) {
	index := access.Of(tx).Needed()
	if index == nil {
		return
	}
	c.fate, c.needs = waiting, index.Name()
	c.blocked = index.Status(tx).Skipped > 0
	c.result = encode(nil, errors.New("the deadline waits for the index "+c.needs))
	c.after = c.before
	if index.Scanning(tx) {
		r.expiries--
	}
}

// noteAside records that the store has set the running deadline aside.
func (r *replica) noteAside(reason error) {
	c := r.running
	if r.logging {
		c.before, c.after = r.last, r.image()
	}
	c.fate = setAside
	r.asides++
	returnedNotReady := c.needs == "" && errors.Is(reason, access.ErrNotReady)
	// A real panic gets here only in the old release. And the old version was free to store the records that block an index.
	if errors.Is(reason, state.ErrSetAside) || errors.Is(reason, state.ErrPanic) || c.blocked || returnedNotReady {
		return
	}
	advice := asideAdvice(reason.Error())
	if c.needs != "" {
		advice = neverBuilt
	}
	r.tables.report(advice, "", "fails for the deadline %q, which is set aside: %v", c.name, reason)
}

// expiryFailure explains an error with which the running deadline is lost.
func (r *replica) expiryFailure(err error) *violation {
	c := r.running
	v := &violation{what: fmt.Sprintf("Expire fails for the deadline %q: %v", c.name, err), advice: expireFails, at: c}
	switch {
	case errors.Is(c.err, errEndless):
		v.what = fmt.Sprintf("deadlines do not end: %d have run at one instant, and the next is %q", r.expiriesMax, c.name)
		v.advice = endlessDeadlines
	case c.needs != "":
		v.what = fmt.Sprintf("Expire fails for the deadline %q while the index %s is not ready: %v", c.name, c.needs, err)
		v.advice = meetsScan
	}
	return v
}

// checkCancelled looks for a deadline that has outlived its subject: an operation has deleted a key that was created
// together with it. The deadline then does nothing, or it acts although it has missed that key.
func (m *machine) checkCancelled(c *call) {
	acts := differ(c.before, c.after, workKeys)
	if acts && !slices.Contains(slices.Collect(maps.Values(c.found)), false) {
		return
	}
	const what = "Apply deletes the key %q but does not cancel its deadline %q, which %s"
	setter, deleters := m.historyOf(c.name)
	if setter == nil {
		return
	}
	for _, key := range setter.created() {
		found, sought := c.found[key]
		switch {
		case deleters[key] == nil:
		case !acts:
			fail(c, uncancelled, what, key[1:], c.name, "expires without any effect")
		case sought && !found && !c.findsKeyOf(setter) && !c.findsKeyOf(deleters[key]):
			fail(c, uncancelled, what, key[1:], c.name, "misses that key and still has an effect")
		}
	}
}

// historyOf returns the operation that has set a deadline last, or nil, and the later ones that have deleted each key.
func (m *machine) historyOf(deadline string) (setter *call, deleters map[string]*call) {
	deleters = make(map[string]*call)
	for _, c := range slices.Backward(m.main.log[:m.checked]) {
		if c.function != "Apply" {
			continue
		}
		if c.changed(deadlineKeys + deadline) {
			return c, deleters
		}
		for key, values := range changes(c.before, c.after, userKeys) {
			if values[1] == nil {
				deleters[key] = c
			}
		}
	}
	return nil, nil
}

// findsKeyOf reports whether a deadline has found a key that an operation has created. Its subject then still exists, and
// has only moved or lost a mark.
func (c *call) findsKeyOf(operation *call) bool {
	return slices.ContainsFunc(operation.created(), func(key string) bool { return c.found[key] })
}
