package statedb

import (
	"bytes"
	"errors"
	"sync"
	"time"
)

// A scrub reads scrubStepBytes, as entryBytes counts them, and then pauses. That is at most 12.5 MiB in a second.
const (
	scrubStepBytes = 256 << 10
	scrubPause     = 20 * time.Millisecond
)

// scrub compares the entries with their digest once, in the background (ADR 098). It holds no snapshot or iterator
// between its steps, so it keeps no old files on the disk. Instead, each commit corrects the hash of the entries that
// the scrub has passed.
type scrub struct {
	mu sync.Mutex // is held during a step and during a commit

	next      []byte   // the first key that it has not passed, or nil unless it is running
	passed    *lattice // of the stored entries before next
	grown     int      // the bytes that commits have added from next on, less those of the steps that made up for them
	stepBytes int
	timer     *time.Timer
	onFailure func(error)
}

// Scrub starts the scrub from the first key. It takes the first step itself, so a small state is checked when it
// returns, and needs no goroutine.
func (d *DB) Scrub(stepBytes int) error {
	d.awaitCommit()
	s := &d.scrub
	s.stop()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.next = []byte(firstKey)
	s.passed = newLattice()
	s.grown = 0
	s.stepBytes = stepBytes
	return d.do(d.scrubStep)
}

// Scrubbing reports whether the scrub has entries left to check.
func (d *DB) Scrubbing() bool {
	d.scrub.mu.Lock()
	defer d.scrub.mu.Unlock()
	return d.scrub.next != nil
}

// OnScrubFailure sets a function that is called if the scrub or a scan for the filter fails later. It may close the database.
func (d *DB) OnScrubFailure(report func(error)) {
	d.scrub.mu.Lock()
	defer d.scrub.mu.Unlock()
	d.scrub.onFailure = report
}

// scrubStep hashes the next entries, and schedules the following step. The scrub's mutex is held.
func (d *DB) scrubStep() (err error) {
	s := &d.scrub
	s.next, err = scanPart(d.pebble, s.next, s.stepBytes, func(key, value []byte) error {
		s.passed.add(key, value)
		return nil
	})
	if err != nil {
		return err
	}
	if s.next == nil {
		return d.compare(s.passed)
	}
	pause := scrubPause
	if s.grown >= s.stepBytes { // otherwise a client that appends keys could stay ahead of the scrub indefinitely
		s.grown -= s.stepBytes
		pause = 0
	}
	s.timer = time.AfterFunc(pause, d.continueScrub)
	return nil
}

func (d *DB) continueScrub() {
	s := &d.scrub
	var err error
	s.mu.Lock()
	if earlier := d.Err(); earlier != nil && !errors.Is(earlier, ErrDamaged) {
		s.next = nil // a report could hide the cause, such as a panic of the application
	}
	if s.next != nil {
		err = d.do(d.scrubStep)
	}
	report := s.onFailure
	s.mu.Unlock()
	if err != nil && report != nil {
		report(err)
	}
}

// follow takes a change that is being committed. The mutex is held.
func (s *scrub) follow(key []byte, c change) {
	switch {
	case s.next == nil:
	case bytes.Compare(key, s.next) < 0:
		c.applyTo(s.passed, key)
	case c.value == nil:
	case c.old == nil:
		s.grown += entryBytes(key, c.value)
	default:
		s.grown += max(0, len(c.value)-len(c.old))
	}
}

// stop ends the scrub. It waits only for the current step.
func (s *scrub) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.next = nil
	if s.timer != nil {
		s.timer.Stop()
	}
}
